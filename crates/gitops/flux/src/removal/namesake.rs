//! An instance that moves between a policy and a directory keeps its name on the hub. So its successor can
//! be written only after its end, and it has to leave its objects running.

use kogge_api::{condition, flux::Instance};
use kogge_model::{ObjectKey, object};
use kogge_owners::{lineage, place::Place};
use serde_json::Value;

use crate::{
    context::Context,
    instances::{is_parent, leaving},
};

/// The part of a writer's failure that shows which name it waits for.
pub(crate) fn name_is_taken(child: &ObjectKey) -> String {
    format!("a user or a policy has made {child} on the hub")
}

/// Whether a parent or a writer waits for the name of this instance.
pub(super) fn is_waiting(hub: &Context, owner: &Value) -> bool {
    let Some(instance) = Instance::of(owner) else { return false };
    let key = ObjectKey::of(owner);
    if lineage::parent_of(owner).is_some() {
        has_waiting_writer(hub, &key, instance.cluster)
    } else {
        let plain = ObjectKey { name: instance.name.to_owned(), ..key };
        has_waiting_parent(hub, &plain, instance.cluster)
    }
}

fn has_waiting_writer(hub: &Context, key: &ObjectKey, cluster: &str) -> bool {
    let failure = name_is_taken(key);
    let waits = |writer: &Value| {
        let ready = object::condition(writer, condition::READY);
        ready.is_some_and(|it| object::text(it, "/message").contains(&failure))
            && !leaving::is_leaving(hub, writer)
    };
    leaving::owners_at(hub, &Place::Cluster(cluster.to_owned())).iter().any(waits)
}

fn has_waiting_parent(hub: &Context, plain: &ObjectKey, cluster: &str) -> bool {
    let parent = hub.cache.value(plain).filter(|it| is_parent(hub, it) && !object::is_deleting(it));
    parent.is_some_and(|it| leaving::is_selected(hub, &it, cluster) == Some(true))
}
