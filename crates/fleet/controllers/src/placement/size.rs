//! Chooses the size by which a template is placed. Pure.

use kogge_api::work::{Component, ResourceBinding};
use kogge_model::{Resources, object::pod_template, quota::Demand, well_known::HANDED_OVER};
use kogge_placement::Policy;
use kogge_state::{policies::names_kind_of, templates};
use serde_json::Value;

use super::{
    binding::{AWAITS_REPLICAS, annotation, has_placement, previous},
    observed::Observed,
    rebalance,
    requirements::{Size, requirements},
};

/// Returns the size with which a policy places a template. While a script fails, it keeps its last one.
pub(super) fn of(seen: &Observed, template: &Value, policy: &Policy) -> Size {
    let custom = &seen.replicas.custom;
    let mut size = match &custom.scripted {
        Some(Ok(size)) => size.clone(),
        Some(Err(_)) => {
            seen.binding.as_ref().map(|it| Size::of_binding(&it.spec)).unwrap_or_default()
        }
        None => {
            let size = Size::built_in(template);
            let replicas = size.replicas.or_else(|| by_scale(seen, template, policy));
            // Without the last components, each cluster would get a copy.
            let last = seen.binding.as_ref().filter(|_| replicas.is_none());
            let components = last.map(|it| it.spec.components.clone()).unwrap_or_default();
            undivided(seen, template, policy, Size { replicas, components, ..size })
        }
    };
    size.replicas = size.replicas.map(|it| custom.most.map_or(it, |most| it.min(most)));
    size
}

/// Whether a template has replicas or components, by its own kind or by its last decision.
pub(super) fn has_any(seen: &Observed, template: &Value) -> bool {
    let has_pods = |size: &Size| size.replicas.is_some() || !size.components.is_empty();
    let decided = seen.policy.as_ref().map(|it| of(seen, template, it));
    let stored = seen.binding.as_ref().map(|it| Size::of_binding(&it.spec));
    decided.iter().chain(&stored).any(has_pods)
}

/// Makes an Indexed Job one component. Each cluster would count its indexes from 0. A Job that is
/// divided already stays so.
fn undivided(seen: &Observed, template: &Value, policy: &Policy, size: Size) -> Size {
    let is_indexed = template["kind"] == "Job" && template["spec"]["completionMode"] == "Indexed";
    let has_shares =
        |it: &ResourceBinding| it.spec.replicas.is_some() && !it.spec.clusters.is_empty();
    let is_new = !seen.binding.as_ref().is_some_and(has_shares);
    match size.replicas.filter(|_| is_indexed && is_new && policy.spec.placement.is_divided()) {
        Some(replicas) => {
            let replica_requirements = size.requirements;
            let all = Component { name: "job".to_owned(), replicas, replica_requirements };
            Size { components: vec![all], ..Size::default() }
        }
        None => size,
    }
}

fn by_scale(seen: &Observed, template: &Value, policy: &Policy) -> Option<u32> {
    let binding = seen.binding.as_ref();
    let placement = &policy.spec.placement;
    let scale = seen.replicas.custom.scale;
    match binding.filter(|it| templates::is_divided(&it.spec)) {
        _ if !placement.is_divided() => None,
        Some(it) if annotation(it, HANDED_OVER).is_some() => scale,
        // Without the last number, each cluster would get all replicas.
        Some(it) => {
            scale.or(it.spec.replicas.filter(|_| kogge_health::is_custom(&it.spec.resource.key())))
        }
        None => scale.filter(|_| may_divide(seen, template, policy)),
    }
}

/// Whether a template is divided by its scale subresource from now on.
///
/// The replicas of a custom resource may be the members of one quorum. So only a policy that names
/// the kind divides them. Whole copies stay until the placement changes, or until a rebalance.
pub(super) fn may_divide(seen: &Observed, template: &Value, policy: &Policy) -> bool {
    let binding = seen.binding.as_ref();
    let placement = &policy.spec.placement;
    let is_asked = || {
        previous(binding).is_empty()
            || binding.is_some_and(|it| annotation(it, AWAITS_REPLICAS).is_some())
            || !has_placement(binding, placement)
            || rebalance::is_due(binding)
    };
    seen.replicas.custom.has_scale
        && placement.is_divided()
        && names_kind_of(policy, template)
        && is_asked()
}

/// The requests of one replica of the observed template, or of all its components.
pub fn requests(seen: &Observed) -> Resources {
    let of_pods = || seen.template.as_ref().map(requirements).unwrap_or_default();
    seen.replicas.custom.size().map_or_else(of_pods, Size::requests)
}

/// The same for a ResourceQuota, which also reads limits and priorities.
pub(super) fn demand(seen: &Observed, template: &Value) -> Demand {
    let of_pods = || Demand::of(&pod_template(template)["spec"]);
    seen.replicas.custom.size().map_or_else(of_pods, |it| Demand::of_requests(it.requests()))
}
