//! `kogge up`: runs a complete fleet on one machine, without other software.
//!
//! Reading order: this file starts and stops everything, `members` simulates the clusters, `gossip`
//! connects them, `objects` writes Clusters and a sample to the hub, `ready` waits for them, and
//! `guide` prints commands to try. `demo` adds more to look at, and `outage` stops single clusters.

mod demo;
mod gossip;
mod guide;
mod members;
mod objects;
pub(super) mod outage;
mod ready;

use std::{
    collections::BTreeMap,
    fs,
    io::{self, BufRead as _, IsTerminal as _, Write},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, bail};
use kogge_apiserver::{User, authn::StaticTokens, user::ADMIN};
use kogge_client::kubeconfig_files::{Access, Loaded};
use kogge_model::well_known::CLUSTER_ADMINS;
use kogge_owners::tenancy::Tenancy;
use kogge_store::{Embedded, OpenError};
use serde_json::json;
use uuid::Uuid;

use self::{demo::Demo, members::Member, outage::Outages};
use super::hub::{self, CONTEXT};
use crate::{
    clock, console, data_dir,
    kubeconfig::{self, Contexts, Entry},
    metrics_port,
    selection::cluster_names,
    serving::{self, Port, ServerOptions},
    stop::Stop,
    tenancy::TenancyArgs,
    webhooks::WebhookArgs,
};

/// The address that the hub and all members listen on.
const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The files that `up` creates in its data directory. `--fresh` deletes only these.
const OWN: [&str; 7] =
    [demo::CHARTS, demo::PAYMENTS, "hub", "members", "my-project", "kubeconfig", "sample"];

/// Start a complete fleet on this machine, to try kogge
///
/// Starts a hub, simulated clusters, and a Git repository that is synced to all of them. Nothing
/// else has to be installed. Ctrl-C stops everything; the next `kogge up` continues with its data.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Number of simulated clusters. With more than 100, only the first 50 gossip
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=250))]
    members: u16,
    /// Also apply a shop with several workloads and policies, and problems to find in the console
    #[arg(long, value_name = "PART", num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    demo: Option<Demo>,
    /// Directory for all data [default: $XDG_DATA_HOME/kogge]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Port of the fleet's API [default: 6443, or a free one if that is taken]
    #[arg(long)]
    port: Option<u16>,
    /// Address of /metrics and health checks [default: 127.0.0.1:9464, or a free port if that is
    /// taken or with --port 0]
    #[arg(long, value_name = "IP:PORT")]
    metrics_address: Option<SocketAddr>,
    /// Delete the fleet of earlier runs first, with its Git repository. Asks for confirmation
    #[arg(long)]
    fresh: bool,
    /// Delete without asking
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    tenancy: TenancyArgs,
    #[command(flatten)]
    webhooks: WebhookArgs,
}

impl Args {
    /// A fleet with another `--port` takes free ports. The usual ones, and those beside its own,
    /// may be meant for another fleet.
    fn port_for(&self, usual: u16) -> Port {
        Port::Preferred(if self.port.is_none_or(|it| it == hub::PORT) { usual } else { 0 })
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut stop = Stop::listen()?;
    let _gate = args.tenancy.set_gate(Vec::new()).await;
    let dir = args.data_dir.clone().map_or_else(data_dir::default, Ok)?;
    data_dir::create(&dir)?;
    let dir = dir.canonicalize().context("could not resolve the data directory")?;
    if args.fresh {
        delete_fleet(&dir, args.yes)?;
    }
    tokio::select! {
        () = stop.requested() => return Ok(()),
        fleet = Fleet::start(args, &dir, out) => {
            let mut fleet = fleet.map_err(|it| explain_use(it, &dir))?;
            let path = dir.join("kubeconfig");
            let admin = fleet.endpoint.admin.clone();
            let user = json!({"token": fleet.console_token});
            let access = Access { user, ..Access::read(&Loaded::file(&path)?, None)? };
            let _renewal = serving::renew_kubeconfig(fleet.hub.extensions().token_authority, path, admin);
            let console = console::Local::start(&access, args.port_for(console::PORT)).await?;
            writeln!(out, "console  {}", console.url)?;
            let _disk = metrics_port::register_disk(&fleet.hub, &dir);
            let metrics = match (args.metrics_address, args.port) {
                (Some(address), _) => metrics_port::listen((&*fleet.hub).into(), address).await?,
                (None, Some(0)) => metrics_port::listen_locally(&fleet.hub, 0).await?,
                (None, _) => metrics_port::listen_locally(&fleet.hub, metrics_port::PORT).await?,
            };
            writeln!(out, "metrics  {}/metrics", metrics.url)?;
            let webhooks = args.webhooks.listen(&fleet.hub).await?;
            if let Some(webhooks) = &webhooks {
                writeln!(out, "webhooks {}", webhooks.url)?;
            }
            let last = fleet.members.last().map_or("", |it| it.name.as_str());
            guide::write(&dir, last, out)?;
            out.flush()?;
            tokio::select! {
                () = stop.requested() => {}
                () = fleet.outages.follow(&dir, &mut fleet.members) => {}
            }
            writeln!(out, "stopping")?;
            drop((console, metrics, webhooks));
            fleet.stop().await;
        }
    }
    Ok(())
}

fn explain_use(error: anyhow::Error, dir: &Path) -> anyhow::Error {
    if !matches!(error.downcast_ref(), Some(OpenError::Locked { .. })) {
        return error;
    }
    error.context(format!(
        "a fleet already runs in {}; for a second one, set --data-dir",
        dir.display()
    ))
}

/// The running hub and its members.
struct Fleet {
    hub: Arc<kogge_hub::Hub>,
    endpoint: serving::Endpoint,
    members: Vec<Member>,
    outages: Outages,
    /// The console's token exists only in this process. A certificate would end with its CA.
    console_token: String,
}

impl Fleet {
    async fn start(args: &Args, dir: &Path, out: &mut dyn Write) -> anyhow::Result<Self> {
        let tenancy = args.tenancy.or(Tenancy::single_user());
        let life = hub::CERTIFICATE_LIFE;
        let encryption = hub::EncryptionArgs::default();
        let series_limit = kogge_hub::SERIES_LIMIT;
        let flags = Vec::new();
        let setup = hub::Setup {
            allows_directories: true,
            copies: kogge_hub::SourceCopies::default(),
            life,
            tenancy,
            encryption,
            audit: None,
            series_limit,
            flags,
        };
        let mut hub = hub::start(dir, setup).await?;
        hub.archive_events(dir.join(hub::archive::DIR), kogge_archive::Bounds::default());
        let options = ServerOptions {
            name: CONTEXT,
            pki: &dir.join("hub/pki"),
            address: ADDRESS,
            port: args.port.map_or(Port::Preferred(hub::PORT), Port::Exact),
            names: &[],
        };
        let console_token = Uuid::new_v4().to_string();
        let mut extensions = hub.extensions();
        let admin = User::new(ADMIN, [CLUSTER_ADMINS.to_owned()]);
        extensions.tokens.push(Arc::new(StaticTokens([(console_token.clone(), admin)].into())));
        let console = console::Team::new(None);
        let endpoint =
            serving::serve(hub.server(), &options, console.add_to(extensions), clock::now())
                .await?;
        console.connect_to(&endpoint);
        writeln!(
            out,
            "hub      {}{}",
            endpoint.admin.server,
            port_note(&endpoint, hub::PORT, args.port)
        )?;
        hub::print_recovery(&hub, out)?;
        let mut members = Vec::new();
        for number in 1..=args.members {
            let is_outdated = args.demo == Some(Demo::All) && number == args.members;
            let member =
                Member::start(dir, number, args.port_for(hub::PORT + number), is_outdated).await?;
            writeln!(out, "{:8} {}  {}", member.name, member.url(), member.region)?;
            members.push(member);
        }
        let client = kogge_client::from_service(hub.server().local(User::system("kogge-up")));
        objects::join(&client, &members).await?;
        write_kubeconfig(dir, &endpoint.admin, &cluster_names(&client).await?)?;
        let gossip = hub::gossip(&hub, dir, endpoint.address, None, &[]).await?;
        // Before the sample is written, so that no event reports a lack of clusters.
        ready::wait(&client, &[ready::clusters(&members)], out).await?;
        let hub = Arc::new(hub);
        let mut outages = Outages {
            hub: hub.clone(),
            client: client.clone(),
            fleet: gossip,
            gossips: BTreeMap::new(),
        };
        for member in &members {
            outages.start_gossip(dir, &member.name);
        }
        objects::sample(&client, dir, clock::now()).await?;
        if let Some(demo) = args.demo {
            demo.apply(&client, dir, out).await?;
        }
        writeln!(out, "Git      {}", dir.join("my-project").display())?;
        ready::wait(&client, &ready::sample(), out).await?;
        Ok(Self { hub, endpoint, members, outages, console_token })
    }

    /// Stops the hub's API first, so that no client sees half a fleet, then the hub, then its
    /// members.
    async fn stop(self) {
        self.endpoint.serving.stop().await;
        drop(self.outages);
        drop(self.hub);
        for mut member in self.members {
            member.stop().await;
        }
    }
}

/// Writes the contexts that `kogge kubeconfig` would write for the hub's administrator.
fn write_kubeconfig(dir: &Path, admin: &Entry, clusters: &[String]) -> anyhow::Result<()> {
    let access = Access::of(&kubeconfig::build(std::slice::from_ref(admin)), None)?;
    let contexts = Contexts { access: &access, clusters, prefix: "", overwrite: false };
    let mut config = contexts.merge(serde_json::json!({}))?;
    kubeconfig::record_direct(&mut config, dir);
    kubeconfig::write(&dir.join("kubeconfig"), &config)
}

fn port_note(endpoint: &serving::Endpoint, default: u16, port: Option<u16>) -> String {
    if port.is_some() || endpoint.serving.address().port() == default {
        return String::new();
    }
    format!("  (port {default} is taken)")
}

/// Deletes the fleet of earlier runs. Fails if it is running.
fn delete_fleet(dir: &Path, yes: bool) -> anyhow::Result<()> {
    let paths: Vec<PathBuf> =
        OWN.map(|it| dir.join(it)).into_iter().filter(|it| it.exists()).collect();
    if paths.is_empty() {
        return Ok(());
    }
    // Fails if another process uses the store.
    if dir.join("hub/store").exists() {
        Embedded::check_unused(&dir.join("hub/store"))?;
    }
    if !yes {
        confirm(dir)?;
    }
    for path in paths {
        let removed =
            if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) };
        removed.with_context(|| format!("could not remove {}", path.display()))?;
    }
    Ok(())
}

fn confirm(dir: &Path) -> anyhow::Result<()> {
    if !io::stdin().is_terminal() {
        bail!("--fresh deletes the fleet in {}; add --yes to confirm", dir.display());
    }
    eprint!("Delete the fleet in {}, including its Git repository? [y/N] ", dir.display());
    let mut answer = String::new();
    io::stdin().lock().read_line(&mut answer).context("could not read the answer")?;
    if !matches!(answer.trim(), "y" | "Y" | "yes") {
        bail!("nothing was deleted");
    }
    Ok(())
}
