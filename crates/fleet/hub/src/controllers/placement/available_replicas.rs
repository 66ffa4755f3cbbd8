//! Counts the replicas that fit into the free capacity that clusters report.

use std::collections::BTreeMap;

use kogge_agent::link::FreeCapacity;
use kogge_model::{PodSpec, ResourceName, Resources, object::pod_template};
use serde_json::Value;

/// The requests of one replica of a template. Empty for kinds without pods.
pub(crate) fn requirements(template: &Value) -> Resources {
    let spec = pod_template(template).get("spec").and_then(|it| PodSpec::from_value(it).ok());
    spec.map(|it| it.requests).unwrap_or_default()
}

/// The number of replicas that fit. `u32::MAX` if the cluster has reported no capacity yet.
pub(crate) fn count(free_capacity: Option<&[FreeCapacity]>, one: &Resources) -> u32 {
    let Some(free_capacity) = free_capacity else { return u32::MAX };
    let mut one = one.clone();
    one.set(&ResourceName::Pods, 1);
    let fits =
        |it: &FreeCapacity| it.free.capacity_for(&one).max(0).saturating_mul(i64::from(it.nodes));
    let all = free_capacity.iter().map(fits).fold(0, i64::saturating_add);
    u32::try_from(all).unwrap_or(u32::MAX)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn capacity_counts_whole_replicas_on_each_node() {
        let mut free = Resources::new(1_900, 4 << 30);
        free.set(&ResourceName::Pods, 110);
        let free_capacity = [FreeCapacity { free, nodes: 3 }];
        let one = Resources::new(500, 128 << 20);
        assert_eq!(count(Some(&free_capacity), &one), 9);
        assert_eq!(count(Some(&free_capacity), &Resources::default()), 330);
        assert_eq!(count(Some(&[]), &one), 0);
        assert_eq!(count(None, &one), u32::MAX);
    }
}
