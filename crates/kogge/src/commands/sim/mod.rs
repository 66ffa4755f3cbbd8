//! `kogge sim`: simulates an outage, nodes on a real cluster, and the gossip of a fleet.

mod gossip;
mod outage;

use std::{io::Write, path::PathBuf, time::Duration};

use anyhow::{Context as _, bail};
use kogge_client::Client;
use kogge_model::{ParseQuantityError, Quantity, object};
use kogge_sim::{KubeletListener, NodesConfig, PROVIDER, PreparedGroup};
use serde_json::Value;
use tokio::{
    signal::unix::{SignalKind, signal},
    time::timeout,
};

use crate::{clock, commands::maintenance::Clusters, flags, kubeconfig, stop::Stop};

/// Time to unregister the metrics after Ctrl-C.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Simulate an outage, nodes on a real cluster, or the gossip of a large fleet
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Stop clusters of `kogge up`, to try failover
    ///
    /// Their API servers and their gossip stop. The hub declares them dead after five seconds.
    Fail(Clusters),
    /// Start failed clusters of `kogge up` again, with the objects that they had
    Recover(Clusters),
    Nodes(Nodes),
    Gossip(gossip::Args),
}

/// Add simulated nodes to a real cluster
///
/// Pods that are scheduled to these nodes are reported as running, but no container is started. The
/// nodes belong to a NodeGroup on the cluster: change its spec.desiredSize, or let a
/// ClusterAutoscaler do it.
#[derive(Debug, clap::Args)]
struct Nodes {
    /// Kubeconfig of the cluster
    #[arg(long, value_name = "FILE")]
    kubeconfig: PathBuf,
    /// Context in the kubeconfig [default: the current one]
    #[arg(long)]
    context: Option<String>,
    /// Name of the node group
    #[arg(long, default_value = "sim", value_parser = flags::dns_label)]
    group: String,
    /// Number of nodes at the start
    #[arg(long = "nodes", default_value_t = 1)]
    initial: u32,
    /// Largest number of nodes
    #[arg(long, default_value_t = 10)]
    max: u32,
    /// CPU of each node
    #[arg(long, default_value = "4", value_parser = quantity)]
    cpu: String,
    /// Memory of each node
    #[arg(long, default_value = "16Gi", value_parser = quantity)]
    memory: String,
    /// Milliseconds from scheduling a pod until it runs
    #[arg(long, default_value_t = 0, value_name = "MS")]
    start_delay: u64,
    /// Serve metrics for `kubectl top` if the cluster has none
    ///
    /// This registers an APIService until the command stops. The cluster's API server must run on
    /// this machine.
    #[arg(long)]
    metrics: bool,
    /// Do not create a default StorageClass on a cluster that has none
    #[arg(long)]
    no_storage_class: bool,
}

impl Args {
    /// Returns whether the command runs until it is stopped.
    pub fn serves(&self) -> bool {
        matches!(self.command, Command::Nodes(_))
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.command {
        Command::Fail(clusters) => outage::run(clusters, true, out).await,
        Command::Recover(clusters) => outage::run(clusters, false, out).await,
        Command::Nodes(args) => nodes(args, out).await,
        Command::Gossip(args) => gossip::run(args, out),
    }
}

async fn nodes(args: &Nodes, out: &mut dyn Write) -> anyhow::Result<()> {
    if args.initial > args.max {
        bail!("--nodes {} is more than --max {}; increase --max too", args.initial, args.max);
    }
    let mut stop = Stop::listen()?;
    let client = kubeconfig::from_file(&args.kubeconfig, args.context.as_deref()).await?;
    let version = client.raw("/version").await.context("the cluster does not answer")?;
    tracing::debug!(version, "the cluster answers");
    let mut group = kogge_sim::default_group();
    group.name.clone_from(&args.group);
    group.initial = args.initial;
    group.max = args.max;
    group.capacity.insert("cpu".into(), args.cpu.clone());
    group.capacity.insert("memory".into(), args.memory.clone());
    let groups = vec![group];
    let prepared = kogge_sim::prepare(&client, &groups).await;
    for it in prepared.with_context(|| format!("could not create node group {}", args.group))? {
        refuse_foreign(&it.group)?;
        writeln!(out, "{}. After Ctrl-C, the nodes become NotReady", summary(&it))?;
    }
    if !args.no_storage_class {
        match kogge_sim::ensure_default_class(&client).await {
            Ok(true) => writeln!(out, "created the default StorageClass standard")?,
            Ok(false) => {}
            Err(error) => tracing::warn!(error = error.chain(), "could not add a StorageClass"),
        }
    }
    out.flush()?;
    let config = NodesConfig {
        client,
        groups,
        faults: kogge_sim::Faults::default(),
        start_delay: Duration::from_millis(args.start_delay),
        now: clock::now,
    };
    simulate(args, config, &mut stop, out).await
}

/// Runs the nodes until the command is stopped.
async fn simulate(
    args: &Nodes,
    config: NodesConfig,
    stop: &mut Stop,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let listener = KubeletListener::bind(clock::now()).await?;
    let client = config.client.clone();
    let port = listener.port();
    // A closed terminal must not leave the APIService behind.
    let mut hangup = args.metrics.then(|| signal(SignalKind::hangup())).transpose()?;
    let result = tokio::select! {
        () = stop.requested() => Ok(()),
        Some(()) = async { hangup.as_mut()?.recv().await } => Ok(()),
        () = kogge_sim::run_nodes(config, listener) => Ok(()),
        Err(error) = register_metrics(&client, port, out), if args.metrics => Err(error),
    };
    if !args.metrics {
        return result;
    }
    let failed = "could not unregister the metrics; run \
        `kubectl delete apiservice v1beta1.metrics.k8s.io`";
    let removed = timeout(CLEANUP_TIMEOUT, kogge_sim::unregister_metrics(&client, port)).await;
    result.and(removed.context(failed).and_then(|it| it.context(failed)))
}

async fn register_metrics(client: &Client, port: u16, out: &mut dyn Write) -> anyhow::Result<()> {
    let registered = kogge_sim::register_metrics(client, port).await;
    if registered.context("could not serve metrics; the API server must run on this machine")? {
        writeln!(out, "serving metrics for kubectl top")?;
    } else {
        writeln!(out, "the cluster already has a metrics API and keeps it")?;
    }
    Ok(out.flush()?)
}

/// Parses a quantity of Kubernetes that is more than 0.
fn quantity(text: &str) -> Result<String, String> {
    let amount: Quantity = text.parse().map_err(|error: ParseQuantityError| error.to_string())?;
    if amount.is_negative() || amount.is_zero() {
        return Err("it must be more than 0".to_owned());
    }
    Ok(text.to_owned())
}

/// Refuses a group that belongs to another provider, since its nodes are real.
fn refuse_foreign(group: &Value) -> anyhow::Result<()> {
    let provider = object::text(group, "/spec/provider");
    if provider != PROVIDER {
        let name = object::name(group);
        bail!("node group {name} belongs to provider {provider:?}; choose another with --group");
    }
    Ok(())
}

/// Describes the group as it is on the cluster, since an existing group keeps its settings.
fn summary(prepared: &PreparedGroup) -> String {
    let group = &prepared.group;
    let number = |path: &str| object::number(group, path).unwrap_or(0);
    let most = number("/spec/maxSize");
    let nodes = number("/spec/desiredSize").min(most);
    let nodes = if nodes == 1 { "1 node".to_owned() } else { format!("{nodes} nodes") };
    let name = object::name(group);
    if prepared.is_new {
        return format!("{nodes} in group {name}");
    }
    let capacity = |resource: &str| {
        object::text(group, &format!("/spec/template/capacity/{resource}")).to_owned()
    };
    let cpu = capacity("cpu");
    let memory = capacity("memory");
    format!(
        "group {name} already exists and keeps its settings: \
         {nodes}, at most {most}, each with cpu {cpu} and memory {memory}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_must_be_above_zero() {
        for good in ["4", "500m", "16Gi"] {
            assert_eq!(quantity(good), Ok(good.to_owned()));
        }
        for bad in ["lots", "", "0", "-1", "4 CPU"] {
            assert!(quantity(bad).is_err(), "{bad}");
        }
    }
}
