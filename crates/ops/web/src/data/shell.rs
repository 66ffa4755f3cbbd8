//! Runs a shell in a container, over the WebSocket protocol of exec.
//!
//! Only a posted line opens it, so no link can. It ends when its page has been closed for a while.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _};
use http::{Request, StatusCode, header};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use kogge_client::{Client, encode};
use kogge_model::{ObjectKey, Resource, object};
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{Message, protocol::Role},
};

use super::{Rights, Visit, api};
use crate::{
    link::Params,
    problem::{Problem, Result},
    text::without_escapes,
};

const IDLE: Duration = Duration::from_mins(5);
/// The end of the output that a page shows.
const MAX_BYTES: usize = 50_000;
const MAX_WAITING_LINES: usize = 16;
/// The first byte of a message is its channel.
const INPUT: u8 = 0;
const OUTPUT: u8 = 1;
const STATUS: u8 = 3;
/// A shell breaks longer lines of input.
const SIZE: &[u8] = b"\x04{\"Width\":500,\"Height\":50}";

type Socket = WebSocketStream<TokioIo<Upgraded>>;

#[derive(Default)]
struct Terminal {
    output: Vec<u8>,
    input: Option<mpsc::Sender<String>>,
}

impl Terminal {
    fn print(&mut self, bytes: &[u8]) {
        self.output.extend(bytes);
        self.output.drain(..self.output.len().saturating_sub(MAX_BYTES));
    }
}

pub fn is_allowed(rights: &Rights, pod: &ObjectKey) -> bool {
    rights.allow("create", &Resource::pods(), &format!("{}/exec", pod.name))
}

/// Returns the output as plain text.
pub async fn read(visit: &Visit, pod: &ObjectKey, container: &str) -> Result<String> {
    let terminal = terminal(visit, pod, container).await?;
    visit.follow(&terminal);
    Ok(without_escapes(&String::from_utf8_lossy(&terminal.borrow().output)))
}

/// Types the line or the key of a form.
pub async fn write(visit: &Visit, pod: &ObjectKey, form: &Params) -> Result<()> {
    let keys = match form.get("key") {
        "" => format!("{}\r", form.get("line")),
        "c" => "\x03".to_owned(),
        "d" => "\x04".to_owned(),
        _ => return Err(Problem::invalid("key: it must be c or d")),
    };
    let mut terminal = terminal(visit, pod, visit.param("container")).await?;
    let input =
        terminal.wait_for(|it| it.input.is_some()).await.ok().and_then(|it| it.input.clone());
    input
        .and_then(|it| it.try_send(keys).ok())
        .ok_or_else(|| Problem::unavailable("the shell takes no input now"))
}

async fn terminal(
    visit: &Visit,
    pod: &ObjectKey,
    container: &str,
) -> Result<watch::Receiver<Terminal>> {
    if !is_allowed(&*visit.rights(&pod.namespace).await?, pod) {
        return Err(Problem::forbidden("your roles do not allow you to create pods/exec"));
    }
    let path = format!(
        "{}/exec?container={}&command=sh&stdin=true&stdout=true&tty=true",
        api::path(&Resource::pods(), &pod.namespace, &pod.name),
        encode(container)
    );
    let client = visit.client().clone();
    Ok(visit.viewer.cache.subscribe(path.clone(), IDLE, |it| serve(client, path, it)))
}

async fn serve(client: Client, path: String, terminal: watch::Sender<Terminal>) {
    let (input, mut lines) = mpsc::channel(MAX_WAITING_LINES);
    terminal.send_modify(|it| it.input = Some(input));
    while let Some(first) = lines.recv().await {
        let reason = match api::with_timeout(open(&client, &path)).await {
            Ok(socket) => converse(socket, first, &mut lines, &terminal).await,
            Err(problem) => problem.message,
        };
        // These lines were meant for the shell that has ended, with its directory and variables.
        while lines.try_recv().is_ok() {}
        terminal.send_modify(|it| it.print(format!("\n[{reason}]\n").as_bytes()));
    }
}

async fn open(client: &Client, path: &str) -> Result<Socket> {
    let key: [u8; 16] = ring::rand::generate(&ring::rand::SystemRandom::new())
        .map_err(|_| Problem::unavailable("no random numbers"))?
        .expose();
    let request = Request::get(path)
        .header(header::CONNECTION, "Upgrade")
        .header(header::UPGRADE, "websocket")
        .header(header::SEC_WEBSOCKET_VERSION, "13")
        .header(header::SEC_WEBSOCKET_KEY, STANDARD.encode(key))
        .header(header::SEC_WEBSOCKET_PROTOCOL, "v4.channel.k8s.io");
    let response = api::open(client, request, &Value::Null).await?;
    if response.status() != StatusCode::SWITCHING_PROTOCOLS {
        return Err(Problem::unavailable("the cluster has not opened a WebSocket"));
    }
    let upgraded =
        hyper::upgrade::on(response).await.map_err(|it| Problem::unavailable(it.to_string()))?;
    Ok(WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Client, None).await)
}

/// Returns the reason why the shell has ended.
async fn converse(
    socket: Socket,
    first: String,
    lines: &mut mpsc::Receiver<String>,
    terminal: &watch::Sender<Terminal>,
) -> String {
    let (mut sink, mut messages) = socket.split();
    let send = async {
        sink.send(Message::binary(Bytes::from_static(SIZE))).await.ok()?;
        let mut line = first;
        loop {
            sink.send(Message::binary([&[INPUT], line.as_bytes()].concat())).await.ok()?;
            line = lines.recv().await?;
        }
    };
    let receive = async {
        loop {
            let Message::Binary(data) = messages.next().await?.ok()? else { continue };
            match &data[..] {
                [OUTPUT, bytes @ ..] => terminal.send_modify(|it| it.print(bytes)),
                [STATUS, status @ ..] if !status.is_empty() => {
                    let status: Value = serde_json::from_slice(status).ok()?;
                    return Some(format!(
                        "the shell has ended: {}",
                        object::text(&status, "/message")
                    ));
                }
                _ => {}
            }
        }
    };
    let reason: Option<String> = tokio::select! { biased; it = receive => it, it = send => it };
    reason.map_or_else(
        || "the connection was lost".to_owned(),
        |it| it.trim_end_matches([':', ' ']).to_owned(),
    )
}
