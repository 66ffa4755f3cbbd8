//! Decides when the copy on the old cluster is deleted, and when the template may return.

use kogge_api::policy::{ClusterFailover, PurgeMode};

use super::{
    Millis, Settings,
    fleet::{Assessment, ClusterHealth, Fleet},
    moves::{Failed, Placed},
};

/// The move of a template off a cluster, until the template may return.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Task {
    pub from: String,
    pub failed: Failed,
    pub since: Millis,
    /// The mode when the task began. The policy's present mode takes precedence.
    pub purge: PurgeMode,
    pub grace: Option<Millis>,
    /// The old copy is no longer kept.
    pub purged: bool,
    /// The time since which placement may give the cluster its replicas back, after a drain.
    pub returned: Option<Millis>,
    /// The old copy may get requests until this time.
    pub serves_until: Millis,
    /// The old copy had ready pods when the move began. If it has none later, they may only restart.
    pub has_served: bool,
}

impl Task {
    /// The policy's present rules for this kind of move.
    fn behaviour<'a>(&self, placed: &'a Placed) -> Option<&'a ClusterFailover> {
        match self.failed {
            Failed::Cluster => placed.behaviour.as_ref(),
            Failed::Application => placed.application.as_ref().map(|it| &it.behaviour),
            Failed::Drain | Failed::Workloads => None,
        }
    }

    pub(super) fn mode(&self, placed: &Placed) -> PurgeMode {
        self.behaviour(placed).and_then(|it| it.purge_mode).unwrap_or(self.purge)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Delete the old copy, now or when its cluster returns.
    Purge,
    /// End the task. The template may use the cluster again.
    End,
    /// Start the old copy again, since its drain is over.
    Restart,
    /// Give the cluster its replicas back.
    Return,
}

/// Returns the change that a task needs now, and the time of the next one if no event triggers it.
pub(super) fn change(
    now: Millis,
    placed: &Placed,
    task: &Task,
    fleet: &Fleet,
    settings: &Settings,
) -> (Option<Change>, Option<Millis>) {
    let cluster = fleet.clusters.get(&task.from);
    if placed.clusters.contains(&task.from) {
        // The template has not left yet. It stays if the reason to leave is gone.
        let must_leave = match task.failed {
            Failed::Cluster | Failed::Drain => cluster.is_some_and(Assessment::evicts),
            Failed::Application => placed.unhealthy.contains_key(&task.from),
            Failed::Workloads => false,
        };
        return ((!must_leave).then_some(Change::End), None);
    }
    let Some(cluster) = cluster else { return (Some(Change::End), None) };
    match task.failed {
        // `drain` decides for all templates of a cluster together.
        Failed::Drain => return (None, None),
        Failed::Workloads if cluster.evicts() => return (None, None),
        _ => {}
    }
    let behaviour = task.behaviour(placed);
    let mode = task.mode(placed);
    if !task.purged {
        let grace =
            behaviour.and_then(|it| it.grace_period_seconds).map(|it| i64::from(it) * 1_000);
        let grace_end = task.since + grace.or(task.grace).unwrap_or(settings.grace_period);
        return match mode {
            PurgeMode::Directly => (Some(Change::Purge), None),
            PurgeMode::Gracefully if now < task.serves_until => (None, Some(task.serves_until)),
            PurgeMode::Gracefully if placed.healthy || grace_end <= now => {
                (Some(Change::Purge), None)
            }
            PurgeMode::Gracefully => (None, Some(grace_end)),
            PurgeMode::Never => (None, None),
        };
    }
    let ClusterHealth::Healthy { since } = cluster.health else { return (None, None) };
    // The volume claims that stayed on the cluster hold the template's data.
    if placed.keeps_data {
        return (None, None);
    }
    let since = match task.failed {
        Failed::Cluster | Failed::Drain => since,
        // The cluster itself never failed, so the time starts with the move.
        Failed::Application | Failed::Workloads => since.max(task.since),
    };
    let return_at = since + settings.return_delay;
    if return_at <= now { (Some(Change::End), None) } else { (None, Some(return_at)) }
}
