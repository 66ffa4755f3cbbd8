//! `kogge check resilience`: asks the hub for the effect of each single loss.

use std::io::Write;

use anyhow::bail;
use kogge_plan::{Loss, Request};

use super::verdict::Failed;
use crate::{commands::preview, kubeconfig::Target, output::Output, progress};

/// Check that the fleet survives the loss of each cluster, each zone and each region
///
/// A loss is survived if every workload keeps running, with all of its divided replicas. The
/// annotation kogge.dev/may-fail=true exempts a workload. `kogge plan --lose` explains one loss.
///
/// The exit status is 3 if a loss is not survived, and 4 if you may not get every workload.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Also exit with 3 if the moves after a loss would wait for an approval
    #[arg(long)]
    strict: bool,
    #[command(flatten)]
    output: Output,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = target.access()?.client().await?;
    let plan = progress::show("Planning", preview::plan(&hub, &Request::Resilience)).await?;
    let written = args.output.write(&plan, &kogge_plan::overview(&plan), out);
    // A closed pipe must not turn problems into success.
    if plan.losses.iter().any(|it| !Loss::is_survived(it) || (args.strict && it.held.is_some())) {
        bail!(Failed::Problems);
    } else if plan.incomplete {
        bail!(Failed::NotAssessable);
    }
    written
}
