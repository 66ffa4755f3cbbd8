//! Port forwarding. Every port of a pod answers HTTP with a page that names the pod.
//!
//! The client opens two SPDY streams for each connection, `error` and `data`. Over WebSocket, the
//! messages carry the bytes of the same SPDY connection.

use std::{collections::HashMap, io};

use bytes::BytesMut;
use futures::{SinkExt as _, StreamExt as _};
use http::{Response, request::Parts};
use kogge_apiserver::{Body, status::Failure};
use kogge_model::object;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_tungstenite::tungstenite::Message;

use super::{
    spdy::{self, Frame, Reader, Writer},
    upgrade::{self, Connection, Protocols, WebSocket},
};
use crate::container::Sandbox;

const PROTOCOLS: Protocols =
    Protocols { spdy: &["portforward.k8s.io"], websocket: &["SPDY/3.1+portforward.k8s.io"] };
/// The size of the largest head of a request, and of the tunnel's buffers.
const BUFFER_BYTES: usize = 32 << 10;
/// Connections of one client whose request is incomplete. Further ones are closed.
const MAX_WAITING: usize = 256;

/// Upgrades the request and answers connections, until the pod or the client is gone.
pub(crate) fn serve(
    request: &Parts,
    pod: &Value,
    sandbox: Sandbox,
) -> Result<Response<Body>, Failure> {
    let namespace = object::namespace(pod);
    let name = object::name(pod);
    let node = object::text(pod, "/spec/nodeName");
    let greeting = format!("Hello from pod {namespace}/{name} on node {node}");
    upgrade::accept(request, &PROTOCOLS, move |connection| async move {
        let session = async {
            match connection {
                Connection::Spdy(socket) => {
                    let (reader, writer) = spdy::split(socket);
                    over_spdy(reader, writer, &greeting).await
                }
                Connection::WebSocket(socket) => over_websocket(*socket, &greeting).await,
            }
        };
        tokio::select! {
            result = session => result,
            () = sandbox.ended() => Ok(()),
        }
    })
}

async fn over_spdy(mut reader: Reader, writer: Writer, greeting: &str) -> io::Result<()> {
    let mut waiting: HashMap<u32, (u16, Vec<u8>)> = HashMap::new();
    loop {
        match reader.next().await? {
            Frame::Open { stream, headers } => {
                let is_data = headers.get("streamtype").is_some_and(|it| it == "data");
                let port = headers.get("port").and_then(|it| it.parse().ok());
                match port.filter(|_| is_data && waiting.len() < MAX_WAITING) {
                    Some(port) => drop(waiting.insert(stream, (port, Vec::new()))),
                    None => writer.close(stream).await?,
                }
            }
            Frame::Data { stream, data, is_last } => {
                let Some((port, request)) = waiting.get_mut(&stream) else { continue };
                request.extend_from_slice(&data);
                if let Some(response) = respond(request, &format!("{greeting}, port {port}\n")) {
                    writer.send(stream, response.as_bytes()).await?;
                } else if !is_last {
                    continue;
                }
                waiting.remove(&stream);
                writer.close(stream).await?;
            }
        }
    }
}

/// Returns the HTTP response. `None` while the head of the request is incomplete.
fn respond(request: &[u8], page: &str) -> Option<String> {
    let mut headers = [httparse::EMPTY_HEADER; 100];
    let (status, page) = match httparse::Request::new(&mut headers).parse(request) {
        Ok(head) if head.is_complete() => ("200 OK", page),
        Ok(_) if request.len() < BUFFER_BYTES => return None,
        _ => ("400 Bad Request", "a simulated pod answers only HTTP/1\n"),
    };
    let body = if request.starts_with(b"HEAD ") { "" } else { page };
    Some(format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\n\
         Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
        page.len()
    ))
}

async fn over_websocket(socket: WebSocket, greeting: &str) -> io::Result<()> {
    let (inner, outer) = tokio::io::duplex(BUFFER_BYTES);
    let (mut read, mut write) = tokio::io::split(outer);
    let (mut sink, mut messages) = socket.split();
    let receive = async {
        while let Some(message) = messages.next().await {
            if let Message::Binary(data) = message.map_err(io::Error::other)? {
                write.write_all(&data).await?;
            }
        }
        Ok(())
    };
    let send = async {
        let mut buffer = BytesMut::with_capacity(BUFFER_BYTES);
        while read.read_buf(&mut buffer).await? > 0 {
            sink.send(Message::binary(buffer.split())).await.map_err(io::Error::other)?;
        }
        Ok(())
    };
    let (reader, writer) = spdy::split(inner);
    tokio::select! {
        result = receive => result,
        result = send => result,
        result = over_spdy(reader, writer, greeting) => result,
    }
}
