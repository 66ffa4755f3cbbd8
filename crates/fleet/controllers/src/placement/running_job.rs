//! Keeps a running Job out of planned moves, since another cluster would start it again. Pure.

use kogge_model::object;
use kogge_placement::{Decision, Policy, Reason, Target};
use kogge_state::templates;
use serde_json::Value;

use super::{
    binding::{group, last_placement},
    observed::Observed,
};

/// Takes back a decision that would end a copy or change a share. A failure, a forced drain, another
/// policy and another parallelism still apply.
pub(super) fn keep(seen: &Observed, template: &Value, policy: &Policy, decided: &mut Decision) {
    let is_job = template["kind"] == "Job" && object::group(template) == "batch";
    let Some(binding) = seen.binding.as_ref().filter(|_| is_job) else { return };
    let spec = &binding.spec;
    let mut statuses = binding.status.aggregated_status.iter().filter_map(|it| it.status.as_ref());
    let has_begun =
        statuses.any(|it| object::count(it, "/ready") + object::count(it, "/succeeded") > 0);
    let has_same_policy = templates::recorded_policy(binding, template)
        .is_some_and(|it| it.namespace == policy.namespace.as_deref() && it.name == policy.name);
    let was_divided = last_placement(Some(binding)).is_some_and(|it| it.is_divided());
    let has_same_size = was_divided == policy.spec.placement.is_divided()
        && spec.replicas.is_none_or(|it| Some(it) == templates::replicas(template));
    let before: Vec<Target> = spec
        .clusters
        .iter()
        .map(|it| Target { name: it.name.clone(), replicas: it.replicas })
        .collect();
    let may_stay = |target: &Target| {
        seen.clusters.iter().any(|it| it.name == target.name && !it.deleting)
            && spec.graceful_eviction_tasks.iter().all(|it| it.from_cluster != target.name)
    };
    let moves =
        decided.reason == Reason::Success && before.iter().any(|it| !decided.targets.contains(it));
    if moves && has_begun && has_same_policy && has_same_size && before.iter().all(may_stay) {
        decided.omitted.retain(|name, _| !spec.is_placed_on(name));
        decided.targets = before;
        decided.group = group(Some(binding)).map(str::to_owned);
        decided.capacity_move.clone_from(&spec.capacity_move);
        "it keeps its clusters until it has ended, since a move would start it again"
            .clone_into(&mut decided.message);
    }
}
