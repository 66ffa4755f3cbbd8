//! Opens an agent's streams to the hub, directly or through a relay.
//!
//! Both routes are tried, and the first that opens is used. The agent and the hub speak TLS inside
//! the stream, so a relay cannot read it.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::{
    FutureExt as _, TryFutureExt as _,
    future::{BoxFuture, select_ok},
};
use kogge_gossip::{MemberView, Name, State, View};
use kogge_model::{locks, names::is_hub};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};

use crate::{
    Destination, Gossip, abortable_stream::AbortableStream, find_relay::find_relay,
    relay::RelayedStream, tcp,
};

/// The current route is tried alone for this long, then the others as well.
const HEAD_START: Duration = Duration::from_millis(400);

/// A route that delivered nothing is the last choice for this long. So a direct route that was cut
/// is used again after at most this time.
const DISTRUST: Duration = Duration::from_secs(20);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The time between attempts at the direct route while a relay is in use.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// The relay on the route to the hub. `None` is the direct route.
pub type HubRoute = Option<Name>;

/// Yields the gossip that finds relays, once it has started.
pub type GossipReceiver = watch::Receiver<Option<Arc<Gossip>>>;

/// Opens a connection to the hub through an HTTP proxy, within a time limit.
pub type Tunnel =
    Box<dyn Fn(Duration) -> BoxFuture<'static, io::Result<RelayedStream>> + Send + Sync>;

/// The hub's API, or that of one of its replicas.
pub struct HubAddress {
    /// `host:port`
    pub address: String,
    pub tunnel: Option<Tunnel>,
}

pub struct HubConnector {
    /// At least one.
    addresses: Vec<HubAddress>,
    /// The index of the address of the direct route.
    current: AtomicUsize,
    gossip: GossipReceiver,
    route: watch::Sender<HubRoute>,
    /// Routes that delivered nothing. Each is the last choice until its time.
    distrusted: Mutex<BTreeMap<HubRoute, Instant>>,
    /// A change aborts all streams, so that their users connect again by the best route.
    abort: watch::Sender<()>,
}

impl HubConnector {
    pub fn new(first: HubAddress, others: Vec<HubAddress>, gossip: GossipReceiver) -> Self {
        Self {
            addresses: std::iter::once(first).chain(others).collect(),
            current: AtomicUsize::new(0),
            gossip,
            route: watch::Sender::new(None),
            distrusted: Mutex::default(),
            abort: watch::Sender::new(()),
        }
    }

    pub fn hub(&self) -> &str {
        &self.addresses[self.current.load(Ordering::Relaxed)].address
    }

    /// Aborts all streams and dials the next address from now on, if there are several.
    pub fn use_next_address(&self) {
        if self.addresses.len() > 1 {
            self.pass_over(self.current.load(Ordering::Relaxed));
            self.abort.send_replace(());
        }
    }

    /// Selects the address after this one, unless another caller has done so.
    fn pass_over(&self, index: usize) {
        let next = (index + 1) % self.addresses.len();
        let _ = self.current.compare_exchange(index, next, Ordering::Relaxed, Ordering::Relaxed);
    }

    /// Returns the current route and its changes.
    pub fn route(&self) -> watch::Receiver<HubRoute> {
        self.route.subscribe()
    }

    /// Opens a stream by the first route that connects. The current route has a head start, unless
    /// it is distrusted.
    pub async fn open(&self) -> io::Result<AbortableStream> {
        let aborted = self.abort.subscribe();
        let (route, stream) = self.connect().await?;
        self.set_route(route);
        Ok(AbortableStream::new(stream, aborted))
    }

    /// Aborts all streams because the current route delivers nothing. New streams prefer another
    /// route.
    pub fn distrust_route(&self) {
        let route = self.route.borrow().clone();
        let mut distrusted = self.distrusted();
        let now = Instant::now();
        distrusted.retain(|_, until| now < *until);
        distrusted.insert(route, now + DISTRUST);
        drop(distrusted);
        self.abort.send_replace(());
    }

    /// Returns to the direct route whenever that opens twice in a row. Runs until it is dropped.
    pub async fn restore_direct_route(&self) {
        let mut route = self.route.subscribe();
        while route.wait_for(Option::is_some).await.is_ok() {
            let mut successes = 0;
            while successes < 2 && route.borrow().is_some() {
                sleep(PROBE_INTERVAL).await;
                // A slower connection would lose against the relay in `connect`.
                let direct = timeout(HEAD_START, self.connect_directly()).await;
                let works = matches!(direct, Ok(Ok(_))) && !self.is_distrusted(&None);
                successes = if works { successes + 1 } else { 0 };
            }
            if self.set_route(None) {
                self.abort.send_replace(());
            }
        }
    }

    async fn connect(&self) -> io::Result<(HubRoute, RelayedStream)> {
        let route = self.route.borrow().clone();
        let (direct_delay, relay_delay) = match (self.is_distrusted(&None), route) {
            (false, None) => (Duration::ZERO, HEAD_START),
            (false, Some(_)) => (HEAD_START, Duration::ZERO),
            (true, _) => (CONNECT_TIMEOUT / 2, Duration::ZERO),
        };
        let direct = sleep(direct_delay).then(|()| self.connect_directly()).map_ok(|it| (None, it));
        let relayed = sleep(relay_delay)
            .then(|()| self.connect_through_relay())
            .map_ok(|(relay, it)| (Some(relay), it));
        Ok(select_ok([direct.boxed(), relayed.boxed()]).await?.0)
    }

    async fn connect_directly(&self) -> io::Result<RelayedStream> {
        let index = self.current.load(Ordering::Relaxed);
        let HubAddress { address, tunnel } = &self.addresses[index];
        let connected = match tunnel {
            Some(tunnel) => tunnel(CONNECT_TIMEOUT).await,
            None => tcp::connect(address, CONNECT_TIMEOUT).await.map(|it| Box::pin(it) as _),
        };
        if connected.is_err() {
            self.pass_over(index);
            // A distrusted route opens but delivers nothing. This one does not even open, so it can
            // be trusted once it opens again.
            self.distrusted().remove(&None);
        }
        connected
    }

    /// Connects through the first member that can. The current relay is asked first, distrusted
    /// ones last.
    async fn connect_through_relay(&self) -> io::Result<(Name, RelayedStream)> {
        let no_relay = || io::Error::other("no member relays to the hub");
        let gossip = self.gossip.borrow().clone().ok_or_else(no_relay)?;
        let view = gossip.view().await.ok_or_else(no_relay)?;
        let mut names = relay_candidates(&view);
        let current = self.route.borrow().clone();
        names.sort_by_key(|member| {
            let route = Some(member.clone());
            (self.is_distrusted(&route), route != current)
        });
        find_relay(&gossip, names, &Destination::Hub).await.relay.ok_or_else(no_relay)
    }

    /// Returns whether the route has changed.
    fn set_route(&self, route: HubRoute) -> bool {
        self.route.send_if_modified(|current| {
            if *current == route {
                return false;
            }
            if let Some(relay) = &route {
                tracing::warn!(%relay, "{}", describe_relay(relay));
            } else {
                tracing::info!("connected to the hub directly again");
            }
            *current = route;
            true
        })
    }

    fn is_distrusted(&self, route: &HubRoute) -> bool {
        self.distrusted().get(route).is_some_and(|until| Instant::now() < *until)
    }

    fn distrusted(&self) -> MutexGuard<'_, BTreeMap<HubRoute, Instant>> {
        locks::lock(&self.distrusted)
    }
}

fn describe_relay(relay: &Name) -> &'static str {
    if is_hub(relay.as_str()) {
        "connected to the hub through its gossip port"
    } else {
        "connected to the hub through another member"
    }
}

/// Returns the hubs, and the living members that report a link to the hub. The list starts after
/// this member's own name, so that members ask different relays.
fn relay_candidates(view: &View) -> Vec<Name> {
    let may_relay =
        |it: &&MemberView| it.state == State::Alive && it.hub_link && it.name != view.from;
    let members = view.members.iter().filter(may_relay);
    let mut names: Vec<Name> = members.map(|it| it.name.clone()).collect();
    let after = names.partition_point(|it| *it < view.from);
    names.rotate_left(after);
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hub_is_not_called_another_member() {
        let describe = |it| describe_relay(&Name::new(it).unwrap());
        assert!(describe("hub-1").ends_with("its gossip port"));
        assert!(describe("eu").ends_with("another member"));
    }
}
