//! `kogge unjoin`: removes a cluster from the fleet, and leaves its workloads there.

mod read_only;

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use kogge_agent::Namespaces;
use kogge_api::{
    Condition,
    condition::READY,
    find_condition,
    fleet::{Cluster, Federation, SyncMode},
    kind::{CLUSTER, FEDERATION},
    read, reason,
};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};
use serde_json::Value;

use crate::{
    kinds::{readable, served},
    kubeconfig::Target,
};

/// Remove a cluster from the fleet. Its workloads keep running
///
/// Deletes the Cluster object on the hub, and kogge's labels, account and roles on the cluster.
/// The cluster's workloads are not deleted, and the hub no longer updates them. On a read-only
/// cluster, the account goes only with --cluster-kubeconfig, or by the printed command.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the cluster in the fleet
    name: String,
    /// Remove the cluster even if it cannot be reached; kogge's labels then stay on it
    #[arg(long)]
    force: bool,
    /// Kubeconfig of a read-only cluster, with the rights of cluster-admin, to delete the hub's account
    #[arg(long, value_name = "FILE")]
    cluster_kubeconfig: Option<PathBuf>,
    /// Context in the cluster's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT", requires = "cluster_kubeconfig")]
    cluster_context: Option<String>,
    /// Check the request, but change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let name = &args.name;
    refuse_listed(&hub, name).await?;
    let clusters = served(&hub, CLUSTER).await?;
    crate::selection::check_clusters(&hub, std::slice::from_ref(name))
        .await
        .with_context(|| format!("could not read cluster {name} from the hub"))?;
    let cluster = hub
        .get(&clusters, "", name)
        .await
        .with_context(|| format!("could not read cluster {name} from the hub"))?;
    // `connect` reports a Cluster that cannot be read, so that --force can remove it.
    let typed: Cluster = read(&cluster).unwrap_or_default();
    if typed.spec.is_read_only() && typed.spec.sync_mode == SyncMode::Push {
        return read_only::run(args, &hub, &typed, out).await;
    }
    ensure!(
        args.cluster_kubeconfig.is_none(),
        "--cluster-kubeconfig is only for a read-only cluster that the hub dials; leave it out"
    );
    if args.dry_run {
        return Ok(writeln!(
            out,
            "{name} would leave the fleet; its workloads would keep running, without kogge's labels and the roles of its backups"
        )?);
    }
    if typed.spec.sync_mode == SyncMode::Pull {
        // The hub notifies the cluster's agent, which then stops.
        ignore_missing(hub.delete(&clusters, "", name, &DeleteOptions::default()).await)?;
        writeln!(out, "{name} left the fleet; its agent stops, its workloads keep running")?;
        writeln!(out, "To remove the agent's own account and roles, uninstall its chart")?;
        let is_ready =
            find_condition(&typed.status.conditions, READY).is_some_and(Condition::is_true);
        if !is_ready && !typed.spec.is_read_only() {
            writeln!(
                out,
                "{name} is not ready, so its agent may go on repairing its objects until it reaches the hub; to end that now, uninstall the agent"
            )?;
        }
        return Ok(());
    }
    let member = match connect(&hub, &cluster).await {
        Ok(member) => Some(member),
        Err(error) if args.force => {
            writeln!(out, "{name} cannot be reached, so kogge's labels stay on it: {error:#}")?;
            None
        }
        Err(error) => {
            let hint = format!("{name} cannot be reached; to remove it anyway, add --force");
            return Err(error.context(hint));
        }
    };
    // The Cluster is deleted first: after that, no agent of the hub writes to the member.
    ignore_missing(hub.delete(&clusters, "", name, &DeleteOptions::default()).await)?;
    let secrets = Resource::secrets();
    let secret = kogge_join::secret_name(name);
    let deleted = hub.delete(&secrets, SYSTEM_NAMESPACE, &secret, &DeleteOptions::default()).await;
    // Labels of another hub, or of another Cluster of this hub, must stay.
    let cleaned = match member.filter(|_| !has_other_owner(&typed)) {
        Some(member) => clean(&member).await,
        None => Ok(None),
    };
    if let Ok(Some(kept)) = &cleaned {
        writeln!(out, "On {name}, {kept}")?;
    }
    // The command cannot be repeated without the Cluster, so one failure must not hide the other.
    let steps = [
        ignore_missing(deleted)
            .context(format!("Secret {SYSTEM_NAMESPACE}/{secret} stays on the hub")),
        cleaned.map(drop).context("kogge's labels or its account stay there"),
    ];
    let rest: Vec<_> =
        steps.into_iter().filter_map(Result::err).map(|it| format!("{it:#}")).collect();
    ensure!(rest.is_empty(), "{name} left the fleet, but {}", rest.join("; "));
    writeln!(out, "{name} left the fleet; its workloads keep running")?;
    Ok(())
}

/// Refuses a cluster that a Federation lists, since the hub would add it again.
async fn refuse_listed(hub: &Client, name: &str) -> anyhow::Result<()> {
    let federations = served(hub, FEDERATION).await?;
    for federation in readable::<Federation>(&hub.list(&federations, "", "").await?) {
        if federation.members.iter().any(|it| it.name == name) {
            let federation = federation.metadata.name;
            bail!("Federation {federation} lists {name}; remove it from that list first");
        }
    }
    Ok(())
}

fn has_other_owner(cluster: &Cluster) -> bool {
    let reasons = [reason::OWNED_BY_ANOTHER_HUB, reason::DUPLICATE];
    cluster.status.conditions.iter().any(|it| reasons.contains(&it.reason.as_str()))
}

/// Returns a client of the member, with the hub's credentials. Fails if the member does not
/// respond.
async fn connect(hub: &Client, cluster: &Value) -> anyhow::Result<Client> {
    let member = kogge_hub::member_client(hub, cluster).await.map_err(|it| anyhow!(it))?;
    member.raw("/version").await?;
    Ok(member)
}

/// Removes kogge's labels and account from the member. The account goes last, since these requests
/// use it. Returns the reason if kogge's namespace stays.
async fn clean(member: &Client) -> anyhow::Result<Option<String>> {
    kogge_agent::unmark(member).await?;
    Ok(kogge_hub::clean_member(member).await?)
}

/// Removes kogge's labels and inventory from a member. The namespace and the account stay, since
/// the cluster's agent may run in that namespace.
pub async fn release(member: &Client, namespaces: &Namespaces) -> anyhow::Result<()> {
    kogge_agent::unmark_in(member, namespaces).await?;
    let config_maps = Resource::config_maps();
    let options = DeleteOptions::default();
    let inventory = kogge_agent::INVENTORY;
    Ok(ignore_missing(member.delete(&config_maps, SYSTEM_NAMESPACE, inventory, &options).await)?)
}

/// Treats the deletion of a missing object as a success.
fn ignore_missing(result: Result<(), Error>) -> Result<(), Error> {
    match result {
        Err(error) if error.is_not_found() => Ok(()),
        other => other,
    }
}
