//! Requests whose bodies are not Kubernetes objects: text, streams of lines, and any JSON.

use futures::{AsyncBufReadExt as _, FutureExt as _, Stream, StreamExt as _};
use http::Method;
use kogge_model::describe;

use crate::{
    client::{Client, JSON, request},
    error::{Error, Fault},
};

impl Client {
    /// GETs text, such as `/version` or `/readyz?verbose`.
    pub async fn raw(&self, path: &str) -> Result<String, Error> {
        let response = self.kube.request_text(request(Method::GET, path, JSON, None)).boxed().await;
        response.map_err(|error| Error::new("get", path, Fault::from(error)))
    }

    /// GETs a stream of lines until the server ends it. There is no timeout.
    pub async fn lines(
        &self,
        path: &str,
    ) -> Result<impl Stream<Item = Result<String, Error>> + Send + use<>, Error> {
        let target = path.to_owned();
        let body = self.kube.request_stream(request(Method::GET, path, JSON, None)).boxed().await;
        let body = body.map_err(|error| Error::new("get", path, Fault::from(error)))?;
        Ok(body.lines().map(move |line| {
            line.map_err(|error| {
                Error::new("read", target.clone(), Fault::Unreachable(describe(&error)))
            })
        }))
    }

    /// POSTs JSON and returns the response as text. There is no timeout.
    pub async fn post_bytes(&self, path: &str, json: Vec<u8>) -> Result<String, Error> {
        let mut request = request(Method::POST, path, JSON, None);
        *request.body_mut() = json;
        let response = self.kube.request_text(request).boxed().await;
        response.map_err(|error| Error::new("post", path, Fault::from(error)))
    }
}
