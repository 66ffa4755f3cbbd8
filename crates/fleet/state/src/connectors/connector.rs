//! The connector to one cluster's API.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_agent::link::Unready;
use kogge_api::reason;
use kogge_client::{Dial, Proxy, Stream};
use kogge_gossip::Name;
use kogge_model::locks;
use kogge_net::{AbortableStream, Destination, RelayResponse, connect, find_relay};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, timeout},
};

use super::{RelayCandidates, witnesses::Witnesses};
use crate::reports::Reports;

/// If a direct connection takes longer, the hub looks for a relay.
const SLOW_CONNECT: Duration = Duration::from_millis(1_500);

/// As in kube's own client.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);

/// The time between two checks of the route.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two direct attempts while a relay is in use.
const DIRECT_RETRY: Duration = Duration::from_secs(5);

/// A relay is checked only if the agent still cannot reach the cluster after this time.
const RELAY_TRIAL: Duration = Duration::from_secs(10);

pub struct ClusterConnector {
    cluster: String,
    /// `host:port`
    address: String,
    /// The HTTP proxy of direct connections.
    proxy: Option<Proxy>,
    candidates: watch::Receiver<RelayCandidates>,
    relay: watch::Sender<Option<Name>>,
    /// Ends all streams when it changes, so that their users connect again by the new route.
    reset: watch::Sender<()>,
    /// Signals that a direct connection was slow or failed.
    slow: Notify,
    witnesses: Mutex<Witnesses>,
}

impl ClusterConnector {
    pub(super) fn new(
        cluster: &str,
        address: String,
        proxy: Option<Proxy>,
        candidates: watch::Receiver<RelayCandidates>,
    ) -> Self {
        Self {
            cluster: cluster.to_owned(),
            address,
            proxy,
            candidates,
            relay: watch::Sender::new(None),
            reset: watch::Sender::new(()),
            slow: Notify::new(),
            witnesses: Mutex::default(),
        }
    }

    /// The relay in use. `None` if the hub connects directly.
    pub fn relay(&self) -> Option<Name> {
        self.relay.borrow().clone()
    }

    /// The members that cannot reach the cluster either.
    pub fn unreachable_from(&self) -> BTreeSet<Name> {
        locks::lock(&self.witnesses).unreachable_from(Instant::now())
    }

    /// Returns a function that opens streams, for a client.
    pub fn dial(self: Arc<Self>) -> Dial {
        Arc::new(move || {
            let connector = self.clone();
            Box::pin(async move { Ok(Box::new(connector.open().await?) as Box<dyn Stream>) })
        })
    }

    /// Opens a stream by the present route. The caller sets the time limit.
    pub async fn open(&self) -> io::Result<AbortableStream> {
        let reset = self.reset.subscribe();
        let Some(relay) = self.relay() else {
            let mut connecting = std::pin::pin!(self.connect_directly(CONNECT_TIMEOUT));
            let opened = if let Ok(opened) = timeout(SLOW_CONNECT, &mut connecting).await {
                opened
            } else {
                self.slow.notify_one();
                connecting.await
            };
            let stream = opened.inspect_err(|_| self.slow.notify_one())?;
            locks::lock(&self.witnesses).record_answer();
            return Ok(AbortableStream::new(Box::pin(stream), reset));
        };
        match self.connect_through(&relay).await {
            Some(RelayResponse::Connected(stream)) => Ok(AbortableStream::new(stream, reset)),
            _ => Err(io::Error::other(format!("relay {relay} could not connect to the cluster"))),
        }
    }

    async fn connect_directly(&self, limit: Duration) -> io::Result<Box<dyn Stream>> {
        match &self.proxy {
            Some(proxy) => proxy.connect(&self.address, limit).await,
            None => Ok(Box::new(connect(&self.address, limit).await?)),
        }
    }

    async fn connect_through(&self, member: &Name) -> Option<RelayResponse> {
        let gossip = self.candidates.borrow().gossip.clone()?;
        gossip.connect_through(member, self.destination()).await
    }

    fn destination(&self) -> Destination {
        Destination::Cluster(self.address.clone())
    }

    /// Whether the cluster accepts direct connections.
    async fn accepts(&self) -> bool {
        self.connect_directly(SLOW_CONNECT).await.is_ok()
    }

    /// Changes the route of all streams together, since a cluster's watches would wait on a broken
    /// one for minutes.
    fn set_relay(&self, relay: Option<Name>) {
        let cluster = self.cluster.as_str();
        if let Some(member) = &relay {
            tracing::warn!(target: "kogge_hub::connectors::connector", cluster, %member, "the cluster is reached through a relay");
        } else {
            tracing::info!(target: "kogge_hub::connectors::connector", cluster, "the cluster is dialled directly again");
        }
        self.relay.send_replace(relay);
        self.reset.send_replace(());
    }

    /// Gives up a relay through which the cluster does not answer. Either the address leads to
    /// another server from there, or the relay cannot reach the cluster any more.
    async fn drop_relay(&self) {
        if let Some(member) = self.relay() {
            let response = self.connect_through(&member).await;
            let mut witnesses = locks::lock(&self.witnesses);
            let now = Instant::now();
            match response {
                Some(RelayResponse::Connected(_)) => witnesses.record_wrong_server(member, now),
                Some(RelayResponse::Unreachable) => witnesses.record_unreachable(member, now),
                Some(RelayResponse::Refused) | None => {}
            }
        }
        self.set_relay(None);
    }

    /// Asks the members to relay if the cluster accepts no direct connection. Members that have
    /// reached it before are asked first.
    async fn find_relay(&self, round: usize) {
        if self.accepts().await {
            return;
        }
        let candidates = self.candidates.borrow().clone();
        let RelayCandidates { gossip: Some(gossip), names, .. } = candidates else { return };
        let order =
            locks::lock(&self.witnesses).order(&names, self.start() + round, Instant::now());
        let search = find_relay(&gossip, order, &self.destination()).await;
        {
            let mut witnesses = locks::lock(&self.witnesses);
            let now = Instant::now();
            for member in search.unreachable {
                witnesses.record_unreachable(member, now);
            }
            witnesses.record_refused(&search.refused);
        }
        // An API server that was starting may accept direct connections by now.
        if let Some((member, _)) = search.relay
            && !self.accepts().await
        {
            locks::lock(&self.witnesses).record_reached(member.clone());
            self.set_relay(Some(member));
        }
    }

    /// Checks whether one more member reaches a healthy cluster, so that it can be a witness later.
    async fn find_witness(&self) {
        let names = self.candidates.borrow().names.clone();
        let next = locks::lock(&self.witnesses).next(&names, self.start(), Instant::now());
        let Some(member) = next else { return };
        locks::lock(&self.witnesses).record_try(member.clone(), Instant::now());
        if let Some(RelayResponse::Connected(_)) = self.connect_through(&member).await {
            locks::lock(&self.witnesses).record_reached(member);
        }
    }

    /// The index of the first member to ask. It differs between clusters, to spread the load.
    fn start(&self) -> usize {
        let mut hasher = DefaultHasher::new();
        self.cluster.hash(&mut hasher);
        usize::try_from(hasher.finish() >> 40).unwrap_or(0)
    }
}

/// Maintains the best route to a cluster. Never returns. `reports` contain whether the cluster's
/// agent can reach it, and are notified when the route changes.
pub async fn maintain(connector: Arc<ClusterConnector>, reports: Reports) {
    let is_unreachable = || {
        let ready = reports.ready(&connector.cluster);
        matches!(ready, Some(Err(Unready { reason, .. })) if reason == reason::CLUSTER_NOT_REACHABLE)
    };
    let is_healthy = || matches!(reports.ready(&connector.cluster), Some(Ok(())));
    // The time of the last change of route, the time of the last direct attempt since, and the
    // number of direct attempts that succeeded in a row.
    let mut since = Instant::now();
    let mut tried = Instant::now();
    let mut successes = 0;
    for round in 0.. {
        let was_slow = timeout(CHECK_INTERVAL, connector.slow.notified()).await.is_ok();
        let before = connector.relay();
        if before.is_none() {
            if was_slow || is_unreachable() {
                connector.find_relay(round).await;
                // Each failed connection to a lost cluster signals `slow` again.
                sleep(CHECK_INTERVAL).await;
            } else if is_healthy() {
                connector.find_witness().await;
            }
        } else if is_unreachable() && since.elapsed() > RELAY_TRIAL {
            connector.drop_relay().await;
        } else if tried.elapsed() > DIRECT_RETRY {
            successes = if connector.accepts().await { successes + 1 } else { 0 };
            tried = Instant::now();
            if successes == 2 {
                connector.set_relay(None);
            }
        }
        if connector.relay() != before {
            since = Instant::now();
            tried = Instant::now();
            successes = 0;
            reports.notify(&connector.cluster);
        }
    }
}
