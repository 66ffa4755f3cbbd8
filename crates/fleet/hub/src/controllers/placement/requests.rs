//! The requests of a replica.

use std::collections::BTreeMap;

use kogge_model::{PodSpec, ResourceName, Resources, object::pod_template};
use serde_json::Value;

/// The requests of one replica of a template. Empty for kinds without pods.
pub(crate) fn requirements(template: &Value) -> Resources {
    let spec = pod_template(template).get("spec").and_then(|it| PodSpec::from_value(it).ok());
    spec.map(|it| it.requests).unwrap_or_default()
}

/// Converts to a resource list of Kubernetes, without the number of pods.
pub(crate) fn as_quantities(resources: &Resources) -> BTreeMap<String, String> {
    let pods = ResourceName::Pods;
    let listed = resources.iter().filter(|(name, amount)| *name != pods && *amount != 0);
    let text = |name: &ResourceName, amount: i64| match name {
        ResourceName::Other(_) => amount.to_string(),
        _ => resources.quantity(name).to_string(),
    };
    listed.map(|(name, amount)| (name.as_str().to_owned(), text(&name, amount))).collect()
}
