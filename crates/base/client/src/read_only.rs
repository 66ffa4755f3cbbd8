//! Clients that cannot change their cluster, whatever rights their credentials have.
//!
//! The lock lies below all verbs, and below forwarded requests. Nothing takes it off a client.

use http::Request;
use tower::{BoxError, service_fn};

use crate::{
    client::Client,
    forward::ResponseBody,
    lock::{Lock, NamedWrite},
};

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
        let lock = Lock::new(writes);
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
    use std::sync::{Arc, Mutex};

    use bytes::Bytes;
    use http::Response;
    use kogge_model::Resource;
    use serde_json::json;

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
