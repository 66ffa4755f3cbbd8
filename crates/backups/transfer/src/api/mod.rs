//! Requests with timeouts and retries, and with responses as raw bytes.
//!
//! A request has two kinds of failure. An [`Error`] means that the API server is gone, and ends the
//! work. A [`Refusal`] concerns only that request.

pub mod discovery;
pub mod item;
pub mod pages;
mod refusal;

use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, header};
use http_body_util::BodyExt as _;
use kogge_client::{Client, encode};
use kogge_model::Resource;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

pub use self::refusal::{Answer, Refusal};
use crate::{error::Error, limits::Limits};

pub const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

pub fn defines_kinds(resource: &str) -> bool {
    [DEFINITIONS, kogge_backup::LEARNT_DEFINITIONS].contains(&resource)
}
pub const NAMESPACES: &str = "namespaces";

const JSON: &str = "application/json";
const MERGE_PATCH: &str = "application/merge-patch+json";

/// An API server answers this from its storage, and a denial is an answer too.
const PROBE: &str = "/api/v1/namespaces?limit=1";

/// A server that sends status 429 is alive, so it gets this multiple of the time for retries.
const OVERLOAD_FACTOR: u32 = 12;

#[derive(Clone)]
pub struct Api {
    client: Client,
    pub limits: Limits,
}

struct Call<'a> {
    method: Method,
    path: &'a str,
    accept: &'static str,
    body: Bytes,
}

impl<'a> Call<'a> {
    fn new(method: Method, path: &'a str, body: Option<&Value>) -> Self {
        // With other bytes, no controller could adopt a restored ControllerRevision.
        let body = body.map(kogge_model::go_json::encode);
        Self { method, path, accept: JSON, body: body.unwrap_or_default().into() }
    }

    /// Whether the same request may succeed in a moment. Status 500 for a write comes from a
    /// webhook in most cases, and is left to the next round of the restore.
    fn may_repeat(&self, refusal: &Refusal) -> bool {
        refusal.is_unavailable() && (self.method == Method::GET || !refusal.is(500))
    }
}

impl Api {
    pub fn new(client: &Client, limits: Limits) -> Self {
        Self { client: client.clone(), limits }
    }

    pub async fn bytes(&self, path: &str) -> Result<Answer<Bytes>, Error> {
        self.send(Call::new(Method::GET, path, None)).await
    }

    pub async fn json(&self, path: &str) -> Result<Answer<Value>, Error> {
        Ok(parse(self.bytes(path).await?))
    }

    /// Returns an object, or `None` if it does not exist.
    pub async fn find(&self, path: &str) -> Result<Answer<Option<Value>>, Error> {
        Ok(match self.json(path).await? {
            Err(refusal) if refusal.is(404) => Ok(None),
            answer => answer.map(Some),
        })
    }

    pub async fn post(&self, path: &str, object: &Value) -> Result<Answer<Bytes>, Error> {
        self.send(Call::new(Method::POST, path, Some(object))).await
    }

    /// Sends a JSON merge patch.
    pub async fn patch(&self, path: &str, patch: &Value) -> Result<Answer<Bytes>, Error> {
        self.send(Call::new(Method::PATCH, path, Some(patch))).await
    }

    /// Deletes this very object, and no later one of its name.
    pub async fn delete(&self, path: &str, object: &Value) -> Result<Answer<Bytes>, Error> {
        let options = serde_json::json!({"preconditions": {"uid": object["metadata"]["uid"]}});
        Ok(match self.send(Call::new(Method::DELETE, path, Some(&options))).await? {
            Err(refusal) if refusal.is(404) || refusal.is(409) => Ok(Bytes::new()),
            answer => answer,
        })
    }

    async fn send(&self, call: Call<'_>) -> Result<Answer<Bytes>, Error> {
        let start = Instant::now();
        let mut repeats = 0;
        let refusal = loop {
            let (refusal, retry_after) = match self.attempt(&call).await {
                Ok(body) => return Ok(Ok(body)),
                Err(failed) => failed,
            };
            let time = self.limits.retry_time * if refusal.is(429) { OVERLOAD_FACTOR } else { 1 };
            if !call.may_repeat(&refusal) || (repeats > 0 && start.elapsed() >= time) {
                break Refusal { was_repeated: repeats > 0, ..refusal };
            }
            let pause = retry_after.unwrap_or_else(|| self.limits.backoff(repeats.min(3)));
            sleep(pause.min(self.limits.retry_time)).await;
            repeats += 1;
        };
        if refusal.is(401) {
            let reason = format!("the credentials were refused: {}", refusal.message);
            return Err(Error::Unreachable { reason });
        }
        if refusal.is_unavailable() && !self.is_alive().await {
            return Err(Error::Unreachable { reason: refusal.message });
        }
        Ok(Err(refusal))
    }

    /// Distinguishes a lost server from one with a broken webhook or aggregated API.
    async fn is_alive(&self) -> bool {
        let probe = Call::new(Method::GET, PROBE, None);
        match self.attempt(&probe).await {
            Ok(_) => true,
            Err((refusal, _)) => !refusal.is_unavailable(),
        }
    }

    /// Sends a request once. A refusal comes with the pause that the server has requested.
    async fn attempt(&self, call: &Call<'_>) -> Result<Bytes, (Refusal, Option<Duration>)> {
        let request = Request::builder()
            .method(&call.method)
            .uri(call.path)
            .header(header::ACCEPT, call.accept)
            .header(
                header::CONTENT_TYPE,
                if call.method == Method::PATCH { MERGE_PATCH } else { JSON },
            )
            .body(call.body.clone())
            .map_err(|_| (Refusal::new(400, "BadRequest", "the name does not fit a URL"), None))?;
        let response = match timeout(self.limits.timeout, self.client.forward(request)).await {
            Ok(Ok(response)) => response,
            Ok(Err(error)) => return Err((unsent(error.fault), None)),
            Err(_) => return Err((self.silence(), None)),
        };
        let (head, body) = response.into_parts();
        let body = self.read(body).await.map_err(|it| (it, None))?;
        if head.status.is_success() {
            return Ok(body);
        }
        let seconds = head.headers.get(header::RETRY_AFTER).and_then(|it| it.to_str().ok());
        let retry_after = seconds.and_then(|it| it.parse().ok()).map(Duration::from_secs);
        Err((Refusal::of(head.status, &body), retry_after.filter(|it| !it.is_zero())))
    }

    async fn read(&self, mut body: kogge_client::forward::ResponseBody) -> Answer<Bytes> {
        let mut all = Vec::new();
        let begun = Instant::now();
        let most = self.limits.timeout * BODY_TIMEOUTS;
        loop {
            if begun.elapsed() > most {
                return Err(Refusal::no_response(format!("no whole response within {most:?}")));
            }
            let frame = timeout(self.limits.timeout, body.frame()).await;
            let Some(frame) = frame.map_err(|_| self.silence())? else { return Ok(all.into()) };
            let frame = frame.map_err(|it| Refusal::no_response(kogge_model::chain(&it)))?;
            all.extend_from_slice(frame.data_ref().map_or(&[], |it| &it[..]));
            if all.len() > self.limits.response_bytes {
                return Err(Refusal::too_large(self.limits.response_bytes));
            }
        }
    }

    fn silence(&self) -> Refusal {
        Refusal::no_response(format!("no response within {:?}", self.limits.timeout))
    }
}

/// A whole response may take this many times as long as its longest pause.
const BODY_TIMEOUTS: u32 = 10;

fn unsent(fault: kogge_client::Fault) -> Refusal {
    match fault {
        kogge_client::Fault::Forbidden(why) => Refusal::new(403, "Forbidden", why),
        kogge_client::Fault::Unreachable(why) => Refusal::no_response(why),
        fault => Refusal::no_response(fault.to_string()),
    }
}

fn parse(answer: Answer<Bytes>) -> Answer<Value> {
    serde_json::from_slice(&answer?).map_err(|_| Refusal::malformed())
}

/// Returns the path of an object or a collection. The names come from a file that anybody may have
/// written, so they are encoded.
pub fn path(resource: &Resource, namespace: &str, name: Option<&str>) -> String {
    resource.path(&segment(namespace), name.map(segment).as_deref())
}

/// Encodes only the characters that RFC 3986 does not allow in a segment.
fn segment(name: &str) -> String {
    if matches!(name, "." | "..") {
        return name.replace('.', "%2E");
    }
    let mut encoded = String::with_capacity(name.len());
    for it in name.chars() {
        if it.is_ascii_alphanumeric() || "-._~!$&'()*+,;=:@".contains(it) {
            encoded.push(it);
        } else {
            encoded.push_str(&encode(&it.to_string()));
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_within_their_segment_of_the_path() {
        let path = |namespace, name| path(&Resource::secrets(), namespace, Some(name));
        assert_eq!(path("a", "system:b.c"), "/api/v1/namespaces/a/secrets/system:b.c");
        assert_eq!(path("..", "../b?c"), "/api/v1/namespaces/%2E%2E/secrets/..%2Fb%3Fc");
    }
}
