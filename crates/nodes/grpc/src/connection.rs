//! One connection to the server, and the calls on it. No call is repeated.

use std::{io, time::Duration};

use bytes::Bytes;
use kogge_client::Stream;
use kogge_model::duration::format_go;
use kogge_provider::{Error, ErrorKind};
use kogge_rpc::Channel;
use prost::Message;
use tokio::{
    net::{TcpStream, UnixStream},
    time::timeout,
};

use crate::{
    config::{Config, Socket},
    errors::{self, Failure, MAX_ANSWER_BYTES},
    tls,
    wire::SERVICE,
};

pub(crate) struct Connection<'a> {
    config: &'a Config,
    channel: Channel,
}

impl<'a> Connection<'a> {
    pub async fn open(config: &'a Config) -> Result<Self, Error> {
        let channel = timeout(config.timeout, handshake(config)).await.unwrap_or_else(|_| {
            let limit = format_go(config.timeout);
            let why = format!("it did not answer in {limit}; check address, or raise grpc_timeout");
            Err((ErrorKind::Unavailable, why))
        });
        let channel = channel.map_err(|(kind, why)| {
            let address = &config.address.text;
            Error::new(kind, format!("could not connect to the gRPC server {address}: {why}"))
        })?;
        Ok(Self { config, channel })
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
        let answer = self.channel.call(&format!("{SERVICE}/{method}"), request, limit).await;
        answer.map_err(|status| errors::failure(self.config, method, &status))
    }
}

async fn handshake(config: &Config) -> Result<Channel, (ErrorKind, String)> {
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
    let opened = Channel::open(stream, config.address.origin.clone(), MAX_ANSWER_BYTES).await;
    opened.map_err(|_| unavailable(errors::closed(config)))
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
