//! The link of an agent that connects to its hub over HTTP: a stream of lines in, batches of
//! reports out.
//!
//! Both sides send a heartbeat, so each notices within seconds that the other is gone. Reading
//! order: [`HubMessage`], [`RemoteLink`], `outbox` (reports that wait to be sent), `resume`,
//! `tunnel` (the hub's requests to the cluster).

mod contact;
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
use kogge_client::{Client, Error};
use kogge_model::locks;
use tokio::{
    sync::{Notify, mpsc, watch},
    time::{Instant, timeout},
};

pub use self::contact::HubContact;
pub use self::protocol::{Dismissal, HubMessage, RELAYED_BY, Receipt, desired_path, reports_path};
pub use self::recovery_hints::{Facts, RecoveryHints};
pub use self::resume::{digest, holds_namespaces, known_works};
pub use self::tunnel::VIEWED;
use self::{
    contact::Contact,
    outbox::Outbox,
    resume::{HOLDS_NAMESPACES, KNOWN_WORKS},
};
use crate::{
    desired_set::DesiredSet,
    link::{Desired, HubLink, Report, bounds::Bounded},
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
    known: Mutex<DesiredSet>,
    wake: Notify,
    post_timed_out: Notify,
    dismissal: watch::Sender<Option<Dismissal>>,
    contact: Contact,
    /// The last message of a hub that sends the desired state, or else the link's start.
    last_message: Mutex<Instant>,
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
            contact: Contact::new(cluster, hub),
            last_message: Mutex::new(Instant::now()),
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

    /// The time without a desired state or its heartbeats. A hub in recovery sends neither.
    pub fn silent_for(&self) -> Duration {
        locks::lock(&self.inner.last_message).elapsed()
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
                    inner.contact.set(HubContact::Unreachable, "the hub closed the connection");
                }
                Ok(Ended::Silent) => {
                    inner.contact.set(HubContact::Silent, "the hub sends no heartbeat");
                }
                Ok(Ended::OtherHub(hub)) => {
                    inner
                        .contact
                        .set(HubContact::OtherHub, &inner.contact.describe_other_hub(&hub));
                }
                Err(error) => inner.contact.set_error(&error),
            }
        })
    }

    fn report(&self, report: Report) {
        let is_metrics = matches!(report, Report::Metrics(_));
        if is_metrics && !self.inner.receipt.borrow().metrics {
            return;
        }
        let report = Bounded::from(report);
        self.inner.outbox().put(report);
        self.inner.wake.notify_one();
    }
}

impl Inner {
    /// Reads one stream until it ends or the heartbeat stops.
    async fn receive(&self, send: &mpsc::Sender<Desired>) -> Result<Ended, Error> {
        let client = self.client.borrow().clone();
        let mut known = locks::lock(&self.known).works();
        let hints = self.recovery_hints.borrow().query();
        let works = digest(known.iter());
        let query = format!("{KNOWN_WORKS}{works}&{HOLDS_NAMESPACES}&{hints}");
        let path = format!("{}?{query}", desired_path(&self.cluster));
        let Ok(lines) = timeout(REQUEST_TIMEOUT, client.lines(&path)).await else {
            return Ok(Ended::Silent);
        };
        let mut lines = std::pin::pin!(lines?);
        let mut has_begun = false;
        let mut pace = HUB_HEARTBEAT;
        loop {
            if has_begun {
                *locks::lock(&self.last_message) = Instant::now();
            }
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
                    self.contact.set(HubContact::Connected, "");
                    self.contact.log_pause(&why);
                    self.resend_all();
                }
                Ok(HubMessage::Desired(Desired::Begin { hub } | Desired::ReadOnly { hub, .. }))
                    if hub != self.hub =>
                {
                    return Ok(Ended::OtherHub(hub));
                }
                Ok(HubMessage::Desired(desired)) => {
                    if matches!(desired, Desired::Begin { .. } | Desired::ReadOnly { .. }) {
                        has_begun = true;
                        self.contact.set(HubContact::Connected, "");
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
        locks::lock(&self.known).apply(&desired);
        // The task of a stream ends with its reader.
        let _ = send.send(desired).await;
    }

    /// Sends all reports again, because the hub may have restarted without them.
    fn resend_all(&self) {
        self.outbox().resend_all();
        self.wake.notify_one();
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

/// The end of a stream without an error.
enum Ended {
    Closed,
    Silent,
    /// A hub with this id answered.
    OtherHub(String),
}
