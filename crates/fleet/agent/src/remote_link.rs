//! The link of an agent that connects to its hub over HTTP: a stream of lines in, batches of
//! reports out.
//!
//! Both sides send a heartbeat, so each notices within seconds that the other is gone. Reading
//! order: [`HubMessage`], [`RemoteLink`], `outbox` (reports that wait to be sent), `resume`,
//! `tunnel` (the hub's requests to the cluster).

mod outbox;
mod protocol;
mod recovery_hints;
mod resume;
#[cfg(test)]
mod tests;
mod tunnel;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{StreamExt as _, stream::BoxStream};
use kogge_client::{Client, Error, Fault};
use kogge_model::{command, locks};
use tokio::{
    sync::{Notify, mpsc, watch},
    time::timeout,
};

pub use self::protocol::{
    Dismissal, HubMessage, KNOWN_WORKS, RELAYED_BY, Receipt, desired_path, reports_path,
};
pub use self::recovery_hints::{Facts, RecoveryHints};
pub use self::resume::digest;
pub use self::tunnel::VIEWED;
use self::{outbox::Outbox, resume::KnownWorks};
use crate::{
    link::{Desired, HubLink, Report},
    task_stream::{AbortOnDrop, task_stream},
};

/// Longest interval between two messages from the hub, unless it sends another pace.
pub const HUB_HEARTBEAT: Duration = Duration::from_secs(1);

/// After this many missing heartbeats the agent drops the connection, and looks for another route.
const MISSED_HEARTBEATS: u32 = 3;

/// Longest interval between two posts of reports from an agent.
pub const AGENT_HEARTBEAT: Duration = Duration::from_secs(2);

/// Timeout of a request, on the agent and on the hub.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);

/// Wait before a failed post is repeated.
const RESEND_DELAY: Duration = Duration::from_secs(1);

/// Ends the log messages about a hub that the agent does not trust.
const KEEPS_STATE: &str = "the agent keeps the last desired state";

/// A connection to the hub over HTTP. It sends reports until it is dropped.
pub struct RemoteLink {
    inner: Arc<Inner>,
    _sending: AbortOnDrop,
}

struct Inner {
    cluster: String,
    /// The id of the hub that the cluster joined.
    hub: String,
    client: watch::Sender<Client>,
    outbox: Mutex<Outbox>,
    known: Mutex<KnownWorks>,
    wake: Notify,
    post_timed_out: Notify,
    dismissal: watch::Sender<Option<Dismissal>>,
    /// The state of the last connection. `None` until the first attempt has ended.
    contact: watch::Sender<Option<HubContact>>,
    /// The last logged reason.
    logged: Mutex<String>,
    /// The member that relays the connection.
    relay: Mutex<Option<String>>,
    recovery_hints: watch::Sender<RecoveryHints>,
    /// The hub's last receipt. Each one counts as a change.
    receipt: watch::Sender<Receipt>,
}

impl RemoteLink {
    /// `client` authenticates with the cluster's certificate. Must run inside a tokio runtime.
    pub fn new(cluster: &str, hub: &str, client: Client, recovery_hints: RecoveryHints) -> Self {
        let inner = Arc::new(Inner {
            cluster: cluster.to_owned(),
            hub: hub.to_owned(),
            client: watch::Sender::new(client),
            outbox: Mutex::default(),
            known: Mutex::default(),
            wake: Notify::new(),
            post_timed_out: Notify::new(),
            dismissal: watch::Sender::new(None),
            contact: watch::Sender::new(None),
            logged: Mutex::default(),
            relay: Mutex::default(),
            recovery_hints: watch::Sender::new(recovery_hints),
            receipt: watch::Sender::default(),
        });
        let sending = AbortOnDrop(tokio::spawn(inner.clone().send_for_ever()));
        Self { inner, _sending: sending }
    }

    /// Replaces the client, for example after its certificate was renewed.
    pub fn use_client(&self, client: Client) {
        self.inner.client.send_replace(client);
    }

    /// The data that the agent must store for the hub.
    pub fn recovery_hints(&self) -> watch::Receiver<RecoveryHints> {
        self.inner.recovery_hints.subscribe()
    }

    /// The state of the connection. `None` until the first attempt has ended.
    pub fn contact(&self) -> watch::Receiver<Option<HubContact>> {
        self.inner.contact.subscribe()
    }

    /// Sets the member that relays the connection, which the posts to the hub name.
    pub fn set_relay(&self, member: Option<String>) {
        *locks::lock(&self.inner.relay) = member;
        self.inner.wake.notify_one();
    }

    /// Returns when a receipt of the hub has a term for which `is_successor` holds.
    pub async fn replaced(&self, is_successor: impl Fn(i64) -> bool) {
        self.received(|it| it.term.is_some_and(&is_successor)).await;
    }

    /// Returns when the hub's last receipt meets a condition.
    pub async fn received(&self, condition: impl FnMut(&Receipt) -> bool) {
        // The sender lives as long as `self`.
        let _ = self.inner.receipt.subscribe().wait_for(condition).await;
    }

    /// Returns when the hub dismisses this agent.
    pub async fn dismissed(&self) -> Dismissal {
        let mut dismissal = self.inner.dismissal.subscribe();
        let received = dismissal.wait_for(Option::is_some).await.ok().and_then(|it| it.clone());
        match received {
            Some(dismissal) => dismissal,
            // The sender lives as long as `self`.
            None => std::future::pending().await,
        }
    }
}

impl HubLink for RemoteLink {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let inner = self.inner.clone();
        task_stream(move |send| async move {
            match inner.receive(&send).await {
                Ok(Ended::Closed) => {
                    inner.set_contact(HubContact::Unreachable, "the hub closed the connection");
                }
                Ok(Ended::Silent) => {
                    inner.set_contact(HubContact::Silent, "the hub sends no heartbeat");
                }
                Ok(Ended::OtherHub(hub)) => {
                    inner.set_contact(HubContact::OtherHub, &inner.describe_other_hub(&hub));
                }
                Err(error) => inner.set_error(&error),
            }
        })
    }

    fn report(&self, report: Report) {
        let is_metrics = matches!(report, Report::Metrics(_));
        if is_metrics && !self.inner.receipt.borrow().metrics {
            return;
        }
        self.inner.outbox().put(report);
        self.inner.wake.notify_one();
    }
}

impl Inner {
    /// Reads one stream until it ends or the heartbeat stops.
    async fn receive(&self, send: &mpsc::Sender<Desired>) -> Result<Ended, Error> {
        let client = self.client.borrow().clone();
        let mut known = locks::lock(&self.known).works();
        let (hints, works) = (self.recovery_hints.borrow().query(), digest(known.iter()));
        let path = format!("{}?{KNOWN_WORKS}{works}&{hints}", desired_path(&self.cluster));
        let Ok(lines) = timeout(REQUEST_TIMEOUT, client.lines(&path)).await else {
            return Ok(Ended::Silent);
        };
        let (mut lines, mut pace) = (std::pin::pin!(lines?), HUB_HEARTBEAT);
        loop {
            let line = tokio::select! {
                biased;
                line = lines.next() => line,
                () = self.silence(pace) => return Ok(Ended::Silent),
            };
            let Some(line) = line else { return Ok(Ended::Closed) };
            match serde_json::from_str(&line?) {
                Ok(HubMessage::Heartbeat) => {}
                Ok(HubMessage::Pace { seconds }) => pace = HUB_HEARTBEAT * seconds.max(1).into(),
                Ok(HubMessage::Unchanged) => {
                    for work in known.drain(..) {
                        self.pass_on(Desired::Put(work), send).await;
                    }
                }
                Ok(HubMessage::Remember(facts)) => {
                    self.recovery_hints.send_modify(|it| it.facts = Some(facts));
                }
                Ok(HubMessage::Position(position)) => {
                    self.recovery_hints.send_modify(|it| it.position = Some(position));
                }
                Ok(HubMessage::Paused { why }) => {
                    self.set_contact(HubContact::Connected, "");
                    self.log_pause(&why);
                    self.resend_all();
                }
                Ok(HubMessage::Desired(Desired::Begin { hub })) if hub != self.hub => {
                    return Ok(Ended::OtherHub(hub));
                }
                Ok(HubMessage::Desired(desired)) => {
                    if matches!(desired, Desired::Begin { .. }) {
                        self.set_contact(HubContact::Connected, "");
                        self.resend_all();
                    }
                    if desired == Desired::Complete {
                        known = Vec::new();
                    }
                    self.pass_on(desired, send).await;
                }
                Ok(HubMessage::Dismissed { hub, dismissal }) if hub == self.hub => {
                    self.dismissal.send_replace(Some(dismissal));
                }
                Ok(HubMessage::Dismissed { hub, .. }) => return Ok(Ended::OtherHub(hub)),
                // A newer hub may send messages that this agent does not support.
                Err(error) => tracing::debug!(%error, "could not parse a message from the hub"),
            }
        }
    }

    /// Returns when a stream without messages counts as dead. With a slow pace the hub would report
    /// the agent as silent first, so one late heartbeat suffices if a post gets no answer either.
    async fn silence(&self, pace: Duration) {
        let late = async {
            tokio::time::sleep(pace + HUB_HEARTBEAT / 2).await;
            self.post_timed_out.notified().await;
        };
        let _ = timeout(pace * MISSED_HEARTBEATS, late).await;
    }

    async fn pass_on(&self, desired: Desired, send: &mpsc::Sender<Desired>) {
        locks::lock(&self.known).record(&desired);
        // The task of a stream ends with its reader.
        let _ = send.send(desired).await;
    }

    /// Sends all reports again, because the hub may have restarted without them.
    fn resend_all(&self) {
        self.outbox().resend_all();
        self.wake.notify_one();
    }

    fn describe_other_hub(&self, hub: &str) -> String {
        let own = &self.hub;
        format!(
            "the hub lost its state or is another hub (id {hub} instead of {own}); {KEEPS_STATE}"
        )
    }

    fn set_error(&self, error: &Error) {
        let chain = error.chain();
        match error.fault {
            Fault::Untrusted(_) => self.set_contact(
                HubContact::OtherHub,
                &format!(
                    "{chain}; if the hub lost its disk, restore its identity with: kogge hub \
                     --identity FILE; {KEEPS_STATE}"
                ),
            ),
            // A hub with the same keys but another store. Its own message explains it.
            Fault::Forbidden(_) => {
                self.set_contact(HubContact::OtherHub, &format!("{chain}; {KEEPS_STATE}"));
            }
            Fault::Unauthorized(_) => self.set_contact(
                HubContact::OtherHub,
                &format!(
                    "the hub no longer accepts the agent's certificate; to admit the agent again, \
                     run on the hub: {run}; {KEEPS_STATE}",
                    run = command!("kogge token create {}", self.cluster)
                ),
            ),
            _ => self.set_contact(HubContact::Unreachable, &chain),
        }
    }

    /// Logs each reason once.
    fn log_pause(&self, why: &str) {
        if self.is_new_reason(why) {
            let cluster = self.cluster.as_str();
            tracing::warn!(
                cluster,
                reason = why,
                why,
                "the hub has paused until its state is confirmed"
            );
        }
    }

    fn is_new_reason(&self, why: &str) -> bool {
        let mut logged = locks::lock(&self.logged);
        let is_new = *logged != why;
        why.clone_into(&mut logged);
        is_new
    }

    /// Logs changes of the state, not each attempt. If another hub answers, a new reason is logged
    /// too.
    fn set_contact(&self, contact: HubContact, why: &str) {
        let before = self.contact.send_replace(Some(contact));
        let is_as_before = before == Some(contact);
        if is_as_before && (contact != HubContact::OtherHub || !self.is_new_reason(why)) {
            return;
        }
        why.clone_into(&mut locks::lock(&self.logged));
        let cluster = self.cluster.as_str();
        if contact == HubContact::Connected {
            tracing::info!(cluster, "connected to the hub");
        } else {
            tracing::warn!(cluster, error = why, "no connection to the hub, retrying");
        }
    }

    async fn send_for_ever(self: Arc<Self>) {
        loop {
            let _ = timeout(AGENT_HEARTBEAT, self.wake.notified()).await;
            while let Err(why) = self.send_batch().await {
                tracing::debug!(cluster = self.cluster, error = why, "could not send reports");
                tokio::time::sleep(RESEND_DELAY).await;
            }
        }
    }

    /// Sends all waiting reports, in as many posts as necessary. Without reports it sends an empty
    /// one as a heartbeat.
    async fn send_batch(&self) -> Result<(), String> {
        loop {
            let (batch, body) = self.outbox().post().map_err(|it| it.to_string())?;
            let client = self.client.borrow().clone();
            let path = self.reports_path();
            let sent = timeout(REQUEST_TIMEOUT, client.post_bytes(&path, body)).await;
            let failed = match sent {
                Ok(Ok(receipt)) => {
                    self.receipt.send_replace(serde_json::from_str(&receipt).unwrap_or_default());
                    None
                }
                Ok(Err(error)) => Some(error.chain()),
                Err(_) => {
                    self.post_timed_out.notify_waiters();
                    Some("the hub did not answer in time".to_owned())
                }
            };
            let mut outbox = self.outbox();
            if let Some(why) = failed {
                outbox.put_back(batch);
                return Err(why);
            }
            if outbox.is_empty() {
                return Ok(());
            }
        }
    }

    fn reports_path(&self) -> String {
        let path = reports_path(&self.cluster);
        let relay = locks::lock(&self.relay);
        match relay.as_deref() {
            Some(member) => format!("{path}?{RELAYED_BY}={member}"),
            None => path,
        }
    }

    fn outbox(&self) -> std::sync::MutexGuard<'_, Outbox> {
        locks::lock(&self.outbox)
    }
}

/// The state of the connection to the hub.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HubContact {
    Connected,
    Unreachable,
    /// The connection is open, but the hub sends nothing.
    Silent,
    /// A hub with another certificate authority or another store answers, or the hub refuses the
    /// agent's certificate.
    OtherHub,
}

/// The end of a stream without an error.
enum Ended {
    Closed,
    Silent,
    /// A hub with this id answered.
    OtherHub(String),
}
