//! `kogge freeze` and `kogge unfreeze`.

use std::{io::Write, time::Duration};

use anyhow::{Context as _, bail};
use kogge_api::{
    Condition,
    condition::{FROZEN, READY},
    find_condition,
    fleet::{ChangeTimes, Cluster, Freeze as Period},
};
use kogge_model::{duration, well_known::OPEN_UNTIL};
use kogge_plan::maintenance::{begin_freeze, freeze_patch};
use tokio::time::{sleep, timeout};

use super::{Clusters, POLL_INTERVAL, Selected};
use crate::{
    clock,
    commands::{each::each, follow::warn_in_recovery},
};

/// The hub needs seconds to store the objects of a large fleet.
const PATIENCE: Duration = Duration::from_mins(1);

/// Keep changes off clusters
///
/// The clusters keep the versions that they have. Repair, scaling and failover go on. Waiting changes
/// arrive when the freeze ends. For regular windows, set spec.changes of a Cluster.
#[derive(Debug, clap::Args)]
pub struct Freeze {
    #[command(flatten)]
    clusters: Clusters,
    /// Length of the freeze, such as 2h or 3d [default: until kogge unfreeze]
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_flag)]
    time: Option<Duration>,
    /// End of the freeze in the cluster's time zone, such as 2027-01-04 or 2027-01-04T09:00
    #[arg(long, value_name = "DATE", conflicts_with = "time")]
    until: Option<String>,
    /// Reason, which the cluster's condition Frozen shows
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

/// End the freeze of clusters, or let changes in for a time
///
/// All waiting changes arrive. Without --for, windows and freezes that begin later still hold.
#[derive(Debug, clap::Args)]
pub struct Unfreeze {
    #[command(flatten)]
    clusters: Clusters,
    /// Ignore windows and freezes for this time, such as 30m, without removing them
    #[arg(long = "for", value_name = "TIME", value_parser = duration::parse_flag)]
    time: Option<Duration>,
}

pub async fn freeze(args: &Freeze, out: &mut dyn Write) -> anyhow::Result<()> {
    let until = args.time.map(clock::after).transpose()?.map(|it| it.to_string());
    let until = until.or_else(|| args.until.clone()).unwrap_or_default();
    let period =
        Period { from: String::new(), until, reason: args.reason.clone().unwrap_or_default() };
    let selected = args.clusters.select().await?;
    for Cluster { spec, .. } in &selected.clusters {
        let alone = ChangeTimes {
            windows: Vec::new(),
            freezes: vec![period.clone()],
            ..spec.changes.clone()
        };
        if let Some((_, why)) = alone.fault() {
            bail!("--until: {why}");
        } else if !alone.state(&kogge_api::ObjectMeta::default(), clock::now()).is_closed {
            bail!("--until {} has passed", period.until);
        }
    }
    write(&selected, |cluster| begin_freeze(cluster, &period), out).await?;
    for Cluster { metadata, status, .. } in &selected.clusters {
        if !find_condition(&status.conditions, READY).is_some_and(Condition::is_true) {
            writeln!(
                out,
                "cluster/{} is not ready; on its return it still gets the changes of templates from before the freeze",
                metadata.name
            )?;
        }
    }
    Ok(())
}

pub async fn unfreeze(args: &Unfreeze, out: &mut dyn Write) -> anyhow::Result<()> {
    let until = args.time.map(clock::after).transpose()?;
    let change = |Cluster { metadata, spec, .. }: &mut Cluster| {
        metadata.annotations.remove(OPEN_UNTIL);
        metadata.annotations.extend(until.map(|it| (OPEN_UNTIL.to_owned(), it.to_string())));
        if until.is_none() {
            spec.changes.freezes = spec.changes.future_freezes(clock::now());
        }
    };
    write(&args.clusters.select().await?, change, out).await
}

/// Changes the clusters, and waits until the hub follows their new times.
async fn write(
    selected: &Selected,
    change: impl Fn(&mut Cluster),
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let changed = |mut cluster: Cluster| {
        change(&mut cluster);
        cluster
    };
    each(selected.names(), async |name| {
        selected.change(name, |cluster| freeze_patch(&changed(cluster))).await
    })
    .await?;
    let is_recovering = warn_in_recovery(&selected.hub).await;
    for Cluster { metadata, spec, .. } in selected.clusters.iter().cloned().map(changed) {
        let name = &metadata.name;
        let state = spec.changes.state(&metadata, clock::now());
        let followed = async {
            while !selected.dry_run
                && !is_recovering
                && selected.condition(name, FROZEN).await?.is_some_and(|it| it.is_true())
                    != state.is_closed
            {
                sleep(POLL_INTERVAL).await;
            }
            anyhow::Ok(())
        };
        let late = || {
            format!(
                "the hub has not followed the change of {name}; it may recover, or be of an earlier release"
            )
        };
        timeout(PATIENCE, followed).await.ok().with_context(late)??;
        writeln!(out, "cluster/{name}: {}{}", state.message, selected.note())?;
    }
    Ok(())
}
