//! `kogge adopt flux`: moves the objects of each cluster's Flux to the hub while its pods keep
//! running.
//!
//! The hub first gets the objects as they run. Its Kustomizations and HelmReleases start last, and
//! find nothing to change. The plan proves that: its hub in memory also fetches and applies Git.
//!
//! Reading order: `installation` reads one cluster, and `marks` and `manifest` one object. `estate`
//! combines the clusters, with `edits`, `policies`, `rights` and `risks`. `stop` ends Flux's work
//! on a cluster, and `start` begins that of a hub.

mod edits;
mod estate;
mod installation;
mod manifest;
mod marks;
mod plan;
mod policies;
mod rights;
mod risks;
mod start;
mod stop;
#[cfg(test)]
mod tests;

use std::{io::Write, path::PathBuf};

use anyhow::Context as _;
use kogge_client::Client;

use super::{
    copy, named_file,
    requests::all,
    takeover::{self, Consent, INCOMPLETE},
};

/// Take over the clusters and workloads of Flux, without restarting a pod
///
/// Without --yes the command prints its plan and changes nothing. With --yes it joins the clusters,
/// stops Flux on each, and moves sources, Kustomizations, HelmReleases and notifications to the hub.
/// New policies keep each object on its clusters. Nothing is deleted.
///
/// If the plan has risks, such as an object that would change on a cluster, the command lists them
/// and exits with 1. An interrupted run can be repeated.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name and kubeconfig of a cluster that runs Flux, with the rights of cluster-admin. Repeat it
    /// for each cluster
    #[arg(long, value_name = "NAME=FILE", value_parser = named_file, required = true)]
    cluster_kubeconfig: Vec<(String, PathBuf)>,
    #[command(flatten)]
    consent: Consent,
}

pub async fn run(args: &Args, hub: &Client, out: &mut dyn Write) -> anyhow::Result<()> {
    copy::check_hub(hub).await?;
    let (printed, _) = plan::new(hub, &args.cluster_kubeconfig).await?;
    if !args.consent.accepts(&printed, out)? {
        return Ok(());
    }
    let done = async {
        takeover::join(&printed, hub, out).await?;
        all(printed.clusters.iter().map(stop::apply)).await?;
        writeln!(out, "Flux applies and deletes nothing any more")?;
        // Flux could change the clusters until now.
        let (plan, start) = plan::new(hub, &args.cluster_kubeconfig).await?;
        takeover::hand_over(&plan, &printed, hub, out).await?;
        start.apply(hub).await
    };
    done.await.context(INCOMPLETE)?;
    Ok(writeln!(out, "kogge manages the estate. See: kubectl get kustomizations,helmreleases -A")?)
}
