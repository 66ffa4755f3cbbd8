//! The version of a template that its namespace's quota has admitted.
//!
//! Placement checks the quota when it writes the binding. A template changes before that, so
//! clusters get no more replicas and no larger requests than the binding has.

use kogge_api::work::BindingSpec;
use kogge_engine::Engine;
use kogge_model::ObjectKey;
use kogge_state::{
    interpreters,
    quotas::{HELD, HELD_REQUESTS, usage},
    templates,
};
use serde_json::{Value, json};

use crate::{
    history,
    placement::{Size, requirements},
};

/// Reduces a template to the size of its binding. If the hub has no pod template of that size, it
/// suspends the binding, so that clusters keep their version.
pub(super) fn reduce(hub: &Engine, template: &mut Value, binding: &mut BindingSpec) {
    let cache = &hub.cache;
    let scripted =
        interpreters::scripts(hub, template).and_then(|it| Size::by_scripts(&it, template));
    if let Some(size) = scripted {
        if !size.is_ok_and(|it| fits(&it, binding)) {
            binding.suspension.get_or_insert_default().dispatching = Some(true);
        }
        return;
    }
    let has_pods = binding.replicas.is_some() || templates::replicas(template).is_some();
    if !has_pods && !kogge_sync::pod::is_pod(template) {
        return;
    }
    *template = usage::with_placed_replicas(template.take(), binding);
    let admitted = usage::of_pod(binding);
    if admitted.lacking(&requirements(template)).is_empty() {
        return;
    }
    let stored = cache.binding(&ObjectKey::of(template)).unwrap_or_default();
    // Without the annotation, placement has not decided yet.
    let is_refused = stored.metadata.annotations.get(HELD).is_some_and(|it| it == HELD_REQUESTS);
    let earlier = if is_refused { history::pod_templates(cache, template) } else { Vec::new() };
    let is_admitted = |it: &Value| requirements(&json!({"spec": {"template": it}})) == admitted;
    match earlier.into_iter().rfind(is_admitted) {
        Some(pod) => template["spec"]["template"] = pod,
        None => binding.suspension.get_or_insert_default().dispatching = Some(true),
    }
}

/// Whether a binding has admitted a size. Divided replicas are limited by their shares.
fn fits(size: &Size, binding: &BindingSpec) -> bool {
    let has_replicas = |it: u32| {
        templates::is_divided(binding) || i64::from(it) <= usage::placed_replicas(binding)
    };
    size.replicas.is_none_or(has_replicas)
        && Size::of_binding(binding).requests().covers(&size.requests())
}

/// Returns a message if the requests of a staged revision do not fit.
pub(super) fn refusal(
    capacity: &usage::Capacity,
    staged: &Value,
    binding: &BindingSpec,
) -> Option<String> {
    capacity
        .check(&usage::of(binding), &requirements(staged).times(usage::pods(binding).sum()))
        .err()
}
