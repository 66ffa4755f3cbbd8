//! One connection to one member of etcd. After a failure the next call uses the next member.

use std::time::Duration;

use bytes::Bytes;
use kogge_model::{chain, duration::format_go};
use kogge_rpc::Channel;
use prost::Message;
use tokio::sync::{Mutex, watch};
use tonic::{Code, Status};

use crate::{
    config::{Config, Server},
    pace::{Call, LONGEST, Pace},
    wire,
};

/// The time limit of a call that may transfer many megabytes.
const LARGE_CALL: Duration = Duration::from_secs(30);

pub(crate) struct Members {
    pub config: Config,
    /// The number of failures so far, which selects the member.
    turn: watch::Sender<usize>,
    /// The connection, with its turn.
    open: Mutex<Option<(usize, Channel)>>,
    pace: Pace,
}

#[derive(Debug)]
pub(crate) struct Failure {
    pub code: Code,
    pub reason: String,
}

impl Failure {
    /// Whether etcd has answered, and another member would answer the same.
    pub fn is_refusal(&self) -> bool {
        use Code::{
            InvalidArgument, OutOfRange, PermissionDenied, ResourceExhausted, Unauthenticated,
        };
        matches!(
            self.code,
            InvalidArgument | OutOfRange | PermissionDenied | ResourceExhausted | Unauthenticated
        )
    }

    /// Whether the rights, the certificates or their files are wrong. TLS reports its errors as text.
    pub fn needs_other_settings(&self) -> bool {
        let reason = self.reason.to_lowercase();
        self.is_refusal() || ["certificate", "--etcd-"].iter().any(|it| reason.contains(it))
    }
}

impl From<Failure> for String {
    fn from(failure: Failure) -> Self {
        failure.reason
    }
}

impl Members {
    pub fn new(config: Config) -> Self {
        Self { config, turn: watch::Sender::new(0), open: Mutex::default(), pace: Pace::default() }
    }

    pub async fn call<A: Message + Default>(
        &self,
        method: &'static str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        let (turn, channel) = self.channel().await?;
        let request = request.encode_to_vec();
        let call = async move { channel.call(method, request, LONGEST).await };
        let kind = if method == wire::TXN { Call::Write } else { Call::Read };
        let answer = self.pace.run(kind, call).await;
        self.decode(turn, answer.unwrap_or_else(|| Err(Status::deadline_exceeded(""))))
    }

    /// Waits for as long as small calls to the same member succeed.
    pub async fn call_large<A: Message + Default>(
        &self,
        method: &str,
        request: &impl Message,
    ) -> Result<A, Failure> {
        let (turn, channel) = self.channel().await?;
        let answer = tokio::select! {
            biased;
            answer = channel.call(method, request.encode_to_vec(), LARGE_CALL) => answer,
            () = self.replaced(turn) => Err(Status::unavailable("it does not answer")),
        };
        self.decode(turn, answer)
    }

    fn decode<A: Message + Default>(
        &self,
        turn: usize,
        answer: Result<Bytes, Status>,
    ) -> Result<A, Failure> {
        let answer = answer
            .and_then(|it| A::decode(it).map_err(|error| Status::internal(error.to_string())));
        answer.map_err(|status| self.failed(turn, &status))
    }

    /// Returns the connection with its turn. Opens it if necessary.
    pub async fn channel(&self) -> Result<(usize, Channel), Failure> {
        let mut open = self.open.lock().await;
        let turn = *self.turn.borrow();
        if let Some(open) = open.as_ref().filter(|(opened, _)| *opened == turn) {
            return Ok(open.clone());
        }
        let server = self.server(turn).clone();
        let config = self.config.clone();
        let connect = async move {
            let stream = config.dial(&server).await?;
            Channel::open(stream, server.origin, usize::MAX).await.map_err(|it| chain(&it))
        };
        let late =
            || Err(format!("no connection within {}", format_go(self.pace.limit(Call::Connect))));
        let channel = self.pace.run(Call::Connect, connect).await.unwrap_or_else(late);
        let channel = channel.map_err(|reason| self.failed(turn, &Status::unavailable(reason)))?;
        Ok(open.insert((turn, channel)).clone())
    }

    /// Returns when calls no longer use the connection of this turn.
    pub async fn replaced(&self, turn: usize) {
        // The sender lives as long as `self`.
        let _ = self.turn.subscribe().wait_for(|it| *it != turn).await;
    }

    pub fn failed(&self, turn: usize, status: &Status) -> Failure {
        let reason = format!("{}: {}", self.server(turn).address.dial, describe(status));
        let failure = Failure { code: status.code(), reason };
        if !failure.is_refusal() {
            self.turn.send_if_modified(|current| {
                let is_current = *current == turn;
                *current += usize::from(is_current);
                is_current
            });
        }
        failure
    }

    fn server(&self, turn: usize) -> &Server {
        &self.config.servers[turn % self.config.servers.len()]
    }
}

fn describe(status: &Status) -> String {
    let message = status.message();
    match (status.code(), std::error::Error::source(status)) {
        (Code::DeadlineExceeded, _) => "it did not answer in time, or has no quorum".to_owned(),
        (Code::PermissionDenied, _) => {
            format!("{message}; for the role that the hub needs, see docs/operations/replicas.md")
        }
        _ if message.contains("database space exceeded") => "its database is full; compact and \
            defragment it, or raise its --quota-backend-bytes, and then run: etcdctl alarm disarm"
            .to_owned(),
        (_, Some(cause)) => format!("the connection has ended ({})", chain(cause)),
        _ => message.to_owned(),
    }
}
