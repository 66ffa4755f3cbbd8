//! `kogge agent`: runs the agent of a cluster, which connects to the hub and works on while the hub
//! is down.
//!
//! Reading order: this file starts and stops the agent, `startup` finds its identity, `enroll` gets
//! certificates with a `request` each, `identity_secret` keeps a copy of them, `cluster`,
//! `hub_client` and `hub_proxy` connect to both ends. `upkeep` has the loops beside the agent.
//! `status` serves health checks and `metrics`. `standby` waits while another agent serves the
//! cluster. `nodes` chooses the provider of nodes.

pub mod cluster;
mod enroll;
mod gossip;
mod hub_client;
mod hub_proxy;
mod identity_secret;
mod metrics;
mod nodes;
mod request;
mod standby;
mod startup;
pub mod status;
mod upkeep;

use std::{
    fmt,
    io::Write,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, anyhow};
use kogge_agent::{
    AccessTap, CachedLink, Config, GossipTap, Namespaces,
    election::Leadership,
    identity::Identity,
    remote_link::{Dismissal, RemoteLink},
    summary::SummaryLink,
};
use kogge_client::Client;
use kogge_provider::Provider;
use tokio::sync::watch;

use self::{
    cluster::Cluster,
    hub_proxy::HubProxy,
    identity_secret::ObjectName,
    metrics::AgentMetrics,
    status::Status,
    upkeep::{remember, remembered, renew_for_ever, report_route},
};
use super::{join, unjoin};
use crate::{clock, data_dir, flags, stop::Stop};

/// Run the agent of a cluster
///
/// The agent connects to the hub, applies the objects that the hub places on this cluster, and
/// deletes those that the hub no longer places there. Use it where the hub cannot reach the
/// cluster. The first start needs --hub and a token; `kogge token create` prints the complete
/// command. The agent keeps both for later starts. The token sets the cluster's labels, region,
/// zone and provider. The flags here count only with a token from `kogge token create
/// --any-labels`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Address of the hub, or several of its replicas as URL,URL. Each replica's certificate must
    /// have the first one's name
    #[arg(long, value_name = "URL")]
    hub: Option<String>,
    /// One-time token, from `kogge token create`. It shows up in the process list: see --token-file
    #[arg(long, env = "KOGGE_TOKEN", hide_env_values = true)]
    token: Option<Secret>,
    /// File that contains the token, or - for standard input
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    token_file: Option<PathBuf>,
    /// Kubeconfig of the cluster [default: $KUBECONFIG, ~/.kube/config, the pod's ServiceAccount]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// Context in the kubeconfig [default: the current one]
    #[arg(long)]
    context: Option<String>,
    /// Name of the cluster in the fleet [default: the name of the context]
    #[arg(long, value_parser = flags::cluster_name)]
    name: Option<String>,
    /// Directory for the agent's data [default: $XDG_DATA_HOME/kogge/agent]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Secret on the cluster for a copy of the agent's identity, so that a new pod needs no token
    #[arg(long, value_name = "NAMESPACE/NAME")]
    identity_secret: Option<ObjectName>,
    /// Namespaces, as a,b, in which the agent manages objects [default: all]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = flags::dns_label)]
    namespaces: Vec<String>,
    /// Change nothing on the cluster but the agent's own Lease and Secret, whatever the hub sends.
    /// Each start needs this flag
    #[arg(long, conflicts_with_all = ["label_leader", "node_provider"])]
    read_only: bool,
    #[command(flatten)]
    standby: standby::StandbyArgs,
    #[command(flatten)]
    facts: join::Facts,
    #[command(flatten)]
    gossip: gossip::GossipArgs,
    #[command(flatten)]
    nodes: nodes::NodeArgs,
}

/// A secret text, which `Debug` leaves out.
#[derive(Clone)]
struct Secret(String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self(text)
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut stop = Stop::listen()?;
    let dir = match &args.data_dir {
        Some(dir) => dir.clone(),
        None => data_dir::default()?.join("agent"),
    };
    data_dir::create(&dir)?;
    let _lock = data_dir::lock(&dir, "agent")?;
    let status = Status::default();
    tokio::select! {
        () = status.serve(args.gossip.status_address) => Ok(()),
        ended = Box::pin(lead_and_serve(&dir, args, &status, &mut stop, out)) => ended,
    }
}

const REPLACED: &str = "another agent has taken the Lease";

/// The inputs of an agent that serves its cluster.
struct Running<'a> {
    dir: &'a Path,
    args: &'a Args,
    status: &'a Status,
    cluster: &'a Cluster,
    /// `None` without an election.
    leadership: Option<&'a Leadership>,
    provider: Option<Arc<dyn Provider>>,
}

/// Waits for the Lease, if there is one, and releases it however the agent ends.
async fn lead_and_serve(
    dir: &Path,
    args: &Args,
    status: &Status,
    stop: &mut Stop,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let mut cluster = Cluster::connect(args.kubeconfig.as_deref(), args.context.as_deref()).await?;
    if args.read_only {
        cluster.lock(args.identity_secret.as_ref(), args.standby.lease());
    }
    let provider = args.nodes.provider(&cluster).await?;
    let hub = args.hubs().into_iter().next();
    let leadership = tokio::select! {
        () = stop.requested() => return Ok(()),
        leadership = Box::pin(args.standby.lead(dir, &cluster, hub.as_deref(), status)) => leadership?,
    };
    if let Some(leadership) = &leadership {
        cluster.client = leadership.client();
    }
    let running =
        Running { dir, args, status, cluster: &cluster, leadership: leadership.as_ref(), provider };
    let ended = tokio::select! {
        () = running.lost_lease() => Err(anyhow!(REPLACED)),
        ended = Box::pin(running.join_and_serve(stop, out)) => ended,
    };
    if let Some(leadership) = leadership {
        leadership.release().await;
    }
    ended
}

impl Running<'_> {
    async fn lost_lease(&self) {
        match self.leadership {
            Some(leadership) => leadership.lost().await,
            None => std::future::pending().await,
        }
    }

    /// Returns when the hub has a newer leader. A leader without its API server cannot read that in
    /// the Lease. One that renews stays, since the terms of a deleted Lease begin again.
    async fn replaced(&self, remote: &RemoteLink) {
        let is_successor =
            |term| self.leadership.is_some_and(|it| it.term() < term && !it.is_safe());
        remote.replaced(is_successor).await;
    }

    async fn join_and_serve(&self, stop: &mut Stop, out: &mut dyn Write) -> anyhow::Result<()> {
        let (identity, secret) = tokio::select! {
            () = stop.requested() => return Ok(()),
            ready = self.args.identity_with_secret(self.dir, self.cluster) => ready?,
        };
        let saving = async {
            match secret {
                Some(secret) => secret.follow(self.dir).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = saving => Ok(()),
            ended = Box::pin(self.serve(identity, stop, out)) => ended,
        }
    }

    /// Runs the agent until the process is stopped or the cluster leaves the fleet.
    async fn serve(
        &self,
        identity: Identity,
        stop: &mut Stop,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let Self { dir, args, cluster, .. } = *self;
        let name = identity.name.clone();
        let hub = identity.hub.clone();
        let proxy = Arc::new(HubProxy::open(&hub, &identity.other_hubs).await?);
        let client = hub_client::certified(&identity, &proxy).await?;
        let remote = Arc::new(RemoteLink::new(&name, &identity.hub_id, client, remembered(dir)));
        let cached = Arc::new(CachedLink::open(remote.clone(), dir, &identity.hub_id)?);
        let metrics = AgentMetrics::new(&identity, cached.clone(), remote.clone(), proxy.clone());
        let metrics = Arc::new(metrics);
        self.status.set_running(metrics.clone());
        let (tap, announcements) = GossipTap::new(metrics.clone());
        let tap = Arc::new(tap);
        let term = self.leadership.map(Leadership::term);
        let summary = Arc::new(SummaryLink::new(tap.clone(), args.standby.pod(dir), term));
        let api_servers = args.standby.api_servers(cluster);
        let (_running, stopped) = watch::channel(());
        let client = cluster.client.clone();
        let access = Arc::new(AccessTap::new(summary.clone()));
        let config =
            Config { cluster: name.clone(), client, link: access.clone(), now: clock::now };
        let agent = identity.clone();
        let (lost, lost_clusters) = watch::channel(None);
        let namespaces = Namespaces::new(args.namespaces.clone());
        let own_secret = args.identity_secret.as_ref().map(|it| it.name.as_str());
        writeln!(out, "{name} is a member of the fleet at {hub}")?;
        out.flush()?;
        tokio::select! {
            () = self.hand_over(stop, &summary, &remote) => proxy.leave_gossip().await,
            () = kogge_agent::run_in(config, namespaces.clone(), lost_clusters, stopped) => {}
            () = upkeep::find_lost(&proxy, &remote, &lost) => {}
            () = metrics.run() => {}
            () = summary.run(&cluster.client, &api_servers) => {}
            () = renew_for_ever(dir, identity, &remote, &proxy, &metrics) => {}
            () = gossip::run(&args.gossip, dir, &agent, &proxy, announcements) => {}
            () = report_route(&proxy, &remote, &tap) => {}
            // A leader that may have been replaced would displace the tunnel of the new one.
            () = self.while_safe(|| remote.serve_tunnel(&cluster.client, own_secret)) => {}
            () = Box::pin(self.while_safe(|| access.while_managed(|| self.drive_provider()))) => {}
            () = self.replaced(&remote) => return Err(anyhow!(REPLACED)),
            () = remember(dir, &remote) => {}
            dismissal = remote.dismissed() => {
                cached.forget()?;
                let client = &cluster.client;
                let client = if access.is_read_only() { client.read_only() } else { client.clone() };
                return leave(&agent, &dismissal, &client, &namespaces, out).await;
            }
        }
        Ok(())
    }

    /// Runs a task that only one agent of the cluster may run at a time.
    async fn while_safe<Task: Future<Output = ()>>(&self, start: impl Fn() -> Task) {
        match self.leadership {
            Some(leadership) => leadership.while_safe(start).await,
            None => start().await,
        }
    }

    async fn drive_provider(&self) {
        let Some(provider) = self.provider.clone() else { return std::future::pending().await };
        let client = self.cluster.client.clone();
        let settings = self.args.nodes.settings();
        kogge_provider::run(client, provider, settings, clock::now).await;
    }

    /// Returns after a signal, when the hub keeps its requests for the next agent.
    async fn hand_over(&self, stop: &mut Stop, summary: &SummaryLink, remote: &RemoteLink) {
        stop.requested().await;
        if summary.has_successor() && self.leadership.is_none_or(Leadership::is_safe) {
            remote.announce_handover().await;
        }
    }
}

/// Removes kogge's labels from the cluster, unless another agent or hub serves it. The workloads
/// keep running.
async fn leave(
    Identity { name, hub_id, .. }: &Identity,
    Dismissal { why, has_left }: &Dismissal,
    member: &Client,
    namespaces: &Namespaces,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    if !has_left {
        writeln!(out, "this agent is no longer needed: {why}")?;
        return Ok(());
    }
    // The labels and the inventory may be those of a hub that manages the cluster.
    let is_foreign = matches!(kogge_agent::owner(member).await, Ok(Some(it)) if it != *hub_id);
    let has_labels = !member.is_read_only() && !is_foreign;
    let released = if has_labels { unjoin::release(member, namespaces).await } else { Ok(()) };
    released.with_context(|| {
        format!("{name} has left the fleet ({why}), but kogge's labels could not be removed")
    })?;
    let mode = if member.is_read_only() { " --read-only" } else { "" };
    writeln!(
        out,
        "{name} has left the fleet ({why}); its workloads keep running. To join again, create a \
         token: {}{mode}",
        kogge_model::command!("kogge token create {}", name)
    )?;
    Ok(())
}
