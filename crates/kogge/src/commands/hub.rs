//! `kogge hub`: runs a hub.

pub mod archive;
mod audit;
mod encryption;
mod exposure;
mod front;
mod limits;
mod location;
mod oidc;
mod replicated;

use std::{
    io::Write,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::Context as _;
use kogge_apiserver::{audit::Audit, pki::CurrentAuthority};
use kogge_backup_controllers::Host;
use kogge_hub::{FleetGossip, GossipOptions, Hub, Options};
use kogge_members::pull::AgentCertificates;
use kogge_model::duration::parse_flag;
use kogge_owners::tenancy::Tenancy;
use kogge_store::{Embedded, Store};

pub use self::encryption::EncryptionArgs;
use self::{
    archive::ArchiveArgs, audit::AuditArgs, exposure::ExposureArgs, front::Front,
    limits::LimitArgs, location::LocationArgs, oidc::OidcArgs, replicated::ReplicaArgs,
};
use crate::{
    clock,
    console::Team,
    data_dir,
    gossip_port::{self, GossipPort},
    hub_identity::{self, HubIdentity},
    metrics_port,
    replica::{flags::EtcdArgs, position},
    serving::{self, Port},
    stop::Stop,
    tenancy::TenancyArgs,
    webhooks::WebhookArgs,
};

/// The hub's default port, the usual one of Kubernetes API servers.
pub const PORT: u16 = 6443;

/// The name of the hub's context in kubeconfig files.
pub const CONTEXT: &str = serving::FLEET;

/// Run a hub, the Kubernetes API of a fleet
///
/// Clusters join with `kogge join` or with an agent (`kogge token create`). The hub places the
/// workloads that you apply to its API on these clusters. With --etcd-servers, several hubs run as
/// replicas of one.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Directory for the hub's data [default: $XDG_DATA_HOME/kogge]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Address to listen on
    #[arg(long, default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    bind_address: IpAddr,
    /// Port to listen on [default: 6443, or a free one if that is taken]
    #[arg(long)]
    port: Option<u16>,
    /// Host name or IP address that clients use for the hub. Can be repeated. The hub's certificate
    /// contains all of them, its kubeconfig the first
    #[arg(long = "name", value_name = "NAME")]
    names: Vec<String>,
    /// UDP and TCP port for gossip [default: the last one used, at first 7946, or a free one]
    #[arg(long)]
    gossip_port: Option<u16>,
    /// Lifetime of agents' certificates. Agents renew them after two thirds of it
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = parse_flag)]
    agent_certificate_life: Duration,
    /// File from `kogge identity export`, to replace a hub that lost its disk
    ///
    /// The hub places, moves and deletes nothing until you run `kogge recovery end`.
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Do not serve the console at /ui. `kogge console` still works
    #[arg(long, conflicts_with_all = ["client_secret_file", "scopes"])]
    no_console: bool,
    /// Serve /metrics and health checks with plain HTTP and without authentication, such as
    /// 127.0.0.1:9464 [default: off]
    #[arg(long, value_name = "IP:PORT")]
    metrics_address: Option<SocketAddr>,
    /// Maximum number of series about single objects, in each of four groups of metrics.
    /// Unhealthy objects come first
    #[arg(long, value_name = "N", default_value_t = kogge_hub::SERIES_LIMIT)]
    metrics_series_limit: usize,
    #[command(flatten)]
    encryption: EncryptionArgs,
    #[command(flatten)]
    audit: AuditArgs,
    #[command(flatten)]
    oidc: OidcArgs,
    #[command(flatten)]
    exposure: ExposureArgs,
    #[command(flatten)]
    limits: LimitArgs,
    #[command(flatten)]
    tenancy: TenancyArgs,
    #[command(flatten)]
    webhooks: WebhookArgs,
    #[command(flatten)]
    archive: ArchiveArgs,
    #[command(flatten)]
    etcd: EtcdArgs,
    #[command(flatten)]
    replica: ReplicaArgs,
    #[command(flatten)]
    location: LocationArgs,
}

impl Args {
    fn port(&self) -> Port {
        self.port.map_or(Port::Preferred(PORT), Port::Exact)
    }

    /// Returns the flags that a backup records: those that a restored hub must have too.
    fn saved_flags(&self) -> Vec<String> {
        let address = Some(self.bind_address).filter(|it| *it != Ipv4Addr::LOCALHOST);
        let mut flags = Vec::new();
        flags.extend(address.map(|it| format!("--bind-address={it}")));
        flags.extend(self.port.map(|it| format!("--port={it}")));
        flags.extend(self.names.iter().map(|it| format!("--name={it}")));
        flags.extend(self.gossip_port.map(|it| format!("--gossip-port={it}")));
        flags.extend(self.exposure.address_flags());
        flags.extend(self.encryption.flag());
        flags
    }
}

/// The default of `--agent-certificate-life`.
pub const CERTIFICATE_LIFE: Duration = Duration::from_hours(24);

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let stop = Stop::listen()?;
    args.location.check(&args.etcd)?;
    let oidc = args.oidc.start()?;
    let sign_in = args.oidc.sign_in(oidc.as_ref())?;
    let dir = args.data_dir.clone().map_or_else(data_dir::default, Ok)?;
    data_dir::create(&dir)?;
    data_dir::refuse_restoring(&dir)?;
    if let Some(file) = &args.identity {
        HubIdentity::from_file(file)?.restore(&dir)?;
    }
    let _gate = args.tenancy.set_gate(args.etcd.addresses()).await;
    let tenancy = args.tenancy.or(Tenancy::default());
    let audit = args.audit.open()?;
    let setup = Setup {
        life: args.agent_certificate_life,
        tenancy,
        encryption: args.encryption.clone(),
        audit: audit.clone(),
        series_limit: args.metrics_series_limit,
        flags: args.saved_flags(),
        allows_directories: !args.etcd.is_set() || args.replica.shared_backup_directories,
        copies: kogge_hub::SourceCopies::default(),
    };
    let front = Front { dir, oidc, console: (!args.no_console).then(|| Team::new(sign_in)) };
    let ended = if args.etcd.is_set() {
        Box::pin(replicated::run(args, &front, setup, stop, out)).await
    } else {
        Box::pin(run_alone(args, &front, setup, stop, out)).await
    };
    if let Some(audit) = audit {
        audit.close();
    }
    ended
}

async fn run_alone(
    args: &Args,
    front: &Front,
    setup: Setup,
    mut stop: Stop,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let dir = &front.dir;
    let is_new = hub_identity::id(dir)?.is_none();
    let mut hub = start_with(dir, setup, out).await?;
    hub.locate(args.location.of_single_hub());
    args.archive.start(dir, |path, bounds| hub.archive_events(path, bounds));
    let extensions = front.with_console(hub.extensions());
    let authority = extensions.token_authority.clone().context("the hub has no CA")?;
    let listener = serving::bind(args.bind_address, args.port()).await?;
    let endpoint = front.serve(args, hub.server(), listener, extensions).await?;
    let names = args.exposure.gossip_names(&args.names);
    let _gossip = gossip(&hub, dir, endpoint.address, args.gossip_port, &names).await?;
    let webhooks = args.webhooks.listen(&hub).await?;
    let _disk = metrics_port::register_disk(&hub, dir);
    let metrics = metrics_port::listen_if_set((&hub).into(), args.metrics_address).await?;
    let webhook_url = webhooks.as_ref().map(|it| it.url.clone());
    let _renewal = front.announce(&endpoint, &authority, webhook_url, metrics.as_ref(), out)?;
    print_recovery(&hub, out)?;
    front.print_next_steps(is_new, out)?;
    stop.requested().await;
    drop((webhooks, metrics));
    endpoint.serving.stop().await;
    drop(hub);
    Ok(())
}

/// Prints the reason if the hub is in recovery.
pub fn print_recovery(hub: &Hub, out: &mut dyn Write) -> std::io::Result<()> {
    match hub.recovering() {
        Some(recovering) => writeln!(out, "RECOVERING: {}", recovering.message()),
        None => Ok(()),
    }
}

/// The settings of a hub that depend on the command.
pub struct Setup {
    /// Lifetime of agents' certificates.
    pub life: Duration,
    pub tenancy: Tenancy,
    pub encryption: EncryptionArgs,
    pub audit: Option<Arc<Audit>>,
    pub series_limit: usize,
    /// The flags that the hub's backups record.
    pub flags: Vec<String>,
    /// Whether backups may go into directories.
    pub allows_directories: bool,
    pub copies: kogge_hub::SourceCopies,
}

impl Setup {
    fn options(&self, dir: &Path, store: Arc<dyn Store>) -> Options {
        Options {
            store,
            data_dir: dir.join("hub"),
            now: clock::now,
            tenancy: self.tenancy.clone(),
            audit: self.audit.clone(),
            series_limit: self.series_limit,
            copies: self.copies.clone(),
            host: Host::new(
                dir.to_owned(),
                self.flags.clone(),
                self.allows_directories,
                hub_identity::export,
            ),
        }
    }

    async fn start(
        &self,
        dir: &Path,
        store: Arc<dyn Store>,
        authority: CurrentAuthority,
    ) -> anyhow::Result<Hub> {
        let certificates = AgentCertificates { authority, life: self.life };
        Hub::start_with(self.options(dir, store), Some(certificates))
            .await
            .context("could not start the hub")
    }
}

/// Opens the hub's store in a data directory and starts the hub over it.
pub async fn start(dir: &Path, setup: Setup) -> anyhow::Result<Hub> {
    data_dir::refuse_restoring(dir)?;
    start_with(dir, setup, &mut std::io::sink()).await
}

/// Like `start`. Also prints advice about the store.
async fn start_with(dir: &Path, setup: Setup, out: &mut dyn Write) -> anyhow::Result<Hub> {
    position::refuse_replica(dir)?;
    hub_identity::mark_lost(dir, clock::now())?;
    let store = open_encrypted(dir, setup.encryption.clone(), out).await?;
    hub_identity::write_id(dir, store.id())?;
    setup.start(dir, Arc::new(store), serving::hub_authority(dir)?).await
}

/// Joins the fleet's gossip, on the same address as the hub's API. Without a `port`, takes the last
/// one, which the members remember, or the default, or any free one.
pub async fn gossip(
    hub: &Hub,
    dir: &Path,
    api: SocketAddr,
    port: Option<u16>,
    names: &[String],
) -> anyhow::Result<Arc<FleetGossip>> {
    let dir = dir.join("hub/gossip");
    let stored = GossipPort::open(&dir, gossip_port::HUB_PORT);
    let mut last_error = None;
    for candidate in port.map_or_else(|| stored.candidates(), |it| vec![it]) {
        let options = GossipOptions {
            listen: SocketAddr::new(api.ip(), candidate),
            advertise: names.iter().take(1).cloned().collect(),
            api: SocketAddr::new(serving::reachable(api), api.port()).to_string(),
            dir: dir.clone(),
        };
        match hub.gossip(options).await {
            Ok(gossip) => {
                stored.store(gossip.address().port(), port.is_some())?;
                return Ok(gossip);
            }
            Err(error) => last_error = Some(error),
        }
    }
    let error = last_error.context("there is always a port to try")?;
    Err(error).context("could not join the fleet's gossip")
}

/// Opens the hub's encrypted store in a thread of its own. Refuses the store of another hub, since
/// the clusters would not accept this hub.
async fn open_encrypted(
    dir: &Path,
    encryption: EncryptionArgs,
    out: &mut dyn Write,
) -> anyhow::Result<Embedded> {
    let id = hub_identity::id(dir)?;
    let path = dir.to_owned();
    let opened = tokio::task::spawn_blocking(move || encryption.open(&path, id));
    let opened = opened.await.context("opening the store was interrupted")??;
    if opened.outdates_exports {
        writeln!(out, "{}", encryption::export_again(dir))?;
    }
    Ok(opened.store)
}

/// Opens a store in a thread of its own, since reading a large one takes a second.
pub async fn open_store(dir: &Path, options: kogge_store::Options) -> anyhow::Result<Embedded> {
    let path = dir.to_owned();
    let opened = tokio::task::spawn_blocking(move || Embedded::open(&path, options));
    let opened = opened.await.context("opening the store was interrupted")?;
    opened.with_context(|| format!("could not open the store in {}", dir.display()))
}
