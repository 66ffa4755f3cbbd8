//! Finds the nodes on which a DaemonSet runs. Pure.

use kogge_model::{Effect, Node, PodSpec, first_untolerated};

/// Whether a node is eligible for a DaemonSet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fit {
    /// The node should run a pod.
    Runs,
    /// An existing pod stays, but the node gets no new one.
    Stays,
    No,
}

/// Compares node selector, affinity and taints. The scheduler compares the resources.
pub(super) fn fit(spec: &PodSpec, node: &Node) -> Fit {
    if !spec.selects(node) {
        return Fit::No;
    }
    let tolerates =
        |effects: &[Effect]| first_untolerated(&node.taints, &spec.tolerations, effects).is_none();
    match (tolerates(&[Effect::NoSchedule]), tolerates(&[Effect::NoExecute])) {
        (_, false) => Fit::No,
        (true, true) => Fit::Runs,
        (false, true) => Fit::Stays,
    }
}

#[cfg(test)]
mod tests {
    use kogge_scheduling::daemon_spec;
    use serde_json::{Value, json};

    use super::*;

    #[track_caller]
    fn check(template: &Value, node: &Value, want: Fit) {
        let spec = PodSpec::from_value(&daemon_spec(template)).unwrap();
        assert_eq!(fit(&spec, &Node::from_value(node).unwrap()), want, "{template} on {node}");
    }

    #[test]
    fn selectors_affinity_and_taints_decide() {
        let node = |taints: Value| {
            json!({"metadata": {"name": "n", "labels": {"disk": "ssd"}},
                "spec": {"taints": taints}})
        };
        let plain = json!({"spec": {}});
        check(&plain, &node(json!([])), Fit::Runs);
        check(&json!({"spec": {"nodeSelector": {"disk": "hdd"}}}), &node(json!([])), Fit::No);
        let affinity = |value: &str| {
            json!({"spec": {"affinity": {"nodeAffinity":
            {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
                {"matchExpressions": [{"key": "disk", "operator": "In", "values": [value]}]}
            ]}}}}})
        };
        check(&affinity("ssd"), &node(json!([])), Fit::Runs);
        check(&affinity("hdd"), &node(json!([])), Fit::No);
        let taint = |key: &str, effect: &str| json!([{"key": key, "effect": effect}]);
        check(&plain, &node(taint("own", "NoSchedule")), Fit::Stays);
        check(&plain, &node(taint("own", "NoExecute")), Fit::No);
        check(&plain, &node(taint("node.kubernetes.io/unreachable", "NoExecute")), Fit::Runs);
        check(&plain, &node(taint("node.kubernetes.io/unschedulable", "NoSchedule")), Fit::Runs);
    }
}
