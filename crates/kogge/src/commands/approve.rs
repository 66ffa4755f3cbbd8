//! `kogge approve`: lists and approves held deletions, or the [`acceptance`] of a read-only cluster.

pub mod acceptance;
mod sync;

use std::io::Write;

use anyhow::{Context as _, bail};
use kogge_api::{fleet::Cluster, kind::CLUSTER, read};
use kogge_model::{ObjectKey, command, object};
use kogge_plan::{Hold, Request};
use serde_json::json;

use super::{follow::warn_in_recovery, preview::DryRun};
use crate::{kinds, kubeconfig::Target};

/// List and approve held deletions, or the first changes on a read-only cluster
///
/// Many deletions at once wait for an approval: on a cluster, of objects that left Git, or of
/// clusters that a Federation no longer lists. So do all changes on a read-only cluster that has
/// given kogge the rights to write. The command lists the changes on each cluster, and
/// then approves them without a question. For the Kustomization of an Argo CD Application, it starts a sync.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Object that waits for the approval: cluster/eu-1, kustomization/app, federation/prod
    #[arg(value_name = "KIND/NAME")]
    object: String,
    /// Name of the object, if the first argument is only its kind
    name: Option<String>,
    /// Namespace of a Kustomization [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let access = args.target.access()?;
    let hub = access.client().await?;
    let namespace = args.namespace.as_deref().or(access.namespace.as_deref()).unwrap_or("default");
    let (resource, found) =
        kinds::named_object(&hub, &args.object, args.name.as_deref(), namespace).await?;
    let key = ObjectKey::of(&found);
    let ObjectKey { namespace, name, .. } = &key;
    let cluster = read::<Cluster>(&found).ok().filter(|_| CLUSTER.matches(&key));
    if let Some(cluster) = cluster.filter(|it| it.spec.is_read_only()) {
        return acceptance::run(&hub, &cluster, &args.dry_run, out).await;
    }
    let mut holds = Hold::all_of(&found);
    holds.extend(Hold::optional_sync(&found));
    if let Some(hold) = holds.first().filter(|it| it.subject == "sync") {
        return sync::run(&hub, &found, hold, &args.dry_run, out).await;
    }
    let Some(hold) = holds.iter().find(|it| matches!(it.subject, "deletions" | "removal")) else {
        match holds.first().map(|it| it.subject) {
            Some("failover") => bail!("{key} holds a failover; use: kogge failover approve"),
            Some(_) => bail!("{key} holds a stage; use: kogge rollout approve"),
            None => bail!("{key} holds no deletions, so there is nothing to approve"),
        }
    };
    let approval = hold.approval(&found)?;
    if !args.dry_run.show(&hub, &Request::Approval(approval.clone()), out).await? {
        return Ok(());
    }
    // The list may have taken some time. The status of a Cluster changes often, so its hold counts.
    let now = hub.get(&resource, namespace, name).await?;
    if object::uid(&now) != object::uid(&found) || !Hold::all_of(&now).contains(hold) {
        bail!("the held deletions have changed meanwhile, so nothing was approved");
    }
    if now["spec"]["suspend"] == true {
        bail!("{key} is suspended and deletes nothing, so nothing was approved; resume it first");
    }
    let patch = json!({"metadata": {"annotations": {approval.annotation: approval.value}}});
    let written = hub.merge(&resource, namespace, name, None, &patch).await;
    written.with_context(|| format!("could not approve the deletions of {key}"))?;
    warn_in_recovery(&hub).await;
    writeln!(out, "the deletions of {key} are approved")?;
    Ok(writeln!(
        out,
        "They happen next. To follow them, run: {}",
        command!("kubectl get {} --watch", key)
    )?)
}
