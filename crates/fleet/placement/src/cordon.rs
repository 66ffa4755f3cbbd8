//! A cordoned cluster gets no further pods, as a cordoned node. Its other objects still arrive.

use std::borrow::Cow;

use kogge_api::policy::{Placement, Toleration};
use kogge_model::well_known::CORDON_TAINT;

use crate::{
    cluster::Cluster,
    divide::{Assignment, by_weight},
    filter::tolerates,
    select::Template,
    spread::Candidate,
    webster::Tie,
};

/// Whether an object has pods that another cluster could run. The pods of a DaemonSet serve their nodes.
pub fn has_movable_pods(kind: &str, has_replicas: bool) -> bool {
    has_replicas || matches!(kind, "CronJob" | "Job" | "Pod")
}

/// Whether the cluster has a cordon that is not tolerated. Nothing tolerates a TenantPolicy, or a cluster
/// that nobody has accepted.
pub(crate) fn is_cordoned(cluster: &Cluster, tolerations: &[Toleration]) -> bool {
    let mut cordons = cluster.taints.iter().filter(|it| it.key == CORDON_TAINT);
    cluster.exclusion(None).is_some()
        || cordons.any(|taint| !tolerations.iter().any(|it| tolerates(it, taint)))
}

/// The tolerations for the choice of clusters. The pods that stay may need a new ConfigMap or the
/// like. So an object without pods tolerates a cordon, if it goes to every matching cluster.
pub(crate) fn tolerations<'a>(
    placement: &'a Placement,
    template: &Template<'_>,
) -> Cow<'a, [Toleration]> {
    let has_pods = has_movable_pods(template.kind, template.replicas.is_some());
    let chooses = !placement.spread_constraints.is_empty()
        || !placement.cluster_affinities.is_empty()
        || placement.workload_affinity.is_some();
    let mut all = Cow::from(&placement.cluster_tolerations);
    // The workloads that stay are upgraded, and need the hooks of their release.
    if (!has_pods || template.is_hook && !placement.is_divided()) && !chooses {
        let key = CORDON_TAINT.to_owned();
        let operator = "Exists".to_owned();
        all.to_mut().push(Toleration { key, operator, ..Toleration::default() });
    }
    all
}

/// Returns the shares of the clusters that a TenantPolicy no longer allows, and the other clusters.
///
/// Their copies get no changes, so they keep their shares. They lose them if the allowed clusters
/// would otherwise get no replica.
pub(crate) fn pin_forbidden<'a>(
    wanted: u64,
    chosen: &[Candidate<'a>],
) -> (Assignment, Vec<Candidate<'a>>) {
    let (forbidden, allowed): (Vec<_>, Vec<_>) =
        chosen.iter().copied().partition(|it| it.cluster.forbidden_by.is_some());
    if allowed.is_empty() {
        return (Assignment::new(), forbidden);
    }
    let share = |held: &Candidate<'_>| Some((held.name.to_owned(), held.previous_replicas?));
    let mut pinned: Assignment =
        forbidden.iter().filter_map(share).filter(|(_, replicas)| *replicas > 0).collect();
    if pinned.values().sum::<u64>() >= wanted {
        pinned.clear();
    }
    (pinned, allowed)
}

/// Divides by static weights. A cordoned cluster gets more than it has only if no other can.
pub(crate) fn by_weight_without_growth(
    mut replicas: u64,
    mut weights: Vec<(&str, u64)>,
    chosen: &[Candidate<'_>],
    tolerations: &[Toleration],
    tie: Tie,
) -> Assignment {
    let mut closed = Vec::from_iter(chosen);
    let mut kept = Assignment::new();
    closed.retain(|it| is_cordoned(it.cluster, tolerations));
    let is_open =
        |(name, weight): &(&str, u64)| *weight > 0 && closed.iter().all(|it| it.name != *name);
    if !weights.iter().any(is_open) {
        closed.clear();
    }
    loop {
        let mut shares = by_weight(replicas, &weights, tie);
        let had = |it: &Candidate<'_>| it.previous_replicas.unwrap_or(0);
        let grows =
            |it: &&&Candidate<'_>| shares.get(it.name).is_some_and(|share| had(it) < *share);
        let Some(full) = closed.iter().find(grows) else {
            shares.append(&mut kept);
            return shares;
        };
        weights.retain(|(name, _)| *name != full.name);
        replicas -= had(full);
        kept.extend((had(full) > 0).then(|| (full.name.to_owned(), had(full))));
    }
}
