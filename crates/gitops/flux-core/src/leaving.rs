//! Finds the instances that are on their way out. Any other owner may take their objects over.

use std::collections::BTreeSet;

use kogge_api::flux::Instance;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    lineage::{MAX_DEPTH, parent_of, writer},
    owner::Owner,
    place::Place,
};
use kogge_placement::instances::selects;
use serde_json::Value;

use crate::context::Context;

/// Whether an owner is deleted, or will be: its parent is deleted or has given up its cluster, or
/// the same holds for the instance that has written it.
pub fn is_leaving(hub: &Context, owner: &Value) -> bool {
    let writers =
        std::iter::successors(Some(owner.clone()), |it| hub.cache.unmanaged(&writer(it)?));
    writers.take(MAX_DEPTH).any(|it| object::is_deleting(&it) || is_dropped(hub, &it))
}

/// Whether `me` may take the objects of `other`. Two leaving owners would take them in turns.
pub fn yields(hub: &Context, other: &ObjectKey, me: &ObjectKey) -> bool {
    let leaves = |key| hub.cache.unmanaged(key).is_none_or(|it| is_leaving(hub, &it));
    leaves(other) && !leaves(me)
}

fn owners_on(hub: &Context, cluster: &str) -> Vec<Owner> {
    Owner::all_at(&hub.cache, &Place::Cluster(cluster.to_owned()))
}

pub fn is_any_on(hub: &Context, cluster: &str) -> bool {
    owners_on(hub, cluster).iter().any(|owner| is_leaving(hub, &owner.stored))
}

/// The ids of the objects that the staying instances of a cluster have.
pub fn taken_on(hub: &Context, cluster: &str) -> BTreeSet<String> {
    let mut owners = owners_on(hub, cluster);
    owners.retain(|owner| !is_leaving(hub, &owner.stored));
    owners.iter().flat_map(Owner::entries).map(|entry| entry.id.clone()).collect()
}

/// Whether the parent of an instance is deleted, or has given up its cluster.
pub fn is_dropped(hub: &Context, instance: &Value) -> bool {
    let parent = parent_of(instance).and_then(|it| hub.cache.unmanaged(&it));
    let Some((own, parent)) = Instance::of(instance).zip(parent) else { return false };
    object::is_deleting(&parent)
        || parent["spec"]["suspend"] != true
            && is_selected(hub, &parent, own.cluster) == Some(false)
}

/// Whether the policy of a parent selects a cluster. `None` without a policy, or without the cluster.
pub fn is_selected(hub: &Context, parent: &Value, cluster: &str) -> Option<bool> {
    let clusters = hub.fleet.clusters();
    let cluster = clusters.iter().find(|it| it.name == cluster)?;
    Some(selects(&hub.fleet.instance_policy(parent)?, cluster, true))
}
