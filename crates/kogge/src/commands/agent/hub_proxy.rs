//! A local proxy for the agent's connections to its hub.
//!
//! The agent's clients connect to [`HubProxy::address`], a port on loopback. The proxy forwards
//! each stream to the hub, directly or through another member that relays it.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::Context as _;
use kogge_client::{Address, Proxy};
use kogge_net::{Gossip, HubAddress, HubConnector, HubRoute, RelayedStream, Tunnel};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    sync::watch,
    task::JoinSet,
    time::sleep,
};

/// The pause after `accept` fails. The process is probably out of file descriptors then, and some
/// will become free.
const ACCEPT_RETRY: Duration = Duration::from_millis(200);

/// The time in which the members learn that an agent leaves.
const LEAVE_TIME: Duration = Duration::from_millis(500);

/// The proxy of one agent. The port closes when this is dropped.
pub struct HubProxy {
    connector: Arc<HubConnector>,
    members: watch::Sender<Option<Arc<Gossip>>>,
    address: SocketAddr,
    _tasks: JoinSet<()>,
}

impl HubProxy {
    /// # Errors
    /// If the hub's URL has no host, `HTTPS_PROXY` cannot be used, or no port can be opened.
    pub async fn open(hub: &str, others: &[String]) -> anyhow::Result<Self> {
        let members = watch::Sender::new(None);
        let endpoint = |url: &str| {
            let address = url.parse::<Address>()?.dial;
            let tunnel = Proxy::find(url, "")?.map(|it| tunnel(it, address.clone()));
            anyhow::Ok(HubAddress { address, tunnel })
        };
        let others = others.iter().map(|it| endpoint(it)).collect::<Result<_, _>>()?;
        let connector = Arc::new(HubConnector::new(endpoint(hub)?, others, members.subscribe()));
        let listener = TcpListener::bind("127.0.0.1:0").await;
        let listener = listener.context("could not open a port on loopback")?;
        let address = listener.local_addr()?;
        let mut tasks = JoinSet::new();
        tasks.spawn(accept(connector.clone(), listener));
        let probing = connector.clone();
        tasks.spawn(async move { probing.restore_direct_route().await });
        Ok(Self { connector, members, address, _tasks: tasks })
    }

    /// Returns the local address that leads to the hub.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address of the hub's API, `host:port`.
    pub fn hub(&self) -> &str {
        self.connector.hub()
    }

    /// Sets the gossip whose members may relay connections.
    pub fn use_members(&self, gossip: Option<Arc<Gossip>>) {
        self.members.send_replace(gossip);
    }

    /// Returns the gossip, while it runs.
    pub fn members(&self) -> Option<Arc<Gossip>> {
        self.members.borrow().clone()
    }

    /// Announces to the members that this agent stops while its cluster goes on.
    pub async fn leave_gossip(&self) {
        if let Some(gossip) = self.members() {
            gossip.leave().await;
            sleep(LEAVE_TIME).await;
        }
    }

    /// Returns the member that relays the connections. `None` if they are direct.
    pub fn relay(&self) -> watch::Receiver<HubRoute> {
        self.connector.route()
    }

    /// Closes all streams and uses the hub's next address, if it has several.
    pub fn use_next_address(&self) {
        self.connector.use_next_address();
    }

    /// Closes all streams, since no data arrives on the present route. Later streams prefer
    /// another.
    pub fn distrust_route(&self) {
        self.connector.distrust_route();
    }
}

/// Connects through an HTTP proxy. The agent's clients see only a closed stream, so this logs the
/// first of a series of failures.
fn tunnel(proxy: Proxy, hub: String) -> Tunnel {
    let is_failing = Arc::new(AtomicBool::new(false));
    Box::new(move |limit| {
        let proxy = proxy.clone();
        let hub = hub.clone();
        let is_failing = is_failing.clone();
        Box::pin(async move {
            let opened = proxy.connect(&hub, limit).await;
            let was_failing = is_failing.swap(opened.is_err(), Ordering::Relaxed);
            if let (Err(error), false) = (&opened, was_failing) {
                tracing::warn!(%hub, %error, "could not connect to the hub");
            }
            Ok(Box::pin(opened?) as RelayedStream)
        })
    })
}

async fn accept(connector: Arc<HubConnector>, listener: TcpListener) {
    let mut open = JoinSet::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_RETRY).await;
            continue;
        };
        while open.try_join_next().is_some() {}
        open.spawn(forward(connector.clone(), stream));
    }
}

/// Forwards one stream until either end closes it, or the connector closes all streams.
async fn forward(connector: Arc<HubConnector>, mut stream: TcpStream) {
    let forwarded = async {
        stream.set_nodelay(true)?;
        let mut hub = connector.open().await?;
        copy_bidirectional(&mut stream, &mut hub).await
    };
    if let Err(error) = forwarded.await {
        tracing::debug!(hub = connector.hub(), %error, "a stream to the hub ended");
    }
}
