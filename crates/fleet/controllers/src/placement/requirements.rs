//! The replicas of a template and their requests. Pure.

use std::collections::BTreeMap;

use kogge_api::work::{BindingSpec, Component, ReplicaRequirements};
use kogge_interpreter::Interpreter;
use kogge_model::{PodSpec, ResourceName, Resources, object::pod_template};
use kogge_state::templates;
use serde_json::Value;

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

    pub(super) fn built_in(template: &Value) -> Self {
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

    pub(super) fn size(&self) -> Option<&Size> {
        self.scripted.as_ref()?.as_ref().ok()
    }

    pub(super) fn components(&self) -> &[Component] {
        self.size().map_or(&[], |it| &it.components)
    }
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
