//! Clients that cannot change their cluster, whatever rights their credentials have.
//!
//! The lock lies below all verbs, and below forwarded requests. Nothing takes it off a client.

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, Request, Response, StatusCode, header, request::Parts};
use kogge_model::{Resource, object};
use serde_json::json;
use tower::{BoxError, service_fn};

use crate::{
    client::{Client, JSON},
    forward::ResponseBody,
};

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
        response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(JSON));
        Some(response)
    }
}

impl Client {
    /// Returns a client that sends only GET, and upgrades no connection. It answers other requests
    /// itself, with status 403.
    #[must_use]
    pub fn read_only(&self) -> Self {
        self.read_only_except(Vec::new())
    }

    /// Like [`Self::read_only`], with some writes that pass. A client that is read-only already
    /// stays as it is.
    #[must_use]
    pub fn read_only_except(&self, writes: Vec<NamedWrite>) -> Self {
        if self.is_read_only() {
            return self.clone();
        }
        let lock = Lock(writes.into());
        let own = lock.clone();
        let open = self.kube.clone();
        let locked = service_fn(move |request: Request<ResponseBody>| {
            let lock = own.clone();
            let open = open.clone();
            async move {
                let (head, body) = request.into_parts();
                let body = body.collect_bytes().await?;
                match lock.refusal(&head, &body) {
                    Some(refusal) => Ok::<_, BoxError>(refusal),
                    None => Ok(open.send(Request::from_parts(head, body.into())).await?),
                }
            }
        });
        let mut client = self.clone();
        client.kube = kube::Client::new(locked, "default");
        client.lock = Some(lock);
        client
    }

    pub fn is_read_only(&self) -> bool {
        self.lock.is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use crate::{DeleteOptions, Fault};

    /// Returns a client, and the requests that reach its server.
    fn client(writes: Vec<NamedWrite>) -> (Client, Arc<Mutex<Vec<String>>>) {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let log = seen.clone();
        let server = service_fn(move |request: Request<ResponseBody>| {
            log.lock().unwrap().push(format!("{} {}", request.method(), request.uri().path()));
            let body = ResponseBody::from(b"{}".to_vec());
            std::future::ready(Ok::<_, BoxError>(Response::new(body)))
        });
        (crate::from_service(server).read_only_except(writes), seen)
    }

    async fn forward(client: &Client, request: http::request::Builder) -> u16 {
        client.forward(request.body(Bytes::new()).unwrap()).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn only_plain_reads_reach_the_server() {
        let (client, seen) = client(Vec::new());
        let pods = Resource::pods();
        let refused = client.delete(&pods, "a", "b", &DeleteOptions::default()).await.unwrap_err();
        assert!(matches!(refused.fault, Fault::Forbidden(why) if why.contains("read-only")));
        assert!(client.merge(&pods, "a", "b", None, &json!({})).await.is_err());
        assert!(client.can_i(crate::Access::default()).await.is_err());
        assert!(client.post_bytes("/any", Vec::new()).await.is_err());
        assert_eq!(forward(&client, Request::put("/any")).await, 403);
        assert_eq!(
            forward(&client, Request::get("/exec").header("upgrade", "websocket")).await,
            403
        );
        let wider = client.read_only_except(vec![NamedWrite::Reviews]);
        assert!(wider.can_i(crate::Access::default()).await.is_err());

        assert_eq!(forward(&client, Request::get("/log")).await, 200);
        client.get(&pods, "a", "b").await.unwrap();
        assert_eq!(*seen.lock().unwrap(), ["GET /log", "GET /api/v1/namespaces/a/pods/b"]);
    }

    #[tokio::test]
    async fn named_writes_pass_for_their_object_alone() {
        let secrets = Resource::secrets();
        let own = NamedWrite::Object {
            resource: secrets.clone(),
            namespace: "a".into(),
            name: "own".into(),
        };
        let token = NamedWrite::Token { namespace: "a".into(), account: "own".into() };
        let (client, _) = client(vec![own, token, NamedWrite::Reviews]);
        let accounts = Resource::service_accounts();
        for (name, passes) in [("own", true), ("other", false)] {
            let secret = json!({"metadata": {"namespace": "a", "name": name}});
            assert_eq!(client.create(&secrets, &secret).await.is_ok(), passes);
            assert_eq!(client.update(&secrets, &secret).await.is_ok(), passes);
            let issued = client.post(&accounts, "a", name, "token", &json!({})).await;
            assert_eq!(issued.is_ok(), passes);
            assert!(client.delete(&secrets, "a", name, &DeleteOptions::default()).await.is_err());
        }
        assert!(client.can_i(crate::Access::default()).await.is_ok());
    }
}
