//! Sends requests of the controllers to their own server, without a socket.

use std::sync::Arc;

use http::{Method, Request};
use http_body_util::{BodyExt, Full};
use serde_json::Value;

use crate::{
    server::{ApiServer, Local},
    user::User,
};

/// An error response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub(super) struct ResponseError {
    pub code: u16,
    pub message: String,
}

#[derive(Clone)]
pub(super) struct Caller {
    pub server: ApiServer,
    user: Arc<User>,
}

impl Caller {
    pub fn new(server: ApiServer, name: &str) -> Self {
        Self { server, user: Arc::new(User::system(name)) }
    }

    pub async fn get(&self, path: &str) -> Result<Value, ResponseError> {
        self.ask(Method::GET, path, &Value::Null).await
    }

    pub async fn post(&self, path: &str, body: &Value) -> Result<Value, ResponseError> {
        self.ask(Method::POST, path, body).await
    }

    pub async fn put(&self, path: &str, body: &Value) -> Result<Value, ResponseError> {
        self.ask(Method::PUT, path, body).await
    }

    /// Sends a merge patch.
    pub async fn patch(&self, path: &str, body: &Value) -> Result<Value, ResponseError> {
        self.ask(Method::PATCH, path, body).await
    }

    pub async fn json_patch(&self, path: &str, body: &Value) -> Result<Value, ResponseError> {
        self.send(Method::PATCH, "application/json-patch+json", path, body).await
    }

    /// Deletes an object. `options` are DeleteOptions or null. A missing object is not an error.
    pub async fn delete(&self, path: &str, options: &Value) -> Result<(), ResponseError> {
        ignore_missing(self.ask(Method::DELETE, path, options).await)
    }

    async fn ask(&self, method: Method, path: &str, body: &Value) -> Result<Value, ResponseError> {
        let media = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        self.send(method, media, path, body).await
    }

    async fn send(
        &self,
        method: Method,
        media: &str,
        path: &str,
        body: &Value,
    ) -> Result<Value, ResponseError> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("content-type", media)
            .header("accept", "application/json")
            .header("user-agent", &self.user.name)
            .extension(Local)
            .body(Full::new(body.into()))
            .map_err(|error| ResponseError { code: 400, message: error.to_string() })?;
        let response = self.server.handle(self.user.clone(), request).await;
        let code = response.status().as_u16();
        let body = response.into_body().collect().await;
        let body = body.map(http_body_util::Collected::to_bytes).unwrap_or_default();
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        if code < 300 {
            return Ok(answer);
        }
        let message = answer["message"].as_str().unwrap_or_default().to_owned();
        Err(ResponseError { code, message })
    }
}

/// Treats an answer 404 as a success.
pub(super) fn ignore_missing(answer: Result<Value, ResponseError>) -> Result<(), ResponseError> {
    match answer {
        Ok(_) | Err(ResponseError { code: 404, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}
