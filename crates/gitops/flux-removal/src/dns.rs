//! Keeps an instance whose policy has given up its cluster, until the users of its names have left.

use kogge_api::{
    dns::{DnsName, KIND},
    flux::Instance,
};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_owners::lineage;
use serde_json::Value;

/// Completes "the removal waits". The names of nested instances count too, since the removal of one
/// of their siblings may take the ingress controller away.
pub(super) fn awaited(cache: &Cache, owner: &Value) -> Option<String> {
    let cluster = Instance::of(owner).filter(|_| lineage::is_given_up(cache, owner))?.cluster;
    let is_below = |instance: &ObjectKey| {
        lineage::made_by_policy(cache, instance)
            .is_some_and(|it| object::uid(&it) == object::uid(owner))
    };
    let mut names = cache.shared_all::<DnsName>(KIND);
    names
        .retain(|name| name.status.on(cluster).is_some_and(|it| it.instances.iter().any(is_below)));
    let parent = lineage::parent_of(owner).filter(|_| !names.is_empty())?;
    let goes_on = !lineage::instances(cache, &parent).iter().all(object::is_deleting);
    let why = names.iter().find_map(|it| kogge_dns::moves::wait(it, cluster, goes_on))?;
    Some(format!("since {why}"))
}
