//! Single requests to the hub, with limits for time and size.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, StatusCode, header, request::Builder};
use http_body_util::{BodyExt as _, Limited};
use kogge_client::{
    Client, encode,
    forward::{self, ResponseBody},
};
use kogge_model::Resource;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use tokio::time::timeout;

use crate::problem::{Problem, Result};

pub(super) const TIMEOUT: Duration = Duration::from_secs(15);
const MAX_BYTES: usize = 128 << 20;

/// The characters that kubectl escapes in a name. The hub compares names as they arrive.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b':')
    .remove(b'@')
    .remove(b'+')
    .remove(b'=');

pub const RECOVERY_PATH: &str = "/kogge/v1/recovery";

pub const JSON: &str = "application/json";
/// The columns that kubectl prints.
pub const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";

/// Returns the path of an object, or of its collection if `name` is empty.
pub fn path(resource: &Resource, namespace: &str, name: &str) -> String {
    let name = utf8_percent_encode(name, ESCAPED).to_string();
    resource.path(&encode(namespace), Some(name.as_str()).filter(|it| !it.is_empty()))
}

pub async fn get<T: DeserializeOwned>(client: &Client, path: &str) -> Result<T> {
    Ok(send(client, Request::get(path), &Value::Null).await?.into_body())
}

/// Returns the warnings of a GET.
pub async fn warnings(client: Client, path: String) -> Result<Vec<String>> {
    let response = send::<IgnoredAny>(&client, Request::get(path), &Value::Null).await?;
    Ok(forward::warnings(response.headers()))
}

pub async fn post<T: DeserializeOwned>(client: &Client, path: &str, body: &Value) -> Result<T> {
    let request = Request::post(path).header(header::CONTENT_TYPE, JSON);
    Ok(send(client, request, body).await?.into_body())
}

pub async fn plan(client: &Client, request: &kogge_plan::Request) -> Result<kogge_plan::Plan> {
    post(client, kogge_plan::PATH, &serde_json::json!(request)).await
}

/// Sends a request, without a body if that is null. Fails unless the status is a success.
pub async fn send<T: DeserializeOwned>(
    client: &Client,
    request: Builder,
    body: &Value,
) -> Result<Response<T>> {
    with_timeout(async {
        let (head, body) = open(client, request, body).await?.into_parts();
        Ok(Response::from_parts(head, json(body).await?))
    })
    .await
}

/// Like [`send`], but returns the body as a stream.
pub async fn open(
    client: &Client,
    request: Builder,
    body: &Value,
) -> Result<Response<ResponseBody>> {
    let body = if body.is_null() { Bytes::new() } else { body.to_string().into() };
    let request = request.header(header::USER_AGENT, "kogge-console").body(body);
    let response = client.forward(request.map_err(|it| Problem::invalid(it.to_string()))?).await?;
    let status = response.status();
    if status.is_success() || status == StatusCode::SWITCHING_PROTOCOLS {
        return Ok(response);
    }
    // A cluster has not answered a get on the fleet view, so the object may still exist.
    if let (StatusCode::NOT_FOUND, Some(warning)) =
        (status, forward::warnings(response.headers()).pop())
    {
        return Err(Problem::unavailable(warning));
    }
    let failure: Value = json(response.into_body()).await.unwrap_or_default();
    let message = failure["message"].as_str().map_or_else(|| status.to_string(), str::to_owned);
    Err(Problem::new(status, message))
}

pub async fn with_timeout<T>(request: impl Future<Output = Result<T>>) -> Result<T> {
    timeout(TIMEOUT, request).await.map_err(|_| late())?
}

pub(super) fn late() -> Problem {
    Problem::unavailable(format!("no answer within {} s", TIMEOUT.as_secs()))
}

async fn json<T: DeserializeOwned>(body: ResponseBody) -> Result<T> {
    let unread = |cause| Problem::unavailable(format!("could not read a response: {cause}"));
    let bytes =
        Limited::new(body, MAX_BYTES).collect().await.map_err(|it| unread(it.to_string()))?;
    serde_json::from_slice(&bytes.to_bytes()).map_err(|it| unread(it.to_string()))
}
