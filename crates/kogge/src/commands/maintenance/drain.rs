//! `kogge cordon`, `kogge drain` and `kogge uncordon`.

use std::{io::Write, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{condition::MAINTENANCE, reason};
use kogge_model::{command, duration, shell::Command, well_known::CORDON_TAINT};
use kogge_plan::{Loss, Request, maintenance::Step};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::{Clusters, POLL_INTERVAL, Selected};
use crate::{
    commands::{check::Failed, each::each, preview},
    output::Output,
};

/// Stop placing new pods on clusters
///
/// Running workloads stay, and still get their changes. New workloads and further replicas go to
/// other clusters. `kogge uncordon` ends that.
#[derive(Debug, clap::Args)]
pub struct Cordon {
    #[command(flatten)]
    clusters: Clusters,
}

/// End the cordon or the drain of clusters
///
/// Workloads that a drain has moved return. They start on the cluster before they stop elsewhere.
/// A Job stays on its new cluster, and so does a workload that has begun anew there without its data.
#[derive(Debug, clap::Args)]
pub struct Uncordon {
    #[command(flatten)]
    clusters: Clusters,
}

/// Move the workloads off clusters, for maintenance
///
/// The command prints its plan, and cordons the clusters. Replicas start on other clusters first.
/// When all of them are ready, the old ones are deleted. Workloads with data stay, and so do those
/// that run on every cluster of their policy. `kogge uncordon` undoes a drain.
///
/// The exit status is 3 if a workload that stays would be down or short of replicas without these
/// clusters.
#[derive(Debug, clap::Args)]
pub struct Drain {
    #[command(flatten)]
    clusters: Clusters,
    /// Delete the old replicas even if the new ones are not ready
    #[arg(long)]
    force: bool,
    /// Time to wait. The drain goes on afterwards [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_flag)]
    timeout: Option<Duration>,
    /// Return as soon as the drain has begun
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    #[command(flatten)]
    output: Output,
}

pub async fn cordon(args: &Cordon, out: &mut dyn Write) -> anyhow::Result<()> {
    let selected = args.clusters.select().await?;
    each(selected.names(), async |name| {
        take(&selected, name, Step::Cordon).await?;
        Ok(writeln!(out, "cluster/{name} cordoned{}", selected.note())?)
    })
    .await
}

pub async fn uncordon(args: &Uncordon, out: &mut dyn Write) -> anyhow::Result<()> {
    let selected = args.clusters.select().await?;
    each(selected.names(), async |name| {
        let taints = selected.get(name).await?.spec.taints;
        let already = if taints.iter().any(|it| it.key == CORDON_TAINT) { "" } else { "already " };
        take(&selected, name, Step::Uncordon).await?;
        writeln!(out, "cluster/{name} {already}uncordoned{}", selected.note())?;
        if Step::is_draining(&taints) && !selected.dry_run {
            eprintln!("The workloads of {name} have not returned yet. To follow them, run: kogge failover status");
        }
        Ok(())
    }).await
}

async fn take(selected: &Selected, name: &str, step: Step) -> anyhow::Result<()> {
    selected.change(name, |it| json!({"spec": {"taints": step.taints(it.spec.taints)}})).await
}

pub async fn drain(args: &Drain, out: &mut dyn Write) -> anyhow::Result<()> {
    let selected = args.clusters.select().await?;
    let request = Request::Drain(selected.names().map(str::to_owned).collect());
    let mut plan = preview::plan(&selected.hub, &request).await?;
    args.output.write(&plan, &kogge_plan::text(&plan), out)?;
    let mut errors = std::io::stderr();
    let out: &mut dyn Write = if args.output.is_data() { &mut errors } else { out };
    if selected.dry_run {
        writeln!(out, "This was a dry run. Nothing was changed.")?;
    } else {
        let step = Step::Drain { is_forced: args.force };
        each(selected.names(), async |name| take(&selected, name, step).await).await?;
        let undo = command!("kogge uncordon {}", Command::of(selected.names()));
        writeln!(out, "The drain has begun. To undo it: {undo}")?;
        if args.no_wait {
            writeln!(out, "To follow it, run: kubectl get clusters --watch")?;
        }
    }
    if !selected.dry_run && !args.no_wait {
        follow_all(&selected, args.timeout.unwrap_or(Duration::MAX), out).await?;
        plan = preview::plan(&selected.hub, &request).await?;
        for it in plan.losses.iter().flat_map(|it| &it.stranded).filter(|it| it.impact.is_harm()) {
            writeln!(out, "{}: {}", it.object, it.reason)?;
        }
    }
    ensure!(!plan.incomplete, "you may not get all workloads, so others may stay too");
    if !plan.losses.iter().all(Loss::is_survived) {
        bail!(Failed::Problems);
    }
    Ok(())
}

/// Waits for all clusters. The error names the first one that is not drained, and the unchecked ones.
async fn follow_all(
    selected: &Selected,
    limit: Duration,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let start = Instant::now();
    let names: Vec<&str> = selected.names().collect();
    for (done, name) in names.iter().enumerate() {
        let followed =
            timeout(limit.saturating_sub(start.elapsed()), follow(selected, name, out)).await;
        followed
            .ok()
            .context("the time is over, and the drain goes on; see: kubectl get clusters")
            .flatten()
            .with_context(|| {
                format!("could not confirm the drain of {}", names[done..].join(", "))
            })?;
    }
    Ok(())
}

/// Prints each step, until the cluster is drained.
async fn follow(selected: &Selected, name: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut last = String::new();
    loop {
        out.flush()?;
        sleep(POLL_INTERVAL).await;
        let cluster = selected.get(name).await?;
        ensure!(Step::is_draining(&cluster.spec.taints), "the drain of {name} was undone");
        let step = kogge_api::find_condition(&cluster.status.conditions, MAINTENANCE);
        let Some(step) = step.filter(|it| it.reason != reason::CORDONED) else { continue };
        if step.reason == reason::DRAINED {
            return Ok(writeln!(out, "cluster/{name} drained")?);
        }
        if last != step.message {
            writeln!(out, "{name}: {}", step.message)?;
            last.clone_from(&step.message);
        }
    }
}
