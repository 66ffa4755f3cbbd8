//! Calls the server from this process, without a socket.

use std::{
    convert::Infallible,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Response};

use crate::{
    body::{Body, BoxError},
    server::ApiServer,
    user::User,
};

/// A tower service over an [`ApiServer`] for one user. It works with `kube::Client`.
#[derive(Clone)]
pub struct LocalService {
    server: ApiServer,
    user: Arc<User>,
}

impl ApiServer {
    /// The server as a service in this process, with the rights of `user`.
    pub fn local(&self, user: User) -> LocalService {
        LocalService { server: self.clone(), user: Arc::new(user) }
    }
}

impl<B> tower::Service<Request<B>> for LocalService
where
    B: http_body::Body<Data = Bytes> + Send + 'static,
    B::Error: Into<BoxError>,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let server = self.server.clone();
        let user = self.user.clone();
        Box::pin(async move { Ok(server.handle_own(user, request).await) })
    }
}
