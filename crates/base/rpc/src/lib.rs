//! A gRPC client on one connection, for messages that its caller encodes. No call is repeated.

use std::time::Duration;

use bytes::{Buf as _, BufMut as _, Bytes};
use futures::{StreamExt as _, stream};
use http::{HeaderMap, Response, Uri, uri::PathAndQuery};
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, client::conn::http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::timeout,
};
use tonic::{
    Request, Status, Streaming,
    body::Body,
    client::Grpc,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};
use tower::{ServiceExt as _, util::BoxService};

type Service = BoxService<http::Request<Body>, Response<Body>, hyper::Error>;

/// Cheap to clone. The connection closes with the last clone and the last stream.
#[derive(Clone)]
pub struct Channel {
    sender: http2::SendRequest<Body>,
    origin: Uri,
    max_answer_bytes: usize,
}

impl Channel {
    /// Begins HTTP/2 on a stream. `origin` has the server's scheme and authority.
    pub async fn open(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        origin: Uri,
        max_answer_bytes: usize,
    ) -> hyper::Result<Self> {
        let (sender, connection) =
            http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        // The calls report its errors.
        tokio::spawn(connection);
        Ok(Self { sender, origin, max_answer_bytes })
    }

    /// Returns the answer to a request. `method` is `SERVICE/METHOD`.
    pub async fn call(
        &self,
        method: &str,
        request: Vec<u8>,
        limit: Duration,
    ) -> Result<Bytes, Status> {
        let mut request = Request::new(request);
        request.set_timeout(limit);
        let answer = timeout(limit, self.client().unary(request, path(method), Encoded)).await;
        answer
            .unwrap_or_else(|_| Err(Status::deadline_exceeded("")))
            .map(tonic::Response::into_inner)
    }

    /// Sends one request on a stream that stays open, and returns the answers.
    pub async fn subscribe(
        &self,
        method: &str,
        request: Vec<u8>,
    ) -> Result<Streaming<Bytes>, Status> {
        let requests = Request::new(stream::iter([request]).chain(stream::pending()));
        Ok(self.client().streaming(requests, path(method), Encoded).await?.into_inner())
    }

    fn client(&self) -> Grpc<Service> {
        let mut sender = self.sender.clone();
        let service = tower::service_fn(move |request| sender.send_request(request));
        Grpc::with_origin(service.map_response(without_details).boxed(), self.origin.clone())
            .max_decoding_message_size(self.max_answer_bytes)
    }
}

fn path(method: &str) -> PathAndQuery {
    format!("/{method}").try_into().expect("the name of a method has only letters and dots")
}

/// Drops the details of a status. tonic panics if they are not base64.
fn without_details(mut response: Response<Incoming>) -> Response<Body> {
    let strip = |headers: &mut HeaderMap| drop(headers.remove("grpc-status-details-bin"));
    strip(response.headers_mut());
    response.map(|body| {
        Body::new(body.map_frame(move |mut frame| {
            frame.trailers_mut().map(strip);
            frame
        }))
    })
}

/// Passes messages on as bytes. So tonic's client is compiled once, and not for each message.
struct Encoded;

impl Codec for Encoded {
    type Encode = Vec<u8>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Encoded {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
