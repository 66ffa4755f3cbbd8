//! The resources that a binding uses, and the check against the limits of quotas. Pure.

use std::collections::BTreeMap;

use kogge_api::{
    policy::{QuotaSpec, ResourceList},
    work::{BindingSpec, Component, ReplicaRequirements, ResourceBinding},
};
use kogge_engine::cache::Object;
use kogge_model::{Quantity, ResourceName, Resources};
use serde_json::Value;

use crate::templates;

/// A resource list of a quota.
pub type Amounts = BTreeMap<String, Quantity>;

/// The quotas of a template's namespace, at one instant.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Capacity {
    /// `spec.overall`, by the name of the quota.
    pub limits: BTreeMap<String, Amounts>,
    /// The usage of all other templates.
    pub used: Resources,
}

impl Capacity {
    /// Checks a change of the template's usage. An amount that does not grow always passes. The
    /// error is a message for the user.
    pub fn check(&self, before: &Resources, after: &Resources) -> Result<(), String> {
        for (quota, limits) in &self.limits {
            for (name, limit) in limits {
                let Some(resource) = counted(name) else { continue };
                let [had, needed, others] =
                    [before, after, &self.used].map(|it| it.quantity(&resource));
                if had < needed && others.plus(needed) > *limit {
                    return Err(format!(
                        "FederatedResourceQuota {quota} has too little {name} left: this workload \
                         needs {needed} in all, and the limit of the namespace is {limit}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// Reads a resource list, without invalid quantities.
pub fn amounts(list: &ResourceList) -> Amounts {
    list.iter().filter_map(|(name, it)| Some((name.clone(), it.parse().ok()?))).collect()
}

/// Adds up the limits of a quota's static assignments.
pub fn assigned(spec: &QuotaSpec) -> Amounts {
    sum(spec.static_assignments.iter().map(|it| &it.hard))
}

pub fn sum<'a>(lists: impl Iterator<Item = &'a ResourceList>) -> Amounts {
    let mut all = Amounts::new();
    for (name, amount) in lists.flat_map(amounts) {
        let sum = all.entry(name).or_default();
        *sum = sum.plus(amount);
    }
    all
}

/// The request of pods that a key of `spec.overall` limits. `None` if only clusters can count it.
pub fn counted(key: &str) -> Option<ResourceName> {
    let name = key.strip_prefix("requests.").unwrap_or(key);
    let is_request = match name.split_once('/') {
        Some((domain, _)) => {
            domain != "count" && !domain.starts_with("limits.") && !domain.ends_with(".k8s.io")
        }
        None => name.starts_with("hugepages-"),
    };
    Some(ResourceName::of(name)).filter(|it| is_request || !matches!(it, ResourceName::Other(_)))
}

/// Returns a message if a quota's spec has limits that neither the hub nor a cluster enforces.
pub fn unenforced(spec: &QuotaSpec) -> Option<String> {
    let assigned = assigned(spec);
    let names = amounts(&spec.overall).into_keys();
    let names = names.filter(|it| counted(it).is_none() && !assigned.contains_key(it));
    let fields: Vec<String> = names.map(|it| format!("spec.overall[{it}]")).collect();
    (!fields.is_empty()).then(|| {
        format!(
            "without effect: {}; the hub counts only pods and their requests; add other limits to \
             spec.staticAssignments",
            fields.join(", ")
        )
    })
}

/// The requests of one pod in a binding's spec.
pub fn of_pod(spec: &BindingSpec) -> Resources {
    ReplicaRequirements::requests(spec.replica_requirements.as_ref())
}

/// The pods on each cluster of a binding's spec. Kinds without replicas have none, except a Pod.
pub fn pods(spec: &BindingSpec) -> impl Iterator<Item = i64> {
    let is_pod = spec.resource.api_version == "v1" && spec.resource.kind == "Pod";
    spec.clusters.iter().map(move |it| it.replicas.map_or(is_pod.into(), i64::from))
}

/// The usage of a binding's spec. Old copies of a failover do not count.
pub fn of(spec: &BindingSpec) -> Resources {
    let mut all = of_pod(spec).times(pods(spec).sum());
    all.add(&Component::sum(&spec.components).times(spec.clusters.len().try_into().unwrap_or(0)));
    all
}

pub fn of_stored(binding: &Object) -> Option<Resources> {
    binding.read().map(|it: ResourceBinding| of(&it.spec))
}

/// The replicas of a template that its binding's spec has placed.
pub fn placed_replicas(spec: &BindingSpec) -> i64 {
    if templates::is_divided(spec) { pods(spec).sum() } else { pods(spec).max().unwrap_or(0) }
}

/// Lowers a template's replicas to the number that its binding's spec has placed.
pub fn with_placed_replicas(mut template: Value, spec: &BindingSpec) -> Value {
    let placed = placed_replicas(spec);
    if templates::replicas(&template).is_some_and(|it| placed < i64::from(it)) {
        let field = if template["kind"] == "Job" { "parallelism" } else { "replicas" };
        template["spec"][field] = placed.into();
    }
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hub_counts_only_pods_and_their_requests() {
        for key in ["cpu", "requests.memory", "pods", "hugepages-2Mi", "requests.nvidia.com/gpu"] {
            assert!(counted(key).is_some(), "{key}");
        }
        let class = "gold.storageclass.storage.k8s.io/requests.storage";
        for key in ["limits.cpu", "requests.storage", "services", "count/jobs.batch", class] {
            assert_eq!(counted(key), None, "{key}");
        }
    }
}
