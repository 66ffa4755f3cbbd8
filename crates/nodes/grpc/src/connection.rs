//! One connection to the server, and the calls on it. No call is repeated.

use std::{io, time::Duration};

use bytes::{Buf as _, BufMut as _, Bytes};
use http::{HeaderMap, Response, uri::PathAndQuery};
use http_body_util::BodyExt as _;
use hyper::{body::Incoming, client::conn::http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use kogge_client::Stream;
use kogge_model::duration::format_go;
use kogge_provider::{Error, ErrorKind};
use prost::Message;
use tokio::{
    net::{TcpStream, UnixStream},
    time::timeout,
};
use tonic::{
    Request, Status,
    body::Body,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};

use crate::{
    config::{Config, Socket},
    errors::{self, Failure, MAX_ANSWER_BYTES},
    tls,
    wire::SERVICE,
};

pub(crate) struct Connection<'a> {
    config: &'a Config,
    sender: http2::SendRequest<Body>,
}

impl<'a> Connection<'a> {
    pub async fn open(config: &'a Config) -> Result<Self, Error> {
        let sender = timeout(config.timeout, handshake(config)).await.unwrap_or_else(|_| {
            let limit = format_go(config.timeout);
            let why = format!("it did not answer in {limit}; check address, or raise grpc_timeout");
            Err((ErrorKind::Unavailable, why))
        });
        let sender = sender.map_err(|(kind, why)| {
            let address = &config.address.text;
            Error::new(kind, format!("could not connect to the gRPC server {address}: {why}"))
        })?;
        Ok(Self { config, sender })
    }

    pub async fn read<A: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        let answer = self.call(method, request.encode_to_vec(), self.config.timeout).await?;
        A::decode(answer).map_err(|error| errors::nonsense(method, &error.to_string()).into())
    }

    /// Returns the encoded answer to an encoded request.
    pub async fn call(
        &self,
        method: &str,
        request: Vec<u8>,
        limit: Duration,
    ) -> Result<Bytes, Failure> {
        let path = PathAndQuery::try_from(format!("/{SERVICE}/{method}"))
            .expect("the name of a method has only letters");
        let mut sender = self.sender.clone();
        let service = tower::service_fn(move |request| {
            let response = sender.send_request(request);
            async move { response.await.map(without_details) }
        });
        let mut client =
            tonic::client::Grpc::with_origin(service, self.config.address.origin.clone())
                .max_decoding_message_size(MAX_ANSWER_BYTES);
        let mut request = Request::new(request);
        request.set_timeout(limit);
        let answer = timeout(limit, client.unary(request, path, Encoded)).await;
        let answer = answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("")));
        answer
            .map(tonic::Response::into_inner)
            .map_err(|status| errors::failure(self.config, method, &status))
    }
}

async fn handshake(config: &Config) -> Result<http2::SendRequest<Body>, (ErrorKind, String)> {
    let unavailable = |why: String| (ErrorKind::Unavailable, why);
    // The files were right at the start. A rotation replaces them one after the other.
    let connector = config.tls.as_ref().map(tls::Files::load).transpose();
    let connector = connector.map_err(|error| unavailable(error.to_string()))?;
    let mut stream = dial(&config.address.socket)
        .await
        .map_err(|error| unavailable(format!("{error}; check address, and that it runs")))?;
    if let Some(connector) = connector {
        let secured = connector.connect(config.address.name.clone(), stream).await;
        stream = Box::new(secured.map_err(|error| tls::explain(&error))?);
    }
    let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream))
        .await
        .map_err(|_| unavailable(errors::closed(config)))?;
    // The task ends with the last sender. The calls report its errors.
    tokio::spawn(connection);
    Ok(sender)
}

async fn dial(socket: &Socket) -> io::Result<Box<dyn Stream>> {
    Ok(match socket {
        Socket::Tcp(host, port) => {
            let stream = TcpStream::connect((host.as_str(), *port)).await?;
            stream.set_nodelay(true)?;
            Box::new(stream)
        }
        Socket::Unix(path) => Box::new(UnixStream::connect(path).await?),
    })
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
