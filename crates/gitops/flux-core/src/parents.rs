//! Tells a *parent*, which only makes instances, from an owner that applies objects itself.

use kogge_api::{
    flux::INSTANCES,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{ObjectKey, object};
use kogge_owners::{lineage::has_instances, place::Place};
use serde_json::Value;

use crate::context::Context;

/// Whether an object has instances, or is about to get them.
pub fn is_parent(hub: &Context, object: &Value) -> bool {
    is_asked(hub, object) && !has_results(object)
}

/// Whether an object asks for instances, or a policy does.
pub fn is_asked(hub: &Context, object: &Value) -> bool {
    let key = ObjectKey::of(object);
    (KUSTOMIZATION.matches(&key) || HELM_RELEASE.matches(&key))
        && Place::of(object) == Place::Hub
        && (has_instances(object)
            || object::annotation(object, INSTANCES) == Some("true")
            || hub.fleet.instance_policy(object).is_some())
}

/// Whether an object has applied anything for the fleet.
pub fn has_results(object: &Value) -> bool {
    !object::items(object, "/status/inventory/entries").is_empty()
        || !object::text(object, "/status/storageNamespace").is_empty()
}
