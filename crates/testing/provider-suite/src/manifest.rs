//! Checks that the usual ClusterAutoscaler enlarges a provider's group from zero.

use std::sync::Arc;

use kogge_api::nodes::NodeGroup;
use kogge_autoscale::{Effect, Objects, Observed, Spec, decide};
use serde_json::json;

/// Without a node, only the template of the group can match the old name of the label.
pub(crate) fn check(mut group: NodeGroup) -> Result<(), String> {
    let spec = Spec::read(&json!({"scaleDownUnneededWorkloads": true,
        "nodeSelector": {"beta.kubernetes.io/os": "linux"},
        "minAvailable": 1, "maxAvailable": 10, "minPods": 5, "maxPods": 50}))?;
    group.spec.min_size = 0;
    group.spec.desired_size = Some(0);
    group.status.instances = Some(Vec::new());
    group.status.ready_nodes = 0;
    let mut objects = Objects::default();
    objects.update(&json!(group), true);
    let autoscalers = [("kubernetes-autoscaler".to_owned(), spec)].into();
    let plan = decide(&Observed { autoscalers, objects: Arc::new(objects), ..Observed::default() });
    if plan.effects.iter().any(|it| matches!(it.1, Effect::Grow { from: 0, .. })) {
        return Ok(());
    }
    Err(format!("the autoscaler does not enlarge {group:?}: {:?}", plan.outcomes))
}
