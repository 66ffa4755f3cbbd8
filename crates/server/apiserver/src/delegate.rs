//! Requests that the embedder answers, such as the logs of a pod.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};

use crate::{body::Body, request::RequestInfo, status::Failure, user::User};

/// Answers some requests to resources in place of the server, after their authorization.
pub trait Delegate: Send + Sync {
    fn handles(&self, user: &User, info: &RequestInfo) -> bool;

    /// Answers a request that it handles. `hyper::upgrade::on` takes over its connection after a response
    /// with status 101. The server's limit of concurrent requests does not apply.
    fn answer(
        &self,
        user: Arc<User>,
        info: RequestInfo,
        request: Request<Bytes>,
    ) -> BoxFuture<'_, Result<Response<Body>, Failure>>;
}
