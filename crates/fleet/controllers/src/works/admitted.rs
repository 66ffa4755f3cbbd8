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

/// Reduces a template to the size of its binding. Returns `false` if the hub has no pod template of that
/// size.
pub(super) fn reduce(hub: &Engine, template: &mut Value, binding: &BindingSpec) -> bool {
    let cache = &hub.cache;
    let scripted =
        interpreters::scripts(hub, template).and_then(|it| Size::by_scripts(&it, template));
    if let Some(size) = scripted {
        return size.is_ok_and(|it| fits(&it, binding));
    }
    let has_pods = binding.replicas.is_some() || templates::replicas(template).is_some();
    if !has_pods && !kogge_sync::pod::is_pod(template) {
        return true;
    }
    *template = usage::with_placed_replicas(template.take(), binding);
    let admitted = usage::of_pod(binding);
    if admitted.lacking(&requirements(template)).is_empty() {
        return true;
    }
    let stored = cache.binding(&ObjectKey::of(template)).unwrap_or_default();
    // Without the annotation, placement has not decided yet.
    let is_refused = stored.metadata.annotations.get(HELD).is_some_and(|it| it == HELD_REQUESTS);
    let earlier = if is_refused { history::pod_templates(cache, template) } else { Vec::new() };
    let is_admitted = |it: &Value| requirements(&json!({"spec": {"template": it}})) == admitted;
    let Some(pod) = earlier.into_iter().rfind(is_admitted) else { return false };
    template["spec"]["template"] = pod;
    true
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
