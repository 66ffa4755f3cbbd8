//! Combines the counts and both directions into the plan for one cluster.

use kogge_api::reason;

use crate::count::{count, is_draining};
use crate::down::{remove_long_unready, scale_down, unneeded};
use crate::plan::{Effect, Observed, Plan, Status};
use crate::up::scale_up;

/// Returns the plan for one cluster. Equal input gives an equal plan.
pub fn decide(observed: &Observed) -> Plan {
    let mut plan = Plan::default();
    let mut counted = count(observed);
    // Draining nodes that are needed again take pods before any new node is requested.
    let mut needed = Vec::new();
    for node in counted.nodes.iter().filter(|n| is_draining(n)) {
        if !observed.spec.scale_down || unneeded(observed, &counted, node).is_err() {
            needed.push(node.name.clone());
        }
    }
    for node in counted.nodes.iter_mut().filter(|n| needed.contains(&n.name)) {
        node.unschedulable = false;
        node.annotations.remove(crate::DRAINING_ANNOTATION);
        plan.reasons.push(("ScaleDownCancelled", format!("{} is needed again", node.name)));
        plan.effects.push(Effect::Uncordon(node.name.clone()));
    }
    let current = counted.nodes.len();
    if let Some(most) = observed.spec.max_available.filter(|most| *most < current) {
        plan.reasons.push((reason::ABOVE_MAX_AVAILABLE, above_max(observed, current, most)));
    }
    let added = scale_up(observed, &counted, &mut plan);
    let may_shrink =
        observed.spec.scale_down && added == 0 && observed.coming.is_empty() && needed.is_empty();
    let removed = if may_shrink { scale_down(observed, &counted, &mut plan) } else { 0 };
    if may_shrink && removed == 0 {
        remove_long_unready(observed, &mut plan);
    }
    plan.status = Status {
        current_node_count: current,
        desired_scale_up_count: added,
        desired_scale_down_count: removed,
        new_node_count: current + added - removed,
    };
    plan
}

/// Explains why nodes above the limit stay. The limit prevents growth, but removes no node that
/// pods need.
fn above_max(observed: &Observed, current: usize, most: usize) -> String {
    let until = if observed.spec.scale_down {
        "surplus nodes are removed only when they are not needed"
    } else {
        "no node is removed while scaleDownUnneededWorkloads is false"
    };
    format!("the node count {current} exceeds maxAvailable {most}: {until}")
}
