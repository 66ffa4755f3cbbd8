//! Counts the replicas that fit on one of Karmada's Clusters, which lists no nodes. Pure.

use kogge_api::nodes::FreeCapacity;
use kogge_model::{Error, ResourceName, Resources, json::items, object::text};
use serde_json::Value;

/// Karmada assumes this limit for each node of a resource model.
const PODS_OF_A_NODE: i64 = 110;

/// Uses the cluster's resource models. Without them its whole summary counts as one node.
pub(super) fn capacity(cluster: &Value, one: &Resources) -> Result<u32, Error> {
    let read = |part: &str| Resources::from_value(&cluster["status"]["resourceSummary"][part]);
    let mut free = read("allocatable")?;
    free.subtract(&read("allocated")?);
    free.subtract(&read("allocating")?);
    let whole = [FreeCapacity { free, nodes: 1, unpaid: false, price: None }];
    let nodes = modelled_nodes(cluster)?;
    let has_requests = one.iter().any(|(name, amount)| name != ResourceName::Pods && amount > 0);
    if nodes.is_empty() || !has_requests {
        return Ok(FreeCapacity::count(&whole, one));
    }
    Ok(FreeCapacity::count(&nodes, one).min(FreeCapacity::count(&whole, &Resources::default())))
}

/// Each node has the lower bounds of its grade.
fn modelled_nodes(cluster: &Value) -> Result<Vec<FreeCapacity>, Error> {
    let mut all = Vec::new();
    for grade in items(&cluster["status"]["resourceSummary"]["allocatableModelings"]) {
        let models = items(&cluster["spec"]["resourceModels"]);
        let Some(model) = models.iter().find(|it| it["grade"] == grade["grade"]) else { continue };
        let bounds =
            items(&model["ranges"]).iter().map(|it| (text(it, "/name"), it["min"].clone()));
        let mut free = Resources::from_value(&bounds.collect())?;
        free.set(&ResourceName::Pods, PODS_OF_A_NODE);
        let nodes = grade["count"].as_u64().and_then(|it| it.try_into().ok()).unwrap_or(0);
        all.push(FreeCapacity { free, nodes, unpaid: false, price: None });
    }
    Ok(all)
}
