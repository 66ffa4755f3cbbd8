//! `kogge trust`: gives namespaces the hub's own rights, or takes them away.

use std::io::Write;

use anyhow::{Context as _, bail};
use kogge_model::well_known::SYSTEM_NAMESPACE;
use kogge_owners::tenancy::trust;

use crate::kubeconfig::Target;

/// Give a namespace's Kustomizations and HelmReleases admin rights in the whole fleet
///
/// A user who may write one in that namespace then administers the fleet. The trust ends when the
/// namespace is deleted. Without a namespace, the command lists the trusted ones.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Namespaces of the hub
    #[arg(value_name = "NAMESPACE")]
    namespaces: Vec<String>,
    /// Take the rights away; running workloads continue
    #[arg(long, requires = "namespaces")]
    revoke: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.access()?.client().await?;
    let names = &args.namespaces;
    let trusted = trust::list(&hub).await.context("could not read the trusted namespaces")?;
    if names.is_empty() {
        for name in [SYSTEM_NAMESPACE].into_iter().chain(trusted.iter().map(String::as_str)) {
            writeln!(out, "{name}")?;
        }
        return Ok(());
    }
    if names.iter().any(|it| it == SYSTEM_NAMESPACE) {
        bail!("{SYSTEM_NAMESPACE} is always trusted, so nothing was changed");
    }
    let state = if args.revoke {
        if let Some(other) = names.iter().find(|it| !trusted.contains(it)) {
            bail!("namespace {other} is not trusted, so nothing was changed; see: kogge trust");
        }
        trust::remove(&hub, names).await?;
        "is no longer trusted"
    } else {
        trust::add(&hub, names).await.context("no namespace was trusted")?;
        "is trusted; whoever may write a Kustomization there administers the fleet"
    };
    for name in names {
        writeln!(out, "namespace/{name} {state}")?;
    }
    Ok(())
}
