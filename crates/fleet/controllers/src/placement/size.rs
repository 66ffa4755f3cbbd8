//! The replicas of a template and their requests. Pure.

use std::collections::BTreeMap;

use kogge_api::work::{BindingSpec, Component, ReplicaRequirements, ResourceBinding};
use kogge_interpreter::Interpreter;
use kogge_model::{
    PodSpec, ResourceName, Resources, object::pod_template, quota::Demand, well_known::HANDED_OVER,
};
use kogge_placement::Policy;
use kogge_state::{policies::names_kind_of, templates};
use serde_json::Value;

use super::{
    binding::{AWAITS_REPLICAS, annotation, has_placement, previous},
    decide::Observed,
    rebalance,
};

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Size {
    /// `None` if the template cannot be divided.
    pub replicas: Option<u32>,
    /// The requirements of one replica.
    pub requirements: Option<ReplicaRequirements>,
    /// The pods of a template without replicas. They run on one cluster.
    pub components: Vec<Component>,
}

/// The size that a template has by other rules than those for the workloads of Kubernetes.
#[derive(Clone, Debug, Default)]
pub struct Custom {
    /// The result of the scripts for its kind.
    pub scripted: Option<Result<Size, String>>,
    pub has_scale: bool,
    /// The replicas of its scale subresource.
    pub scale: Option<u32>,
    /// A quota admits no more replicas.
    pub most: Option<u32>,
}

impl Size {
    /// `None` if no script describes the size.
    pub fn by_scripts(scripts: &Interpreter, template: &Value) -> Option<Result<Self, String>> {
        let of_replicas = |(replicas, requirements)| Self {
            replicas: Some(replicas),
            requirements,
            components: Vec::new(),
        };
        match scripts.components(template).filter(|it| *it != Ok(Vec::new())) {
            Some(all) => Some(all.map(|components| Self { components, ..Self::default() })),
            None => Some(scripts.replicas(template)?.map(of_replicas)),
        }
    }

    fn built_in(template: &Value) -> Self {
        let requests = requirements(template);
        let listed = || ReplicaRequirements {
            resource_request: as_quantities(&requests),
            ..ReplicaRequirements::default()
        };
        let requirements = (requests != Resources::default()).then(listed);
        Self { replicas: templates::replicas(template), requirements, components: Vec::new() }
    }

    pub fn of_binding(spec: &BindingSpec) -> Self {
        let requirements = spec.replica_requirements.clone();
        let components = spec.components.clone();
        Self { replicas: spec.replicas, requirements, components }
    }

    /// The requests of one replica, or of all components.
    pub fn requests(&self) -> Resources {
        if self.components.is_empty() {
            ReplicaRequirements::requests(self.requirements.as_ref())
        } else {
            Component::sum(&self.components)
        }
    }
}

impl Custom {
    pub(super) fn fault(&self) -> Option<&String> {
        self.scripted.as_ref()?.as_ref().err()
    }

    fn size(&self) -> Option<&Size> {
        self.scripted.as_ref()?.as_ref().ok()
    }

    pub(super) fn components(&self) -> &[Component] {
        self.size().map_or(&[], |it| &it.components)
    }
}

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

/// The requests of a template's pods. Empty for kinds without pods.
pub fn requirements(template: &Value) -> Resources {
    let spec = pod_template(template).get("spec").and_then(|it| PodSpec::from_value(it).ok());
    spec.map(|it| it.requests).unwrap_or_default()
}

/// Converts to a resource list of Kubernetes, without the number of pods.
pub fn as_quantities(resources: &Resources) -> BTreeMap<String, String> {
    let pods = ResourceName::Pods;
    let listed = resources.iter().filter(|(name, amount)| *name != pods && *amount != 0);
    let text = |name: &ResourceName, amount: i64| match name {
        ResourceName::Other(_) => amount.to_string(),
        _ => resources.quantity(name).to_string(),
    };
    listed.map(|(name, amount)| (name.as_str().to_owned(), text(&name, amount))).collect()
}
