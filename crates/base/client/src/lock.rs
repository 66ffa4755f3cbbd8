//! The rule of a read-only client: the requests that pass, and the answer to all others.

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, Response, StatusCode, header, request::Parts};
use kogge_model::{Resource, object};
use serde_json::json;

use crate::forward::ResponseBody;

/// The path of the reviews in which a user asks for its own rights.
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubject";

/// A write that a read-only client may send.
#[derive(Clone, Debug)]
pub enum NamedWrite {
    /// Questions about the user's own rights. A server stores nothing for them.
    Reviews,
    /// A new token for a ServiceAccount.
    Token { namespace: String, account: String },
    /// The creation and the changes of one object.
    Object { resource: Resource, namespace: String, name: String },
}

impl NamedWrite {
    fn allows(&self, method: &Method, path: &str, body: &[u8]) -> bool {
        match self {
            Self::Reviews => {
                let kind = path.strip_prefix(REVIEWS);
                method == Method::POST && matches!(kind, Some("accessreviews" | "rulesreviews"))
            }
            Self::Token { namespace, account } => {
                let account = Resource::service_accounts().path(namespace, Some(account));
                method == Method::POST && path == format!("{account}/token")
            }
            Self::Object { resource, namespace, name } if method == Method::POST => {
                let sent = serde_json::from_slice(body).unwrap_or_default();
                path == resource.path(namespace, None) && object::name(&sent) == name
            }
            Self::Object { resource, namespace, name } => {
                [Method::PUT, Method::PATCH].contains(method)
                    && path == resource.path(namespace, Some(name))
            }
        }
    }
}

/// The writes that pass.
#[derive(Clone)]
pub(crate) struct Lock(Arc<[NamedWrite]>);

impl Lock {
    pub fn new(writes: Vec<NamedWrite>) -> Self {
        Self(writes.into())
    }

    /// Returns the response to a request that must not be sent.
    pub fn refusal(&self, head: &Parts, body: &[u8]) -> Option<Response<ResponseBody>> {
        let Parts { method, uri, headers, .. } = head;
        // A GET that is upgraded runs commands in containers.
        let is_upgrade = headers.contains_key(header::UPGRADE);
        let is_named = || self.0.iter().any(|it| it.allows(method, uri.path(), body));
        if !is_upgrade && (method == Method::GET || is_named()) {
            return None;
        }
        let request = if is_upgrade { "an upgraded connection" } else { method.as_str() };
        let message = format!("the cluster is read-only, so kogge does not send {request} to it");
        let status = json!({"apiVersion": "v1", "kind": "Status", "status": "Failure",
            "code": 403, "reason": "Forbidden", "message": message});
        let mut response = Response::new(Bytes::from(status.to_string()).into());
        *response.status_mut() = StatusCode::FORBIDDEN;
        let json = header::HeaderValue::from_static("application/json");
        response.headers_mut().insert(header::CONTENT_TYPE, json);
        Some(response)
    }
}
