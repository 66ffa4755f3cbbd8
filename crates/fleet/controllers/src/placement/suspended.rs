//! Suspended clusters keep their workloads, whatever is decided meanwhile. Pure.

use kogge_api::work::{ResourceBinding, Suspension, TargetCluster};
use kogge_placement::{Policy, Target};
use serde_json::Value;

use super::binding::{last_policy, previous, tasks};

/// A policy's suspension, if it holds anything.
pub(super) fn of(policy: &Policy) -> Option<Suspension> {
    let suspension = policy.spec.suspension.as_ref()?.clusters.clone();
    Some(suspension).filter(Suspension::holds_any)
}

/// Returns the chosen clusters and the suspended ones, which keep their replicas. The template
/// leaves a failed cluster even if it is suspended.
pub(super) fn clusters(
    targets: &[Target],
    suspension: Option<&Suspension>,
    binding: Option<&ResourceBinding>,
) -> Vec<TargetCluster> {
    let chosen = targets.iter();
    let mut clusters: Vec<TargetCluster> =
        chosen.map(|it| TargetCluster { name: it.name.clone(), replicas: it.replicas }).collect();
    let Some(suspension) = suspension else { return clusters };
    let placed = binding.map(|it| it.spec.clusters.clone()).unwrap_or_default();
    let failed = tasks(binding);
    let has_failed = |it: &TargetCluster| failed.iter().any(|task| task.from_cluster == it.name);
    for held in placed.into_iter().filter(|it| suspension.holds(&it.name) && !has_failed(it)) {
        clusters.retain(|it| it.name != held.name);
        clusters.push(held);
    }
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    clusters
}

/// Whether a suspended cluster keeps a share of the last division that `targets` would change.
pub(super) fn delays_division(
    policy: &Policy,
    targets: &[Target],
    binding: Option<&ResourceBinding>,
) -> bool {
    let Some(suspension) = of(policy) else { return false };
    policy.spec.placement.is_divided()
        && binding.and_then(last_policy).is_some_and(|it| it.spec.placement.is_divided())
        && clusters(targets, Some(&suspension), binding) != clusters(targets, None, binding)
}

/// Whether the deletion of a template waits, since `policy` (as stored) suspends a cluster that
/// runs it.
pub(super) fn holds_deletion(binding: &ResourceBinding, policy: &Value) -> bool {
    let suspension = policy.pointer("/spec/suspension").cloned().unwrap_or_default();
    let suspension: Option<Suspension> = serde_json::from_value(suspension).ok();
    let holds = |it: &String| suspension.as_ref().is_some_and(|all| all.holds(it));
    previous(Some(binding)).keys().any(holds)
}

#[cfg(test)]
mod tests {
    use kogge_model::well_known::CLUSTER_POLICY_NAME;
    use serde_json::json;

    use super::*;

    fn binding() -> Value {
        json!({"metadata": {"annotations": {CLUSTER_POLICY_NAME: "all"}},
            "spec": {"clusters": [{"name": "eu", "replicas": 2}, {"name": "us", "replicas": 1}]}})
    }

    #[track_caller]
    fn check(suspension: &Value, failed: &str, want: &str) {
        let suspension: Option<Suspension> = serde_json::from_value(suspension.clone()).unwrap();
        let mut binding = binding();
        binding["spec"]["gracefulEvictionTasks"] = json!([{ "fromCluster": failed }]);
        let target = |name: &str, replicas| Target { name: name.into(), replicas: Some(replicas) };
        let chosen = [target("asia", 2), target("us", 7)];
        let clusters =
            clusters(&chosen, suspension.as_ref(), Some(&kogge_api::read(&binding).unwrap()));
        let placed = clusters.iter().map(|it| format!("{}={}", it.name, it.replicas.unwrap_or(0)));
        assert_eq!(placed.collect::<Vec<_>>().join(" "), want);
    }

    #[test]
    fn suspended_cluster_keeps_its_replicas() {
        let one = json!({"dispatchingOnClusters": {"clusterNames": ["eu"]}});
        check(&json!(null), "", "asia=2 us=7");
        check(&one, "", "asia=2 eu=2 us=7");
        check(&json!({"dispatching": true}), "", "asia=2 eu=2 us=1");
        check(&one, "eu", "asia=2 us=7");
    }

    #[test]
    fn deletion_waits_for_the_policy_that_placed_the_template() {
        let binding: ResourceBinding = kogge_api::read(&binding()).unwrap();
        let key = kogge_api::work::policy_key(&binding.metadata).expect("a policy");
        assert_eq!((key.kind.as_str(), key.name.as_str()), ("ClusterPropagationPolicy", "all"));
        let holds = |suspension: Value| {
            holds_deletion(&binding, &json!({"spec": {"suspension": suspension}}))
        };
        assert!(holds(json!({"dispatching": true})));
        assert!(holds(json!({"dispatchingOnClusters": {"clusterNames": ["us"]}})));
        assert!(!holds(json!({"dispatchingOnClusters": {"clusterNames": ["asia"]}})));
        assert!(!holds(json!({"dispatching": false})) && !holds(json!(null)));
    }
}
