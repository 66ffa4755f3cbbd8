//! Clients with which the hub acts on a cluster, as a user that the cluster's RBAC limits.

use std::{io, sync::Arc};

use bytes::Bytes;
use http::{HeaderValue, Request, Response};
use http_body_util::BodyExt as _;
use kogge_apiserver::{Body, User};
use kogge_client::{
    Client,
    forward::{AS_AGENT, IMPERSONATE_USER},
};

use super::{ClusterApi, ClusterApis};

impl ClusterApis {
    /// Returns a client that impersonates `user`, or else has the agent's own rights. It also
    /// serves a cluster that leaves and joins again.
    pub fn client(&self, cluster: &str, user: Option<String>) -> Client {
        let apis = self.clone();
        let cluster = cluster.to_owned();
        let (header, value) =
            user.map_or((AS_AGENT, "true".to_owned()), |it| (IMPERSONATE_USER, it));
        kogge_client::from_service(tower::service_fn(move |request| {
            let left = || io::Error::other(format!("cluster {cluster} is not in the fleet"));
            let api = apis.get(&cluster).ok_or_else(left);
            let value = value.clone();
            async move { send(api?, header, value, request).await }
        }))
    }
}

impl ClusterApi {
    /// Returns a client that impersonates `user`, without groups. It follows new connections of the
    /// agent. During an outage its requests fail as unreachable.
    pub fn client_as(self: &Arc<Self>, user: &'static str) -> Client {
        let api = self.clone();
        kogge_client::from_service(tower::service_fn(move |it| {
            send(api.clone(), IMPERSONATE_USER, user.to_owned(), it)
        }))
    }

    /// Returns a client that acts as a caller of the hub.
    pub fn client_for(self: &Arc<Self>, user: User) -> Client {
        let api = self.clone();
        let user = Arc::new(user);
        kogge_client::from_service(tower::service_fn(move |it| {
            forward(api.clone(), user.clone(), it)
        }))
    }
}

async fn forward<B>(
    api: Arc<ClusterApi>,
    user: Arc<User>,
    request: Request<B>,
) -> io::Result<Response<Body>>
where
    B: hyper::body::Body<Data = Bytes>,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let (parts, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    let target = parts.uri.to_string();
    let response = api.forward(&user, &target, Request::from_parts(parts, body)).await;
    response.map_err(|it| io::Error::other(it.message))
}

async fn send<B>(
    api: Arc<ClusterApi>,
    header: &'static str,
    value: String,
    request: Request<B>,
) -> io::Result<Response<Body>>
where
    B: hyper::body::Body<Data = Bytes>,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let (mut parts, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    parts.headers.insert(header, HeaderValue::try_from(value).map_err(io::Error::other)?);
    let response = api.stream(Request::from_parts(parts, body)).await;
    response.map_err(|it| io::Error::other(it.message))
}
