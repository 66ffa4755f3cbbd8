//! The client, its options, and the requests that its verbs send.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use http::{Method, Request, Response, header};
use kogge_model::Part;
use serde_json::Value;

use crate::{
    error::Error,
    forward::{self, ResponseBody, Transports},
    kinds::Kinds,
    limits::{Allowance, Size},
    lock::Lock,
};

pub(crate) const JSON: &str = "application/json";

/// A client of one cluster's API. Cheap to clone.
#[derive(Clone)]
pub struct Client {
    pub(crate) kube: kube::Client,
    pub(crate) kinds: Arc<Kinds>,
    reconnects: tokio::sync::watch::Sender<()>,
    /// `None` if `kube` has no timeouts, and so can forward requests itself.
    transports: Option<Arc<Transports>>,
    pub(crate) request_id: Option<header::HeaderValue>,
    pub(crate) user: Option<header::HeaderValue>,
    pub(crate) program: Option<&'static str>,
    pub(crate) write_check: Option<WriteCheck>,
    pub(crate) on_warning: Option<OnWarning>,
    /// The part of an answer that the verbs return.
    pub(crate) answer: Part,
    /// See [`Client::of_own_server`].
    pub(crate) is_own_server: bool,
    /// See [`Client::read_only`]. `kube` has the same lock.
    pub(crate) lock: Option<Lock>,
}

/// Returns the reason why a client may not write now, if there is one.
pub type WriteCheck = Arc<dyn Fn() -> Option<&'static str> + Send + Sync>;

type OnWarning = Arc<dyn Fn(&str) + Send + Sync>;

impl Client {
    pub(crate) fn new(kube: kube::Client) -> Self {
        let reconnects = tokio::sync::watch::Sender::new(());
        let transports = None;
        let request_id = None;
        let user = None;
        let write_check = None;
        Self {
            kube,
            kinds: Arc::default(),
            reconnects,
            transports,
            request_id,
            user,
            write_check,
            program: None,
            on_warning: None,
            answer: Part::Whole,
            is_own_server: false,
            lock: None,
        }
    }

    /// Returns a client with higher limits for answers. Use it for a server that this program
    /// belongs to, or that its user has named, and never for a cluster of the hub.
    #[must_use]
    pub fn of_own_server(self) -> Self {
        Self { is_own_server: true, ..self }
    }

    pub(crate) fn allowance(&self, limit: Size) -> Allowance {
        Allowance::of_server(limit, self.is_own_server)
    }

    /// Returns a client whose verbs call `check` before each write. A refused write fails as
    /// unreachable. Forwarded requests are not checked.
    #[must_use]
    pub fn with_write_check(&self, check: WriteCheck) -> Self {
        Self { write_check: Some(check), ..self.clone() }
    }

    /// Returns a client for writes. Its verbs return a *receipt*: the object with nothing but its name
    /// and its resourceVersion.
    #[must_use]
    pub fn with_receipts(&self) -> Self {
        const METADATA: Part =
            Part::Only(&[("name", Part::Whole), ("resourceVersion", Part::Whole)]);
        Self { answer: Part::Only(&[("metadata", METADATA)]), ..self.clone() }
    }

    /// Returns a client whose verbs pass the warnings of successful requests to `show`.
    #[must_use]
    pub fn with_warnings(&self, show: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { on_warning: Some(Arc::new(show)), ..self.clone() }
    }

    /// Returns a client whose verbs and forwarded requests carry `id` in the header `Audit-ID`. A
    /// server writes it into its audit log.
    #[must_use]
    pub fn for_request(&self, id: Option<&str>) -> Self {
        Self { request_id: id.and_then(|it| it.parse().ok()), ..self.clone() }
    }

    pub fn request_id(&self) -> Option<&str> {
        self.request_id.as_ref()?.to_str().ok()
    }

    /// Returns a client with this user agent. A server takes it for the field manager of patches.
    #[must_use]
    pub fn named(&self, program: &'static str) -> Self {
        Self { program: Some(program), ..self.clone() }
    }

    /// Returns a client whose verbs impersonate a user. `None` if no header can have that name.
    pub fn impersonating(&self, user: &str) -> Option<Self> {
        Some(Self { user: Some(user.parse().ok()?), ..self.clone() })
    }

    pub(crate) fn with_transports(self, transports: Arc<Transports>) -> Self {
        Self { transports: Some(transports), ..self }
    }

    /// Sends any request with this client's credentials, without a time limit. Returns the response
    /// with any status. `hyper::upgrade::on` takes over its connection after status 101.
    pub async fn forward(&self, request: Request<Bytes>) -> Result<Response<ResponseBody>, Error> {
        let path = request.uri().path().to_owned();
        let (head, body) = self.with_headers(request).into_parts();
        if let Some(refusal) = self.lock.as_ref().and_then(|it| it.refusal(&head, &body)) {
            return Ok(refusal);
        }
        let request = Request::from_parts(head, body);
        let response = match &self.transports {
            Some(transports) => transports.forward(request).boxed().await,
            None => forward::send(&self.kube, request).boxed().await,
        };
        response.map_err(|fault| Error::new("request", path, fault))
    }

    /// Aborts the requests of all clones. Watches continue over new connections. Call this when a
    /// silent server is back: its old connections may be dead, and would only time out after
    /// minutes.
    pub fn reconnect(&self) {
        if let Some(transports) = &self.transports {
            transports.reset();
        }
        self.reconnects.send_replace(());
    }

    /// Whether requests wait for the renewal of the login, such as a run of a credential plugin.
    pub fn is_signing_in(&self) -> bool {
        self.transports.as_ref().is_some_and(|it| it.own.is_signing_in())
    }

    /// Returns at the next call of [`Client::reconnect`].
    pub(crate) async fn aborted(&self) {
        // The sender lives as long as the client does.
        let _ = self.reconnects.subscribe().changed().await;
    }
}

pub(crate) fn request(
    method: Method,
    path: &str,
    content_type: &str,
    body: Option<&Value>,
) -> Request<Vec<u8>> {
    let body = body.map(|it| serde_json::to_vec(it).expect("JSON values always serialise"));
    let mut request = Request::new(body.unwrap_or_default());
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().unwrap_or_else(|_| http::Uri::from_static("/invalid-path"));
    let content_type = header::HeaderValue::from_str(content_type)
        .expect("content types here are constants of visible ASCII");
    request.headers_mut().insert(header::CONTENT_TYPE, content_type);
    request.headers_mut().insert(header::ACCEPT, header::HeaderValue::from_static(JSON));
    request
}

/// Percent-encodes a query value.
pub fn encode(text: &str) -> String {
    let mut encoded = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
                encoded.push(char::from(byte));
            }
            _ => {
                const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
                encoded.push('%');
                encoded.push(char::from(DIGITS[usize::from(byte >> 4)]));
                encoded.push(char::from(DIGITS[usize::from(byte & 15)]));
            }
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use kogge_model::Resource;

    use super::*;

    #[tokio::test]
    async fn reconnect_aborts_running_requests() {
        let silent_server = tower::service_fn(|_: Request<kube::client::Body>| {
            std::future::pending::<Result<Response<kube::client::Body>, std::io::Error>>()
        });
        let client = crate::from_service(silent_server);
        let pods = Resource::pods();
        let reconnect = async {
            tokio::task::yield_now().await;
            client.reconnect();
        };
        let (response, ()) = tokio::join!(client.get(&pods, "n", "a"), reconnect);
        assert!(matches!(response, Err(Error { fault: crate::Fault::Aborted, .. })));
    }
}
