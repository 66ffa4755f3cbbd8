//! Applies the rule that a planned move starts before it stops (`kogge_placement::surplus`).
//!
//! A failover and a drain keep their old copies by eviction tasks instead.

use std::{collections::BTreeMap, time::Duration};

use kogge_api::work::{BindingSpec, TargetCluster};
use kogge_model::{
    IntOrPercent, object,
    text::list,
    well_known::{CORDON_TAINT, FORCED_DRAIN},
};
use kogge_placement::{
    Cluster,
    failover::drain::CopyState,
    surplus::{Move, Running, Shares, surplus},
};
use kogge_state::{context::Context, reports::Reports, templates};
use serde_json::Value;

use super::binding::{returns, shares};
use crate::{copies, placement::observed::Observed};

/// The longest time between two checks. The binding's status has no report of an old copy.
pub(super) const CHECK: Duration = Duration::from_secs(2);

const MOST_NAMED: usize = 5;

/// Counts the pods of a workload that serves. A CronJob counts as one pod until it is at rest, and its
/// new copies exist.
pub(super) fn observe(
    hub: &Context,
    reports: &Reports,
    seen: &Observed,
) -> BTreeMap<String, Running> {
    let Some(binding) = &seen.binding else { return BTreeMap::new() };
    let spec = &binding.spec;
    let key = &binding.spec.resource.key();
    // The old copy of a drain may get its replicas back.
    let names = spec.clusters.iter().map(|it| &it.name).chain(spec.old_copies());
    if copies::is_cron_job(key) {
        let has_arrived =
            spec.clusters.iter().all(|it| copies::has_arrived(reports, key, &it.name));
        let is_needed = |name: &&String| {
            !copies::is_at_rest(hub, reports, key, name) || !has_arrived && !spec.is_placed_on(name)
        };
        let one = Running { available: 1, ..Running::default() };
        return names.filter(is_needed).map(|it| (it.clone(), one)).collect();
    }
    if key.group == "batch" || spec.replicas.is_none() {
        return BTreeMap::new();
    }
    let count = |status: &Value| copies::available(key, status).unwrap_or(0);
    let running = |name: &String| {
        let report = reports.object_on(key, name);
        let available = if copies::is_unreported(hub, reports, key, name) {
            let stored =
                binding.status.aggregated_status.iter().find(|it| it.cluster_name == *name);
            stored.and_then(|it| it.status.as_ref()).map(count)
        } else {
            report.as_ref().and_then(|it| it.status.as_ref()).map(count)
        };
        Running {
            available: available.unwrap_or(0),
            is_ready: copies::state_by(hub, reports, binding, name, report.as_ref())
                == CopyState::Ready,
            lacks_nodes: reports.waiting_pods(key, name).is_some_and(|it| it.waiting > 0),
            is_dead: seen.clusters.iter().any(|known| known.name == *name && known.is_dead()),
        }
    };
    names.map(|it| (it.clone(), running(it))).collect()
}

/// The surplus of a binding that gets `spec`.
pub(super) fn decide(seen: &Observed, template: &Value, spec: &BindingSpec) -> Vec<TargetCluster> {
    let Some(stored) = seen.binding.as_ref().map(|it| &it.spec) else { return Vec::new() };
    let mut old = with_numbers(&stored.surplus);
    old.extend(refused_returns(seen, spec));
    if stored.clusters == spec.clusters && old.is_empty() {
        return Vec::new();
    }
    let mut running = seen.moving.running.clone();
    running.retain(|name, _| {
        let cluster = seen.clusters.iter().find(|it| it.name == *name);
        cluster.is_some_and(|it| !it.deleting && may_keep(template, spec, it))
    });
    if spec.replicas.is_none() {
        // The Jobs of a new copy replace none of the old ones.
        running.retain(|name, _| !spec.is_placed_on(name));
        // The new copy of a CronJob waits for the old one, which a dead cluster would never end.
        running.retain(|name, _| seen.clusters.iter().any(|it| it.name == *name && !it.is_dead()));
    }
    let mut kept = surplus(&Move {
        before: &with_numbers(&stored.clusters),
        kept: &old,
        after: &with_numbers(&spec.clusters),
        running: &running,
        is_divided: templates::is_divided(spec),
        max_unavailable: max_unavailable(template, spec.replicas.unwrap_or(0)),
    });
    kept.extend(
        shares(&stored.surplus).into_iter().filter(|(name, _)| seen.closed.contains_key(name)),
    );
    let target =
        |(name, replicas)| TargetCluster { name, replicas: spec.replicas.and(Some(replicas)) };
    kept.into_iter().map(target).collect()
}

/// The end of a drain ends its task, also if the policy no longer gives the cluster all its replicas back.
/// Returns the serving pods of such old copies.
fn refused_returns(seen: &Observed, spec: &BindingSpec) -> Shares {
    let old_copies = returns(seen.binding.as_ref()).filter(|it| it.keeps_place());
    let refused = old_copies.filter_map(|task| {
        let name = &task.from_cluster;
        let serving = seen.moving.running.get(name)?.available.min(task.replicas.unwrap_or(1));
        let share = with_numbers(&spec.clusters).remove(name).unwrap_or(0);
        (serving > share).then(|| (name.clone(), serving))
    });
    refused.collect()
}

/// A copy without replicas counts as one.
fn with_numbers(clusters: &[TargetCluster]) -> Shares {
    clusters.iter().map(|it| (it.name.clone(), it.replicas.unwrap_or(1))).collect()
}

/// Whether old replicas may wait on a cluster as a surplus. A dead cluster may return before the new ones
/// are ready.
pub(super) fn may_keep(template: &Value, spec: &BindingSpec, cluster: &Cluster) -> bool {
    let is_direct = spec.failover.as_ref().and_then(|it| it.cluster.as_ref()?.purge_mode)
        == Some(kogge_api::policy::PurgeMode::Directly);
    let has_task = spec.graceful_eviction_tasks.iter().any(|it| it.from_cluster == cluster.name);
    let is_forced =
        cluster.taints.iter().any(|it| it.key == CORDON_TAINT && it.value == FORCED_DRAIN);
    !is_direct && !copies::stops_first(template) && !has_task && !is_forced
}

/// The replicas that an update of the workload may stop first.
fn max_unavailable(template: &Value, replicas: u32) -> u32 {
    let (field, default) = match object::text(template, "/kind") {
        "Deployment" => ("strategy", IntOrPercent::Percent(25)),
        _ => ("updateStrategy", IntOrPercent::Int(1)),
    };
    let written = &template["spec"][field]["rollingUpdate"]["maxUnavailable"];
    let allowed = IntOrPercent::from_value(written).unwrap_or(default).of(replicas.into(), false);
    allowed.try_into().unwrap_or(0)
}

/// A line for the condition `Scheduled`, while old replicas wait for new ones.
pub(super) fn explain(
    spec: &BindingSpec,
    kept: &[TargetCluster],
    running: &BTreeMap<String, Running>,
) -> Option<String> {
    if kept.is_empty() {
        return None;
    }
    let old = list(kept.iter().map(|it| &it.name), MOST_NAMED);
    let command = copies::stop_first_command(&spec.resource.key());
    if spec.replicas.is_none() {
        return Some(format!(
            "its copy on {old} stays until the new one exists and the old Jobs have ended; to end it now, run: {command}"
        ));
    }
    let describe = |target: &TargetCluster| {
        let pods = running.get(&target.name).copied().unwrap_or_default();
        let cause = if pods.lacks_nodes { " (its pods find no node)" } else { "" };
        (!pods.is_ready || pods.available < target.replicas?)
            .then(|| format!("{}{cause}", target.name))
    };
    let new = list(spec.clusters.iter().filter_map(describe), MOST_NAMED);
    Some(format!(
        "old replicas stay on {old} until those on {new} are ready; to stop them now, run: {command}"
    ))
}
