//! Tries the API server of a cluster whose agent dials the hub, while that agent is silent.
//!
//! The hub connects directly and through members, as it does to a cluster that it dials. It speaks
//! TLS inside each stream and sends no credentials. Only a certificate of the cluster's own
//! authority counts, so another cluster at the same private address is no answer.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::join_all;
use http::Request;
use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    fleet::{AgentSummary, ApiServerAddress},
    reason,
};
use kogge_client::{Credentials, Dial, Stream};
use kogge_gossip::Name;
use kogge_model::{backoff::Backoff, locks, names::is_hub};
use kogge_net::{Destination, RelayResponse, connect_elsewhere};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use super::{
    RelayCandidates,
    api_state::{ApiObservations, ApiState, Attempt},
};
use crate::reports::Reports;

/// The time without contact after which the probes begin. An agent reports every 2 s.
const SILENCE: SignedDuration = SignedDuration::from_secs(3);

/// The time for one connection, its handshake and one response.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The pause between two rounds once their result is known.
const OUTAGE_INTERVAL: Duration = Duration::from_secs(4);

/// The time between two rounds for a healthy cluster. It starts short, and doubles while no member
/// gets an answer.
const FIRST_SURVEY: Duration = Duration::from_secs(5);
const SURVEY_INTERVAL: Duration = Duration::from_mins(5);

pub(super) struct ApiProbe {
    pub cluster: String,
    pub summary: AgentSummary,
    pub candidates: watch::Receiver<RelayCandidates>,
    pub observations: Mutex<ApiObservations>,
}

impl ApiProbe {
    pub fn state(&self) -> ApiState {
        locks::lock(&self.observations).state(Instant::now())
    }

    /// Never returns.
    pub async fn run(self: Arc<Self>, reports: Reports, now: fn() -> Timestamp) {
        let started = now();
        let mut survey_at = Instant::now();
        let mut pauses = Backoff::new(FIRST_SURVEY, SURVEY_INTERVAL);
        for round in 0.. {
            sleep(CHECK_INTERVAL).await;
            let contact = reports.last_contact(&self.cluster).unwrap_or(started);
            let is_cut_off = reports.ready(&self.cluster).is_some_and(|it| {
                it.is_err_and(|unready| unready.reason == reason::CLUSTER_NOT_REACHABLE)
            });
            if is_cut_off || now().duration_since(contact) > SILENCE {
                let attempts = self.try_all(round).await;
                locks::lock(&self.observations).record_outage(attempts, Instant::now());
                if self.state() != ApiState::Pending {
                    sleep(OUTAGE_INTERVAL).await;
                }
                continue;
            }
            locks::lock(&self.observations).end_outage();
            if survey_at <= Instant::now() {
                let attempts = self.try_all(round).await;
                let is_reached = attempts.iter().any(|(_, attempt)| *attempt == Attempt::Answered);
                locks::lock(&self.observations).record_survey(attempts);
                survey_at =
                    Instant::now() + if is_reached { SURVEY_INTERVAL } else { pauses.next_wait() };
                if is_reached {
                    pauses.reset();
                }
            }
        }
    }

    /// Tries all addresses from the hub and from some members. Returns the best attempt of each.
    async fn try_all(&self, round: usize) -> Vec<(Name, Attempt)> {
        let RelayCandidates { names, hub, .. } = self.candidates.borrow().clone();
        let Some(hub) = hub else { return Vec::new() };
        // The cluster's own agent always reaches it, and is gone when its answer is needed.
        let others: Vec<Name> =
            names.iter().filter(|it| it.as_str() != self.cluster).cloned().collect();
        let members = locks::lock(&self.observations).select(&others, round, Instant::now());
        let try_from = async |member: Name| {
            let attempts = self.summary.api_servers.iter().map(|it| self.attempt(&member, it));
            let best = join_all(attempts).await.into_iter().flatten().max();
            best.map(|it| (member, it))
        };
        join_all([hub].into_iter().chain(members).map(try_from))
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// `None` if the member did not try.
    async fn attempt(&self, member: &Name, server: &ApiServerAddress) -> Option<Attempt> {
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        let opened = timeout(ATTEMPT_TIMEOUT, self.open(member, &server.address)).await.ok()??;
        let stream = match opened {
            RelayResponse::Connected(stream) => stream,
            RelayResponse::Refused => return Some(Attempt::Refused),
            RelayResponse::Unreachable => return Some(Attempt::Failed),
        };
        let authority = &self.summary.certificate_authority;
        let answered = answers(Box::new(stream), &server.server_name, authority);
        let is_answered = tokio::time::timeout_at(deadline, answered).await.unwrap_or(false);
        Some(if is_answered { Attempt::Answered } else { Attempt::Failed })
    }

    async fn open(&self, member: &Name, address: &str) -> Option<RelayResponse> {
        if is_hub(member.as_str()) {
            return Some(match connect_elsewhere(address).await {
                Ok(stream) => RelayResponse::Connected(Box::pin(stream)),
                Err(it) if it.kind() == io::ErrorKind::ConnectionRefused => RelayResponse::Refused,
                Err(_) => RelayResponse::Unreachable,
            });
        }
        let gossip = self.candidates.borrow().gossip.clone()?;
        gossip.connect_through(member, Destination::Cluster(address.to_owned())).await
    }
}

/// Whether the server behind a stream has a certificate of `authority` for `name`, and responds.
/// Any status counts: a server that refuses anonymous requests, or is not ready, is not dead.
async fn answers(stream: Box<dyn Stream>, name: &str, authority: &str) -> bool {
    let stream = Mutex::new(Some(stream));
    let dial: Dial = Arc::new(move || {
        let stream = locks::lock(&stream).take();
        Box::pin(std::future::ready(stream.ok_or_else(|| io::ErrorKind::NotConnected.into())))
    });
    let host = if name.contains(':') { format!("[{name}]") } else { name.to_owned() };
    let credentials = Credentials {
        server: format!("https://{host}"),
        ca: Some(authority.into()),
        ..Credentials::default()
    };
    let client = kogge_client::from_token(&credentials, Some(dial)).await;
    let (Ok(client), Ok(request)) = (client, Request::get("/livez").body(bytes::Bytes::new()))
    else {
        return false;
    };
    client.forward(request).await.is_ok()
}
