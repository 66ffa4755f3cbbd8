//! `kogge recovery`: ends the recovery of a hub that lost its state.

use std::io::Write;

use anyhow::{Context as _, bail};
use kogge_engine::recovery::Recovering;
use kogge_protocol::RECOVERY_PATH;

use super::preview::DryRun;
use crate::kubeconfig::Target;

/// End the recovery of a hub that lost its state
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Confirm that the hub's objects are complete. Deletes objects that the hub lacks
    ///
    /// Ends the recovery of a hub that lost its state. The hub resumes placing, moving and deleting
    /// workloads. Objects that kogge manages on a cluster but that are missing from the hub are
    /// DELETED there, unless they may hold data. Restore the hub's objects first, and check the
    /// list of --dry-run. A large deletion still needs approval on each cluster.
    End(End),
}

#[derive(Debug, clap::Args)]
pub struct End {
    /// End the recovery although Kustomizations are not ready or policies have no effect
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let Command::End(args) = &args.command;
    end(args, out).await
}

pub async fn end(args: &End, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let failed = "could not read the hub's recovery state";
    let response = hub.raw(RECOVERY_PATH).await.context(failed)?;
    let recovering: Option<Recovering> = serde_json::from_str(&response).context(failed)?;
    let Some(recovering) = recovering else {
        bail!("the hub is not in recovery");
    };
    let listed = args.dry_run.list(&hub, &kogge_plan::Request::Recovery, out).await?;
    if args.dry_run.is_set() {
        return Ok(());
    }
    let query = if args.force { "?force=true" } else { "" };
    let ended = hub.post_bytes(&format!("{RECOVERY_PATH}{query}"), Vec::new()).await;
    let ended: serde_json::Value =
        serde_json::from_str(&ended.context("could not end the recovery")?).context(failed)?;
    writeln!(out, "The recovery since {:.0} has ended: {}", recovering.since, recovering.why)?;
    writeln!(out, "The hub places, moves and deletes workloads again")?;
    writeln!(out, "The clusters change next. To follow that, run: kogge check health")?;
    // The hub compares the clusters again, since they may have changed or the list may have failed.
    for warning in kogge_model::json::strings(&ended["warnings"]) {
        if !listed.warnings.iter().any(|it| it.message == warning) {
            eprintln!("warning: {warning}");
        }
    }
    Ok(())
}
