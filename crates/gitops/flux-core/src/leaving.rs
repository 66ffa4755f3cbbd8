//! Finds the instances that are on their way out. Any other owner may take their objects over.

use std::collections::BTreeSet;

use kogge_model::ObjectKey;
use kogge_owners::{
    lineage::{MAX_DEPTH, writer},
    owner::Owner,
    place::Place,
};
use kogge_placement::instances::selects;
use serde_json::Value;

use crate::context::Context;

/// Whether an owner is deleted, or will be: its parent is deleted or has given up its cluster, or
/// the same holds for the instance that has written it.
pub fn is_leaving(hub: &Context, owner: &Owner) -> bool {
    let goes = |owner: &Owner| owner.is_deleting() || is_dropped(hub, owner);
    let writer_of = |below: &Owner| Owner::find(&hub.cache, &writer(&below.stored)?);
    let writers = std::iter::successors(writer_of(owner), writer_of);
    goes(owner) || writers.take(MAX_DEPTH - 1).any(|above| goes(&above))
}

/// Whether `me` may take the objects of `other`. Two leaving owners would take them in turns.
pub fn yields(hub: &Context, other: &ObjectKey, me: &ObjectKey) -> bool {
    let leaves = |key| Owner::find(&hub.cache, key).is_none_or(|owner| is_leaving(hub, &owner));
    leaves(other) && !leaves(me)
}

fn owners_on(hub: &Context, cluster: &str) -> Vec<Owner> {
    Owner::all_at(&hub.cache, &Place::Cluster(cluster.to_owned()))
}

pub fn is_any_on(hub: &Context, cluster: &str) -> bool {
    owners_on(hub, cluster).iter().any(|owner| is_leaving(hub, owner))
}

/// The ids of the objects that the staying instances of a cluster have.
pub fn taken_on(hub: &Context, cluster: &str) -> BTreeSet<String> {
    let mut owners = owners_on(hub, cluster);
    owners.retain(|owner| !is_leaving(hub, owner));
    owners.iter().flat_map(Owner::entries).map(|entry| entry.id.clone()).collect()
}

/// Whether the parent of an instance is deleted, or has given up its cluster.
pub fn is_dropped(hub: &Context, instance: &Owner) -> bool {
    let Some((own, parent)) = instance.instance().zip(instance.parent(&hub.cache)) else {
        return false;
    };
    parent.is_deleting()
        || !parent.spec.suspend && is_selected(hub, &parent.stored, own.cluster) == Some(false)
}

/// Whether the policy of a parent selects a cluster. `None` without a policy, or without the cluster.
pub fn is_selected(hub: &Context, parent: &Value, cluster: &str) -> Option<bool> {
    let clusters = hub.fleet.clusters();
    let cluster = clusters.iter().find(|it| it.name == cluster)?;
    Some(selects(&hub.fleet.instance_policy(parent)?, cluster, true))
}
