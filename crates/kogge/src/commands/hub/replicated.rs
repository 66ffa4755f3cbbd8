//! Runs a hub as one of several replicas: as a follower first, and as the leader once it is elected.

use std::{
    future::pending,
    io::Write,
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, ensure};
use kogge_apiserver::{pki::CurrentAuthority, serve::Extensions};
use kogge_hub::{Follower, Hub};
use kogge_model::duration::parse_flag;
use kogge_store::replica::{Peer, Replica, ReplicaError, Setup as ReplicaSetup};
use tokio::{
    net::{TcpListener, UdpSocket},
    runtime::{Builder, Runtime},
    sync::watch,
    task::{JoinHandle, JoinSet},
    time::{sleep, timeout},
};

use super::{Args, Front, Setup};
use crate::{
    clock, closed_addresses,
    gossip_port::{self, GossipPort},
    metrics_port::{self, Source},
    plain_http,
    replica::{files, flags::EtcdArgs, metrics, open, position, relay},
    serving::{self, Endpoint, Port},
    stop::Stop,
};

/// The time that a leader which stops waits for its runs of Helm and its backups.
const LONG_TASKS: Duration = Duration::from_mins(1);
/// The time in which the followers learn that the leader has left.
const FAREWELL: Duration = Duration::from_millis(250);

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Several replicas")]
pub struct ReplicaArgs {
    /// Address at which the other replicas reach this one [default: --bind-address, or the address
    /// that leads to etcd]
    #[arg(long, value_name = "HOST", requires = "etcd_servers")]
    advertise_address: Option<String>,
    /// Age of the history that the leader keeps when it compacts etcd. 0 turns that off, for an
    /// etcd that another client compacts
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = time_or_zero, requires = "etcd_servers")]
    etcd_compaction_interval: Duration,
    /// Time after SIGTERM in which the replica still serves while /readyz fails, for a load balancer
    #[arg(long, value_name = "TIME", default_value = "0", value_parser = time_or_zero, requires = "etcd_servers")]
    shutdown_delay_duration: Duration,
    /// Allow backups into directories, since all replicas mount the same ones
    #[arg(long, requires = "etcd_servers")]
    pub shared_backup_directories: bool,
}

fn time_or_zero(text: &str) -> Result<Duration, String> {
    if matches!(text, "0" | "0s") { Ok(Duration::ZERO) } else { parse_flag(text) }
}

/// The store, with the thread that talks to etcd.
struct Store {
    replica: Arc<Replica>,
    task: JoinHandle<()>,
    position: JoinHandle<()>,
    _thread: Thread,
}

/// A runtime of its own, so that busy controllers delay no heartbeat.
struct Thread(Option<Runtime>);

impl Drop for Thread {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// The parts of a replica that last through its promotion.
struct Running<'a> {
    args: &'a Args,
    front: &'a Front,
    replica: Arc<Replica>,
    authority: CurrentAuthority,
    endpoint: &'a Endpoint,
    metrics: watch::Sender<kogge_metrics::Registry>,
    /// Set once this replica leads.
    hub: watch::Sender<Option<Arc<Hub>>>,
}

pub async fn run(
    args: &Args,
    front: &Front,
    setup: Setup,
    mut stop: Stop,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let dir = &front.dir;
    let _lock = crate::data_dir::lock(&front.dir, "hub")?;
    // An open port would keep clients from trying another replica, and `own_host` needs etcd's names.
    tokio::select! {
        () = stop.requested() => return Ok(()),
        reached = args.etcd.wait(Duration::ZERO) => drop(reached?),
    }
    let api = serving::bind(args.bind_address, args.port()).await?;
    let gossip = bind_gossip(args, dir).await?;
    let webhooks = args.webhooks.bind().await?;
    let port = |it: &TcpListener| it.local_addr().map(|address| address.port());
    let me = Peer {
        address: format!("{}:{}", own_host(args).await?, port(&api)?),
        version: open::VERSION.to_owned(),
        gossip_port: port(&gossip)?,
        webhook_port: webhooks.as_ref().map(port).transpose()?,
        location: args.location.own(),
    };
    let store = tokio::select! {
        () = stop.requested() => return Ok(()),
        store = Store::open(args, dir, me) => store?,
    };
    let replica = store.replica.clone();
    let authority = serving::hub_authority(dir)?;
    let _closed = close_replicas(replica.clone()).await;
    let permit = replica.clone();
    kogge_fetch::permit::require(move || permit.has_permit());
    let mut follower = Follower::start(setup.options(dir, replica.clone()), replica.clone())?;
    args.archive.start(dir, |path, bounds| follower.archive_events(path, bounds));
    let server = follower.server().clone();
    let _series = metrics::register(server.metrics(), replica.clone(), args.etcd.uses_tls());
    let extensions =
        Extensions { token_authority: Some(authority.clone()), ..follower.extensions() };
    let endpoint = front.serve(args, &server, api, extensions).await?;
    let mut relays =
        JoinSet::from_iter([relay::run(gossip, replica.clone(), |it| Some(it.gossip_port))]);
    relays.spawn(relay::probe(replica.clone(), authority.clone()));
    let webhook_url = webhooks.as_ref().map(plain_http::url).transpose()?;
    webhooks.map(|it| relays.spawn(relay::run(it, replica.clone(), |leader| leader.webhook_port)));
    let (metrics, registry) = watch::channel(server.metrics().clone());
    let source = Source { registry, replica: Some(replica.clone()) };
    let metrics_port = metrics_port::listen_if_set(source, args.metrics_address).await?;
    let _renewal =
        front.announce(&endpoint, &authority, webhook_url, metrics_port.as_ref(), out)?;
    writeln!(out, "This replica of the hub: {}", replica.me().address)?;
    front.print_next_steps(false, out)?;
    let running = Running {
        args,
        front,
        replica,
        authority,
        endpoint: &endpoint,
        metrics,
        hub: watch::Sender::new(None),
    };
    let ended = tokio::select! {
        error = Box::pin(running.follow_and_lead(setup, follower, relays)) => Err(error),
        why = running.replica.ended() => Err(why.into()),
        () = running.hand_over(&mut stop) => Ok(()),
    };
    let hub = running.hub.borrow().clone();
    store.close().await;
    if ended.is_ok() {
        sleep(FAREWELL).await;
    }
    // A replica that has failed sends its last refusals, and ends without a wait for its clients.
    let _ = timeout(if ended.is_ok() { Duration::MAX } else { FAREWELL }, endpoint.serving.stop())
        .await;
    drop(hub);
    ended
}

/// Closes the API and the metrics of the other replicas to tenants. All have the same flags.
async fn close_replicas(replica: Arc<Replica>) -> JoinSet<()> {
    let names = move || {
        let mut ports = Vec::new();
        kogge_fetch::Gate::change(|gate| ports.clone_from(&gate.own_ports));
        let others = replica.surroundings().others;
        others
            .iter()
            .flat_map(|it| closed_addresses::with_ports(&it.peer.address, &ports))
            .collect()
    };
    closed_addresses::follow(names).await
}

impl Store {
    async fn open(args: &Args, dir: &Path, me: Peer) -> anyhow::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("store")
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        let thread = Thread(Some(runtime));
        let etcd = args.etcd.clone();
        let compaction = args.replica.etcd_compaction_interval;
        let encryption = args.encryption.clone();
        let path = dir.to_owned();
        let opened = handle.spawn(async move {
            let journal = Arc::new(etcd.wait(compaction).await?);
            let (snapshot, keys) =
                open::open(&*journal, &path, &me.address, |exists| encryption.keys(&path, exists))
                    .await?;
            let (replica, task) =
                Replica::new(snapshot, ReplicaSetup { journal, keys, me, now: clock::now });
            anyhow::Ok((replica, tokio::spawn(task)))
        });
        let (replica, task) = opened.await.context("opening the store was interrupted")??;
        let position = tokio::spawn(position::keep(dir.to_owned(), replica.clone()));
        Ok(Self { replica, task, position, _thread: thread })
    }

    async fn close(self) {
        self.replica.leave();
        // A leader without etcd cannot hand over. Its followers then take over by themselves.
        let _ =
            timeout(Duration::from_secs(3), futures::future::join(self.task, self.position)).await;
    }
}

impl Running<'_> {
    /// Returns only after a failure.
    async fn follow_and_lead(
        &self,
        setup: Setup,
        follower: Follower,
        mut relays: JoinSet<()>,
    ) -> anyhow::Error {
        tokio::select! {
            error = files::follow(&self.front.dir, &self.replica, &self.authority) => return error,
            elected = self.replica.elected() => if let Err(why) = elected { return why.into() },
        }
        drop(follower);
        relays.shutdown().await;
        self.lead(setup).await.err().unwrap_or_else(|| ReplicaError::Stopped.into())
    }

    async fn lead(&self, setup: Setup) -> anyhow::Result<()> {
        let Self { args, front, replica, authority, endpoint, .. } = self;
        files::refresh(&front.dir, replica, authority)?;
        files::share(front.dir.clone(), replica.clone());
        let mut hub = setup.start(&front.dir, replica.clone(), authority.clone()).await?;
        serving::grant_admins(hub.server()).await?;
        hub.listed().await;
        hub.locate(args.location.of_replicas(replica.clone(), &args.etcd));
        hub.search_replicas(replica.clone(), authority.clone());
        args.archive.start(&front.dir, |path, bounds| hub.archive_events(path, bounds));
        let _series =
            metrics::register(hub.server().metrics(), replica.clone(), args.etcd.uses_tls());
        self.metrics.send_replace(hub.server().metrics().clone());
        let hub = Arc::new(hub);
        let me = replica.me();
        self.hub.send_replace(Some(hub.clone()));
        let mut names = args.exposure.gossip_names(&args.names);
        names.extend(
            me.address.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned()),
        );
        let _gossip =
            super::gossip(&hub, &front.dir, endpoint.address, Some(me.gossip_port), &names).await?;
        let _webhooks = args.webhooks.listen_at(&hub, me.webhook_port).await?;
        endpoint.serving.promote(hub.server().clone(), front.with_console(hub.extensions()));
        tracing::info!("the leader serves");
        if let Some(recovering) = hub.recovering() {
            tracing::warn!("RECOVERING: {}", recovering.message());
        }
        pending().await
    }

    /// Returns after a signal, when the replica may stop. A second signal ends the wait.
    async fn hand_over(&self, stop: &mut Stop) {
        stop.requested().await;
        self.replica.begin_shutdown();
        let finished = async {
            sleep(self.args.replica.shutdown_delay_duration).await;
            let hub = self.hub.borrow().clone();
            if let Some(hub) = hub
                && timeout(LONG_TASKS, hub.finish_long_tasks()).await.is_err()
            {
                tracing::warn!("the leader stops during a run of Helm or a backup");
            }
        };
        tokio::select! {
            () = finished => {}
            () = stop.requested() => {}
        }
    }
}

/// Takes the port for TCP, which the gossip gets if this replica becomes the leader.
async fn bind_gossip(args: &Args, dir: &Path) -> anyhow::Result<TcpListener> {
    if let Some(port) = args.gossip_port {
        return plain_http::bind("--gossip-port", SocketAddr::new(args.bind_address, port)).await;
    }
    let preferred =
        GossipPort::open(&dir.join("hub/gossip"), gossip_port::HUB_PORT).candidates()[0];
    serving::bind(args.bind_address, Port::Preferred(preferred)).await
}

/// Returns the host for the other replicas, with brackets around an address of IPv6.
async fn own_host(args: &Args) -> anyhow::Result<String> {
    let host = match &args.replica.advertise_address {
        Some(host) => host.trim_matches(['[', ']']).to_owned(),
        None if args.bind_address.is_unspecified() => {
            let found = address_towards(&args.etcd).await;
            found
                .context("could not find this machine's address; set --advertise-address")?
                .to_string()
        }
        None => args.bind_address.to_string(),
    };
    let is_valid = match host.parse::<IpAddr>() {
        Ok(address) => !address.is_unspecified(),
        Err(_) => kogge_model::names::dns_subdomain(&host.to_lowercase()).is_ok(),
    };
    ensure!(
        is_valid,
        "--advertise-address {host:?} must be the name or the IP address of this machine, without a port"
    );
    Ok(if host.contains(':') { format!("[{host}]") } else { host })
}

/// Asks the kernel for the source address of packets to etcd. It sends none. A member of etcd on
/// loopback reveals no address that other machines reach.
async fn address_towards(etcd: &EtcdArgs) -> Option<IpAddr> {
    for server in &etcd.etcd_servers {
        for target in tokio::net::lookup_host(&server.address.dial).await.into_iter().flatten() {
            let any = if target.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
            if let Ok(socket) = UdpSocket::bind(any).await
                && socket.connect(target).await.is_ok()
                && let Some(own) = socket.local_addr().ok().filter(|it| !it.ip().is_loopback())
            {
                return Some(own.ip());
            }
        }
    }
    None
}
