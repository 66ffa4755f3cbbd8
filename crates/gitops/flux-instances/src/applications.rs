//! Replaces the Applications and ApplicationSets of Argo CD in a result by the Kustomizations that run them.
//!
//! The writer then owns these as it owns any others, so a rename, a removal and a plan need no further case.
//! An Application for the writer's own cluster becomes a nested instance, and any other a parent.

use std::sync::Arc;

use kogge_api::{
    argo::{APPLICATION, APPLICATION_SET, Definition, runs_set},
    flux::{INSTANCES, Instance, Kustomization},
    kind::KUSTOMIZATION,
};
use kogge_argo::{convert::to_kustomization, set};
use kogge_flux_core::context::Context;
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, object, well_known::KUSTOMIZATION_NAME};
use kogge_owners::{kinds, lineage::kustomization_of};
use serde_json::Value;

/// Returns the keys of the writer's own Application and set, if the result has them. They are left out.
pub(super) fn convert(
    hub: &Context,
    writer: &Kustomization,
    objects: &mut Arc<Vec<RenderedObject>>,
) -> Result<Vec<ObjectKey>, String> {
    let is_argos = |it: &RenderedObject| object::group(&it.value) == APPLICATION.group;
    // A cluster outside the fleet may have its own Argo CD.
    let is_outside = writer.spec.rest.get("kubeConfig").is_some_and(|it| !it.is_null());
    if !objects.iter().any(is_argos) || !kinds::runs_applications(&hub.cache) || is_outside {
        return Ok(Vec::new());
    }
    let metadata = &writer.metadata;
    let own = own_keys(hub, writer);
    let objects = Arc::make_mut(objects);
    let is_own = |it: &mut RenderedObject| own.contains(&ObjectKey::of(&it.value));
    let left_out = objects.extract_if(.., is_own).map(|it| ObjectKey::of(&it.value)).collect();
    let cluster = Instance::of_metadata(metadata).map(|it| it.cluster);
    let set = writer.spec.application_set().map_err(|it| it.to_string())?;
    let stored_on = cluster.or(set.as_ref().map(|it| it.stored_on.as_str())).unwrap_or_default();
    for RenderedObject { value, file, .. } in objects.iter_mut() {
        let key = ObjectKey::of(value);
        let converted = if APPLICATION.matches(&key) {
            to_kustomization(value, stored_on)
        } else if APPLICATION_SET.matches(&key) {
            set::convert::to_kustomization(value, stored_on)
        } else {
            continue;
        };
        *value = converted.map_err(|why| format!("{key} ({file}): {why}"))?;
        if cluster.is_none() {
            continue;
        }
        if is_for_fleet(value) {
            // Only in an instance does this label have a plain name.
            value["metadata"]["labels"][KUSTOMIZATION_NAME] = metadata.name.as_str().into();
        } else {
            super::manifest::map(&mut value["metadata"], "annotations").remove(INSTANCES);
        }
    }
    Ok(left_out)
}

/// The Application that a Kustomization runs, and the set that has generated it.
fn own_keys(hub: &Context, writer: &Kustomization) -> Vec<ObjectKey> {
    if !writer.spec.rest.contains_key("application") {
        return Vec::new();
    }
    let namespace = &writer.metadata.namespace;
    let name = Instance::plain_name(&writer.metadata);
    let parent = hub.cache.unmanaged(&KUSTOMIZATION.key(namespace, name));
    let maker = parent.and_then(|it| kustomization_of(&it));
    let set = maker
        .as_ref()
        .and_then(|it| Some(APPLICATION_SET.key(&it.namespace, set::convert::set_name(&it.name)?)));
    [APPLICATION.key(namespace, name)].into_iter().chain(set).collect()
}

/// Whether an object in the result of an instance runs a set, or an Application with a destination of its own.
pub fn is_for_fleet(object: &Value) -> bool {
    runs_set(object)
        || Definition::of(object).is_some_and(|it| !it.spec.destination.is_in_cluster())
}
