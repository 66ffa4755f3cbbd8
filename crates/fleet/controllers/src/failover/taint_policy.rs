//! Adds and removes the taints of ClusterTaintPolicies, before the planner assesses a cluster. Pure.
//!
//! An annotation of the Cluster records these taints. So the guard still covers them after their
//! policy is deleted.

pub(super) use kogge_api::hub_annotations::POLICY_TAINTS;
use kogge_api::{
    Condition, find_condition, fleet,
    policy::{ClusterAffinity, ClusterTaintPolicy, MatchCondition},
};
use kogge_model::well_known::{NOT_READY_TAINT, UNREACHABLE_TAINT};
use kogge_placement::{
    Cluster,
    cluster::Taint,
    failover::{Link, Millis, ObservedCluster, TimedTaint},
    filter,
};
use serde_json::{Value, json};

use kogge_model::well_known::INACTIVE;

pub const KIND: &str = "ClusterTaintPolicy";

/// The value of [`POLICY_TAINTS`] for these taints.
pub(super) fn record(taints: &[TimedTaint]) -> Option<String> {
    let entry = |it: &TimedTaint| Some(prefix(&it.taint) + it.policy.as_deref()?);
    let entries: Vec<String> = taints.iter().filter_map(entry).collect();
    (!entries.is_empty()).then(|| entries.join(","))
}

/// The policy that has added a taint.
pub(super) fn recorded(cluster: &fleet::Cluster, taint: &Taint) -> Option<String> {
    let mut entries = cluster.metadata.annotations.get(POLICY_TAINTS)?.split(',');
    entries.find_map(|it| it.strip_prefix(&prefix(taint))).map(str::to_owned)
}

fn prefix(taint: &Taint) -> String {
    format!("{}:{}=", taint.key, taint.effect)
}

/// The active policies with their target clusters, oldest first.
pub(super) struct TaintPolicies(Vec<(ClusterTaintPolicy, ClusterAffinity)>);

impl TaintPolicies {
    pub fn new(stored: Vec<Value>) -> Self {
        let read = |object: Value| {
            let target: Option<ClusterAffinity> =
                serde_json::from_value(object["spec"]["targetClusters"].clone()).ok()?;
            let policy: ClusterTaintPolicy = serde_json::from_value(object).ok()?;
            let is_active = !policy.metadata.annotations.contains_key(INACTIVE);
            is_active.then(|| (policy, target.unwrap_or_default()))
        };
        let mut all: Vec<_> = stored.into_iter().filter_map(read).collect();
        all.sort_by_key(|(policy, _)| policy.metadata.creation_timestamp);
        Self(all)
    }

    /// Changes the taints of `observed`. The newest policy wins, and within a policy the removal.
    pub fn apply(
        &self,
        now: Millis,
        cluster: &Cluster,
        conditions: &[Condition],
        observed: &mut ObservedCluster,
    ) {
        // A cluster that has had no time to answer has not failed.
        if observed.link == Link::Unknown {
            return;
        }
        let mut decided = Vec::new();
        for (policy, _) in
            self.0.iter().rev().filter(|(_, affinity)| filter::matches(affinity, cluster))
        {
            let removes = all_hold(&policy.spec.remove_on_conditions, conditions);
            if !removes && !all_hold(&policy.spec.add_on_conditions, conditions) {
                continue;
            }
            for it in policy.spec.taints.iter().cloned() {
                let taint = Taint { key: it.key, value: it.value, effect: it.effect };
                if !decided.contains(&prefix(&taint)) {
                    decided.push(prefix(&taint));
                    let policy = Some(policy.metadata.name.clone());
                    set(
                        &mut observed.taints,
                        TimedTaint { taint, since: Some(now), policy },
                        removes,
                    );
                }
            }
        }
    }
}

/// A taint that exists keeps its value and its time. The hub's own taints stay as they are.
fn set(taints: &mut Vec<TimedTaint>, new: TimedTaint, removes: bool) {
    let has_own_key = [NOT_READY_TAINT, UNREACHABLE_TAINT].contains(&new.taint.key.as_str());
    match taints.iter().position(|it| prefix(&it.taint) == prefix(&new.taint)) {
        Some(at) if has_own_key && taints[at].policy.is_none() => {}
        Some(at) if removes => drop(taints.remove(at)),
        Some(at) => taints[at].policy = new.policy,
        None => taints.extend((!removes).then_some(new)),
    }
}

/// An empty list never holds. Neither does a rule about a condition that the cluster lacks.
fn all_hold(rules: &[MatchCondition], conditions: &[Condition]) -> bool {
    let holds = |rule: &MatchCondition| {
        find_condition(conditions, &rule.condition_type).is_some_and(|condition| {
            let status = json!(condition.status);
            rule.status_values.iter().any(|it| status == *it) == (rule.operator == "In")
        })
    };
    !rules.is_empty() && rules.iter().all(holds)
}

#[cfg(test)]
mod tests {
    use kogge_placement::failover::PeerState;

    use super::*;
    use crate::failover::decide::observed_cluster;

    fn rule(kind: &str, operator: &str) -> Value {
        json!([{"conditionType": kind, "operator": operator, "statusValues": ["True"]}])
    }

    /// Applies policies, oldest first, to a cluster that is not ready. A second run changes nothing.
    #[track_caller]
    fn check(specs: &[&Value], reason: &str, want: Option<&str>) {
        let policy = |(age, spec): (usize, &&Value)| {
            let created = format!("202{age}-01-01T00:00:00Z");
            let mut it = json!({"metadata": {"name": age.to_string(), "creationTimestamp": created}, "spec": spec});
            it["spec"]["taints"] = json!([{"key": "a", "effect": "NoExecute"}]);
            it
        };
        let policies = TaintPolicies::new(specs.iter().enumerate().rev().map(policy).collect());
        let mut eu = fleet::Cluster::default();
        eu.status.conditions =
            vec![Condition::new("Ready", kogge_api::ConditionStatus::Unknown, reason, "")];
        let mut observed = observed_cluster(0, 0, &eu, PeerState::Unobserved);
        let [first, second] = [1, 2].map(|now| {
            policies.apply(now, &Cluster::default(), &eu.status.conditions, &mut observed);
            observed.taints.clone()
        });
        assert_eq!(record(&first).as_deref(), want);
        assert_eq!(first, second);
    }

    #[test]
    fn newest_policy_with_matching_conditions_decides() {
        let failed = rule("Ready", "NotIn");
        let adds = json!({"addOnConditions": failed});
        let removes = json!({"removeOnConditions": failed});
        check(&[&adds, &json!({})], "AgentSilent", Some("a:NoExecute=0"));
        check(&[&removes, &adds], "AgentSilent", Some("a:NoExecute=1"));
        check(&[&adds, &removes], "AgentSilent", None);
        check(&[&adds], "Connecting", None);
        for spec in [
            json!({"addOnConditions": failed, "removeOnConditions": failed}),
            json!({"addOnConditions": failed, "targetClusters": {"clusterNames": ["us"]}}),
            json!({"addOnConditions": rule("Ready", "In")}),
            json!({"addOnConditions": rule("Missing", "NotIn")}),
        ] {
            check(&[&spec], "AgentSilent", None);
        }
    }
}
