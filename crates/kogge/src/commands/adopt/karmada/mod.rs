//! `kogge adopt karmada`: moves an estate from Karmada to the hub while its pods keep running.
//!
//! Reading order: `estate` reads Karmada, and `clusters` reaches its clusters. `plan` loads the
//! estate into a hub in memory. `observe` tries that hub's works on the clusters with dry runs, and
//! `decide` chooses an action for each object. `report` prints the plan. Then `handover` writes to
//! the clusters and `copy` to the hub. `marks` lists Karmada's labels and annotations.
//!
//! The command never writes to Karmada's API server. Each write can be repeated.

mod clusters;
mod copy;
mod decide;
mod estate;
mod handover;
mod imports;
mod marks;
mod observe;
mod plan;
mod report;
#[cfg(test)]
mod tests;

use std::{io::Write, path::PathBuf};

use anyhow::{Context as _, bail, ensure};
use kogge_client::Client;

use self::plan::Plan;
use super::requests::all;
use crate::kubeconfig;

/// Take over Karmada's clusters, policies and workloads, without restarting a pod
///
/// Without --yes the command prints its plan and changes nothing. With --yes it joins the clusters,
/// makes Karmada's access to them read-only, and copies policies and templates to the hub. Each
/// workload keeps its clusters and its replicas on each. Nothing is deleted.
///
/// If the plan has risks, such as an object that would change on a cluster, the command lists them
/// and exits with 1. An interrupted run can be repeated.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Kubeconfig of Karmada's API server, with the right to read everything
    #[arg(long, value_name = "FILE")]
    karmada_kubeconfig: PathBuf,
    /// Context in Karmada's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    karmada_context: Option<String>,
    /// Kubeconfig of a cluster, in place of Karmada's credentials. Clusters in pull mode need it.
    /// Can be repeated
    #[arg(long, value_name = "NAME=FILE", value_parser = named_file)]
    cluster_kubeconfig: Vec<(String, PathBuf)>,
    /// Carry the plan out
    #[arg(long)]
    yes: bool,
    /// Accept the risks that the plan lists. Pods may restart
    #[arg(long)]
    force: bool,
}

fn named_file(text: &str) -> Result<(String, PathBuf), &'static str> {
    let (name, file) = text.split_once('=').ok_or("write NAME=FILE")?;
    Ok((name.to_owned(), file.into()))
}

pub async fn run(args: &Args, hub: &Client, out: &mut dyn Write) -> anyhow::Result<()> {
    let context = args.karmada_context.as_deref();
    let karmada = kubeconfig::from_file(&args.karmada_kubeconfig, context).await?;
    copy::check_hub(hub).await?;
    let plan = Plan::new(&karmada, hub, &args.cluster_kubeconfig).await?;
    write!(out, "{}", report::text(&plan))?;
    ensure!(
        args.force || plan.risks.is_empty(),
        "the plan has risks, so nothing was changed; resolve them, or accept them with --force"
    );
    if !args.yes {
        return Ok(writeln!(out, "Nothing was changed. To carry this plan out, add --yes")?);
    }
    let done = apply(args, (&karmada, hub), plan, out).await;
    done.context("the takeover is incomplete; run the command again to finish it")
}

async fn apply(
    args: &Args,
    (karmada, hub): (&Client, &Client),
    printed: Plan,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    for cluster in &printed.clusters {
        cluster.join(hub).await?;
    }
    writeln!(out, "The clusters are ready in the fleet")?;
    all(printed.clusters.iter().map(clusters::Cluster::lock_karmada_out)).await?;
    if printed.clusters.iter().all(|it| it.missing_role.is_none()) {
        writeln!(out, "Karmada's access to the clusters is read-only")?;
    }
    // Karmada could change the clusters until now.
    let plan = Plan::new(karmada, hub, &args.cluster_kubeconfig).await?;
    if let Some(risk) = plan.risks.difference(&printed.risks).next() {
        bail!("the estate has changed since the plan: {risk}");
    }
    let is_new = |name: &&String| !printed.steps.contains_key(*name);
    if let Some(name) = plan.steps.keys().find(is_new) {
        bail!("the estate has changed since the plan: cluster {name} is new");
    }
    // The agents find no conflict if the objects are theirs before the hub has the templates.
    for cluster in &plan.clusters {
        handover::apply(&cluster.client, &plan.steps[&cluster.name]).await?;
    }
    if let Some((key, why)) = copy::write(hub, &plan.items, false).await?.first_key_value() {
        bail!("the hub refuses {key}: {why}");
    }
    writeln!(out, "The hub has the policies and templates")?;
    for cluster in &plan.clusters {
        handover::wait_for_agent(cluster, &plan.steps[&cluster.name]).await?;
    }
    Ok(writeln!(
        out,
        "kogge manages the estate. Point your tools at the hub, then uninstall Karmada"
    )?)
}
