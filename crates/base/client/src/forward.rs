//! Forwards HTTP requests unchanged, with streamed responses and upgraded connections.

use std::{pin::pin, time::Duration};

use bytes::Bytes;
use futures::future::{Either, select};
use http::{HeaderMap, HeaderValue, Request, Response, header};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
pub use kube::client::Body as ResponseBody;
use tokio::{
    io::{self, AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader},
    time::timeout,
};

use crate::{error::Fault, transport::Transport};

/// The header that names the user on whose behalf a request is made.
pub const IMPERSONATE_USER: &str = "impersonate-user";

/// The header with which the hub asks an agent to make a request with the agent's own rights.
pub const AS_AGENT: &str = "kogge-as-agent";

/// The time that one side of an upgraded connection has to finish after the other has closed.
const LINGER: Duration = Duration::from_secs(5);

const BUFFER_BYTES: usize = 32 << 10;

/// Reads the headers of the form `Warning: 299 - "TEXT"`.
pub fn warnings(headers: &HeaderMap) -> Vec<String> {
    let text =
        |it: &HeaderValue| serde_json::from_slice(it.as_bytes().strip_prefix(b"299 - ")?).ok();
    headers.get_all(header::WARNING).into_iter().filter_map(text).collect()
}

/// The connections of a client.
pub(crate) struct Transports {
    pub own: Transport,
    forwarded: Transport,
}

impl Transports {
    pub fn new(transport: Transport) -> Self {
        // A forwarded shell or log may be silent for hours.
        Self { own: transport.for_own_requests(), forwarded: transport.without_timeout() }
    }

    /// Closes the idle connections.
    pub fn reset(&self) {
        self.own.reset();
        self.forwarded.reset();
    }

    pub async fn forward(
        &self,
        mut request: Request<Bytes>,
    ) -> Result<Response<ResponseBody>, Fault> {
        let own = &self.forwarded.config().auth_info;
        let impersonates = own.impersonate.is_some() || own.impersonate_groups.is_some();
        if impersonates && request.headers().contains_key(IMPERSONATE_USER) {
            // The two identities would merge, and the caller would get the rights of both.
            let why = "kogge's kubeconfig for this cluster sets `as`, so it cannot act for a user";
            return Err(Fault::Forbidden(why.to_owned()));
        }
        request.headers_mut().remove(header::HOST);
        let response = self.forwarded.send(request.map(ResponseBody::from)).await;
        response.map_err(|error| kube::Error::Service(error).into())
    }
}

pub(crate) async fn send(
    client: &kube::Client,
    mut request: Request<Bytes>,
) -> Result<Response<ResponseBody>, Fault> {
    request.headers_mut().remove(header::HOST);
    Ok(client.send(request.map(ResponseBody::from)).await?)
}

/// Copies between two upgraded connections until one of them closes.
pub async fn splice(one: OnUpgrade, other: OnUpgrade) {
    let Ok((one, other)) = futures::try_join!(one, other) else { return };
    let (from_one, to_one) = io::split(TokioIo::new(one));
    let (from_other, to_other) = io::split(TokioIo::new(other));
    let there = pin!(copy(from_one, to_other));
    let back = pin!(copy(from_other, to_one));
    let (Either::Left(((), rest)) | Either::Right(((), rest))) = select(there, back).await;
    let _ = timeout(LINGER, rest).await;
}

async fn copy(from: impl AsyncRead + Unpin, mut to: impl AsyncWrite + Unpin) {
    // An error ends this direction in the same way as a close.
    let _ = io::copy(&mut BufReader::with_capacity(BUFFER_BYTES, from), &mut to).await;
    let _ = to.shutdown().await;
}
