//! `kogge adopt karmada`: moves an estate from Karmada to the hub while its pods keep running.
//!
//! Reading order: `estate` reads Karmada, `clusters` reaches its clusters, and `plan` combines
//! them. `marks` lists Karmada's labels and annotations.
//!
//! The command never writes to Karmada's API server. Each write can be repeated.

mod clusters;
mod estate;
mod imports;
mod marks;
mod plan;
#[cfg(test)]
mod tests;

use std::{io::Write, path::PathBuf};

use anyhow::Context as _;
use kogge_client::Client;

use self::clusters::Access;
use super::{
    copy, named_file,
    requests::all,
    takeover::{self, Consent, INCOMPLETE},
};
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
    #[command(flatten)]
    consent: Consent,
}

pub async fn run(args: &Args, hub: &Client, out: &mut dyn Write) -> anyhow::Result<()> {
    let context = args.karmada_context.as_deref();
    let karmada = kubeconfig::from_file(&args.karmada_kubeconfig, context).await?;
    copy::check_hub(hub).await?;
    let (printed, access) = plan::new(&karmada, hub, &args.cluster_kubeconfig).await?;
    if !args.consent.accepts(&printed, out)? {
        return Ok(());
    }
    let done = async {
        takeover::join(&printed, hub, out).await?;
        all(access.iter().map(Access::lock_karmada_out)).await?;
        if access.iter().all(|it| it.missing_role.is_none()) {
            writeln!(out, "Karmada's access to the clusters is read-only")?;
        }
        // Karmada could change the clusters until now.
        let (plan, _) = plan::new(&karmada, hub, &args.cluster_kubeconfig).await?;
        takeover::hand_over(&plan, &printed, hub, out).await
    };
    done.await.context(INCOMPLETE)?;
    Ok(writeln!(
        out,
        "kogge manages the estate. Point your tools at the hub, then uninstall Karmada"
    )?)
}
