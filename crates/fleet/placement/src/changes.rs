//! Finds out whether a change of a placement or of a cluster can affect a decision.

use kogge_api::policy::{Placement, SpreadConstraint};

use crate::audit::affinities;
use crate::cluster::Cluster;
use crate::filter::matches;

/// Whether a workload in this group of `clusterAffinities` has the same rules under `other`.
/// The other groups do not count, and a default equals its value.
pub fn has_same_rules(placement: &Placement, other: &Placement, group: Option<&str>) -> bool {
    placement == other || rules_in(placement, group) == rules_in(other, group)
}

fn rules_in(placement: &Placement, group: Option<&str>) -> Placement {
    let mut rules = Placement { capacity: None, ..placement.clone() };
    if let Some(group) = group {
        rules.cluster_affinities.retain(|it| it.affinity_name == group);
    }
    for it in &mut rules.spread_constraints {
        it.min_groups = it.min_groups.max(1);
        if it.is_by_cluster() {
            it.spread_by_field.clear();
        }
    }
    rules
}

/// Whether a decision or its reasons can differ after a cluster's labels have changed.
pub fn is_affected_by_labels(placement: &Placement, before: &Cluster, now: &Cluster) -> bool {
    let before = &before.labels;
    let now = &now.labels;
    let has_other_value =
        |it: &SpreadConstraint| before.get(&it.spread_by_label) != now.get(&it.spread_by_label);
    let mut selectors = affinities(placement)
        .into_iter()
        .filter_map(|(_, affinity)| affinity.label_selector.as_ref());
    selectors.any(|it| it.matches(before) != it.matches(now))
        || placement.spread_constraints.iter().any(has_other_value)
}

/// Whether a cluster can affect a decision in which it runs nothing yet. With a `workloadAffinity`,
/// each cluster can: the other workloads may run there.
pub fn may_select(placement: &Placement, cluster: &Cluster) -> bool {
    let groups = &placement.cluster_affinities;
    let overflow = groups.iter().flat_map(|it| &it.overflow_affinities).map(|it| &it.affinity);
    let mut all = groups.iter().map(|it| &it.affinity).chain(overflow);
    placement.workload_affinity.is_some()
        || all.any(|it| matches(it, cluster))
        || groups.is_empty()
            && placement.cluster_affinity.as_ref().is_none_or(|it| matches(it, cluster))
}

/// Whether a decision depends on the free capacity of clusters.
pub fn needs_capacity(placement: &Placement) -> bool {
    placement.is_divided_by_capacity()
        || !placement.spread_constraints.is_empty()
        || (placement.capacity.is_some() && placement.is_divided())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// The label `tier` changes from silver to gold.
    #[track_caller]
    fn check(placement: Value, want: bool) {
        let placement: Placement = serde_json::from_value(placement).unwrap();
        let [before, now] = ["silver", "gold"].map(|it| Cluster {
            labels: [("tier".to_owned(), it.to_owned())].into(),
            ..Cluster::default()
        });
        assert_eq!(is_affected_by_labels(&placement, &before, &now), want);
    }

    #[test]
    fn label_affects_each_rule_that_reads_it() {
        for (tier, want) in [("gold", true), ("silver", true), ("bronze", false)] {
            let it = json!({"labelSelector": {"matchLabels": {"tier": tier}}});
            check(json!({"clusterAffinity": it}), want);
            check(json!({"clusterAffinities": [{}, it]}), want);
            check(json!({"clusterAffinities": [{"overflowAffinities": [it]}]}), want);
            let weights = json!({"staticWeightList": [{"targetCluster": it}]});
            check(json!({"replicaScheduling": {"weightPreference": weights}}), want);
        }
        check(json!({"spreadConstraints": [{"spreadByLabel": "tier"}]}), true);
        check(json!({"spreadConstraints": [{"spreadByLabel": "rack"}, {}]}), false);
    }
}
