//! Connects a client to the input and output of a program: the protocol of exec and attach.

use std::{collections::BTreeMap, io, time::Duration};

use futures::{SinkExt as _, StreamExt as _, future::BoxFuture, stream::BoxStream};
use http::{Response, request::Parts};
use kogge_apiserver::{Body, status::Failure};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::{
    self, Message,
    protocol::{CloseFrame, frame::coding::CloseCode},
};

use super::{
    spdy::{self, Frame, Reader, Writer},
    upgrade::{self, Connection, Protocols, WebSocket},
};
use crate::container::{self, Channel, Pipes, Sandbox, Stdio};

const PROTOCOLS: Protocols = Protocols {
    spdy: &["v4.channel.k8s.io"],
    websocket: &["v5.channel.k8s.io", "v4.channel.k8s.io"],
};
/// Time for a client to open its streams, and to close the connection after the program's end.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(30);
/// client-go discards a WebSocket message for a stream that it has not set up yet. This delay
/// leaves older clients the time that the start of a real process would.
const START_DELAY: Duration = Duration::from_millis(50);
/// The first byte of a WebSocket message is its channel. `CLOSE` ends the channel that follows.
const STDIN: u8 = 0;
const CLOSE: u8 = 255;
/// The exit code of a process that SIGKILL ended.
const KILLED: u8 = 137;

/// The streams that a client requests.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Streams {
    pub stdin: bool,
    pub stdout: bool,
    pub stderr: bool,
    pub tty: bool,
}

/// Receives the exit code of a container's main process. The client reads it from the pod's status.
pub(crate) type OnExit = Box<dyn FnOnce(u8) -> BoxFuture<'static, ()> + Send>;

pub(crate) enum Program {
    Command(Vec<String>, Option<OnExit>),
    /// Writes these chunks to standard output.
    Output(BoxStream<'static, bytes::Bytes>),
}

/// Upgrades the request and runs the program, until that ends or the pod or the client is gone.
pub(crate) fn serve(
    request: &Parts,
    streams: Streams,
    program: Program,
    sandbox: Sandbox,
) -> Result<Response<Body>, Failure> {
    upgrade::accept(request, &PROTOCOLS, move |connection| async move {
        let (stdio, pipes) = Stdio::new(streams.stdin, streams.tty);
        let transport = async {
            match connection {
                Connection::Spdy(socket) => {
                    let (reader, writer) = spdy::split(socket);
                    over_spdy(reader, writer, streams, pipes).await
                }
                Connection::WebSocket(socket) => {
                    over_websocket(*socket, streams, pipes).await.map_err(io::Error::other)
                }
            }
        };
        let program = tokio::spawn(run(program, sandbox, stdio));
        let result = transport.await;
        program.abort();
        result
    })
}

async fn run(program: Program, sandbox: Sandbox, mut stdio: Stdio) {
    let code = match program {
        Program::Command(command, on_exit) => {
            let code = tokio::select! {
                code = container::exec(&command, &sandbox, &mut stdio) => code,
                () = sandbox.ended() => KILLED,
            };
            if let Some(on_exit) = on_exit {
                on_exit(code).await;
                0
            } else {
                code
            }
        }
        Program::Output(chunks) => {
            chunks.for_each(|it| stdio.write(it)).await;
            0
        }
    };
    stdio.send(Channel::Status, status(code).to_string().into()).await;
}

fn status(code: u8) -> Value {
    if code == 0 {
        return json!({"metadata": {}, "status": "Success"});
    }
    json!({
        "metadata": {}, "status": "Failure", "reason": "NonZeroExitCode",
        "message": format!("the command ended with exit code {code}"),
        "details": {"causes": [{"reason": "ExitCode", "message": code.to_string()}]},
    })
}

async fn over_spdy(
    mut reader: Reader,
    writer: Writer,
    streams: Streams,
    Pipes { mut input, mut output }: Pipes,
) -> io::Result<()> {
    let ids = timeout(CLIENT_TIMEOUT, stream_ids(&mut reader, streams)).await??;
    let receive = async {
        loop {
            if let Frame::Data { stream, data, is_last } = reader.next().await?
                && ids.get("stdin") == Some(&stream)
                && let Some(sender) = &input
                && (sender.send(data).await.is_err() || is_last)
            {
                input = None;
            }
        }
    };
    let send = async {
        while let Some((channel, data)) = output.recv().await {
            let id = ids.get(match channel {
                Channel::Stdout => "stdout",
                Channel::Stderr => "stderr",
                Channel::Status => "error",
            });
            if let Some(id) = id {
                writer.send(*id, &data).await?;
            }
        }
        for id in ids.values() {
            writer.close(*id).await?;
        }
        Ok(())
    };
    until_closed(receive, send).await
}

/// Waits until the client has opened its streams. Returns their ids by type.
async fn stream_ids(reader: &mut Reader, streams: Streams) -> io::Result<BTreeMap<String, u32>> {
    // The stream `error` always exists. A terminal adds `resize`.
    let wanted = [true, streams.stdin, streams.stdout, streams.stderr, streams.tty];
    let mut ids = BTreeMap::new();
    while ids.len() < wanted.into_iter().filter(|it| *it).count() {
        if let Frame::Open { stream, mut headers } = reader.next().await? {
            ids.insert(headers.remove("streamtype").unwrap_or_default(), stream);
        }
    }
    Ok(ids)
}

async fn over_websocket(
    socket: WebSocket,
    streams: Streams,
    Pipes { mut input, mut output }: Pipes,
) -> tungstenite::Result<()> {
    let (mut sink, mut messages) = socket.split();
    let receive = async {
        while let Some(message) = messages.next().await.transpose()? {
            let is_data = message.is_binary() || message.is_text();
            let data = message.into_data();
            match (&data[..], input.as_ref().filter(|_| is_data)) {
                ([STDIN, ..], Some(sender)) => drop(sender.send(data.slice(1..)).await),
                ([CLOSE, STDIN], Some(_)) => input = None,
                _ => {}
            }
        }
        Ok(())
    };
    let send = async {
        sleep(START_DELAY).await;
        while let Some((channel, data)) = output.recv().await {
            match channel {
                Channel::Stdout if !streams.stdout => {}
                Channel::Stderr if !streams.stderr => {}
                _ => sink.send(Message::binary([&[channel as u8], &data[..]].concat())).await?,
            }
        }
        let normal = CloseFrame { code: CloseCode::Normal, reason: "".into() };
        sink.send(Message::Close(Some(normal))).await
    };
    until_closed(receive, send).await
}

/// Runs both directions and lets the client close first. Closing a socket with unread input resets
/// the connection, and the client would lose the end of the output.
async fn until_closed<E>(
    receive: impl Future<Output = Result<(), E>>,
    send: impl Future<Output = Result<(), E>>,
) -> Result<(), E> {
    let send = async {
        send.await?;
        sleep(CLIENT_TIMEOUT).await;
        Ok(())
    };
    tokio::select! {
        result = receive => result,
        result = send => result,
    }
}
