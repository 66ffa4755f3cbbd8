//! Prepares the rendered objects of an instance.
//!
//! Flux's kinds among them become instances of the same cluster. Flux's own programs are left out,
//! since the hub does their work.

use std::{collections::BTreeSet, sync::Arc};

use kogge_api::{
    Kind, ObjectMeta,
    flux::{INSTANCE_HOME, INSTANCE_STAGE, Instance, Kustomization},
    kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, KUSTOMIZATION},
};
use kogge_flux_core::{
    bootstrap::{Variant, own_keys},
    context::Context,
    programs, stages,
};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, object};
use kogge_owners::{kinds, tenancy::Identity};
use kogge_sync::inventory;
use serde_json::Value;

use super::{applications, manifest, triggers::Targets};

/// Only converts Applications if `writer` is no instance. `source` is the key of its source. Returns the keys
/// of the objects that it has left out.
pub fn adapt(
    hub: &Context,
    writer: &Kustomization,
    source: &ObjectKey,
    objects: &mut Arc<Vec<RenderedObject>>,
) -> Result<Vec<ObjectKey>, String> {
    let own = applications::convert(hub, writer, objects)?;
    if Instance::of_metadata(&writer.metadata).is_none() {
        return Ok(Vec::new());
    }
    let objects = Arc::make_mut(objects);
    let mut keys = programs_to_leave_out(writer, objects);
    keys.extend(own_keys(&hub.cache, objects, writer, source));
    let is_left_out = |object: &mut RenderedObject| keys.contains(&ObjectKey::of(&object.value));
    let left_out = objects.extract_if(.., is_left_out).map(|it| ObjectKey::of(&it.value));
    let left_out = left_out.chain(own).collect();
    if hub.cache.get(source).is_some_and(|it| !it.mentions(INSTANCE_HOME)) {
        for it in objects.iter_mut().filter(|it| it.value["kind"] == "Alert") {
            manifest::add_shared_source(&mut it.value, source);
        }
    }
    let is_child = |it: &&mut Value| {
        kinds::runs_on_hub(&hub.cache, &ObjectKey::of(it)) && !applications::is_for_fleet(it)
    };
    let children = objects.iter_mut().map(|it| &mut it.value).filter(is_child).collect();
    make_instances(hub, KUSTOMIZATION, &writer.metadata, &hub.tenants.identity(writer), children)?;
    Ok(left_out)
}

/// The parts of Flux's own installation that an instance does not apply.
pub fn programs_to_leave_out(
    writer: &Kustomization,
    objects: &[RenderedObject],
) -> BTreeSet<ObjectKey> {
    let all = objects.iter().map(|it| &it.value);
    if Instance::of_metadata(&writer.metadata).is_none()
        || programs::is_allowed(&writer.metadata)
        || programs::is_add_on(all.clone())
    {
        return BTreeSet::new();
    }
    let keys = all.filter(|it| programs::is_program(it)).map(ObjectKey::of);
    keys.filter(|key| !inventory::has(writer, key)).collect()
}

/// Turns objects of Flux's kinds into instances of the cluster of their writer, which has `kind`.
pub fn make_instances(
    hub: &Context,
    kind: Kind,
    writer: &ObjectMeta,
    identity: &Identity,
    mut children: Vec<&mut Value>,
) -> Result<(), String> {
    let Some(instance) = Instance::of_metadata(writer) else { return Ok(()) };
    let clusters = hub.fleet.clusters();
    let cluster = clusters.iter().find(|it| it.name == instance.cluster);
    let cluster =
        cluster.ok_or_else(|| format!("cluster {} is not in the fleet", instance.cluster))?;
    for child in children.iter_mut().filter(|it| object::namespace(it).is_empty()) {
        child["metadata"]["namespace"] = "default".into();
    }
    let mut targets =
        Targets::of_children(hub, children.iter().flat_map(|it| made_by(it)).collect());
    // The author of a repository with a ServiceAccount must not read the Secrets of its writer.
    let is_trusted = *identity == Identity::Hub;
    let variant = Variant::of_metadata(writer);
    for child in children {
        let key = ObjectKey::of(child);
        let home = if is_trusted { instance.home } else { &key.namespace };
        // Selectors name the present version of a kind.
        let written = child["apiVersion"].clone();
        if let Some((group, version)) = kinds::group_and_version(&key.kind) {
            child["apiVersion"] = format!("{group}/{version}").into();
        }
        *child = manifest::overridden(child.take(), &hub.fleet.overrides(&key), cluster, home)
            .map_err(|it| format!("{key}: {it}"))?;
        child["apiVersion"] = written;
        manifest::for_cluster(child, &cluster.name, home, |it| targets.is_own(it, &cluster.name));
        if let Some(variant) = &variant {
            manifest::redirect(child, &variant.origin, &variant.key().name);
            if stages::reads_sources(&key) {
                variant.mark(child);
            }
        }
        let stage = writer.annotations.get(INSTANCE_STAGE);
        if let Some(stage) = stage.filter(|_| stages::reads_sources(&key)) {
            child["metadata"]["annotations"][INSTANCE_STAGE] = stage.as_str().into();
        }
    }
    targets.record(&kind.key(&writer.namespace, &writer.name));
    Ok(())
}

/// Gives the references of a root's own definition the names that their targets have on the hub.
pub fn name_targets(
    hub: &Context,
    root: &ObjectMeta,
    definition: &mut Value,
    objects: &[RenderedObject],
) {
    let Some(Instance { cluster, home, .. }) = Instance::of_metadata(root) else { return };
    let owners = objects.iter().filter(|it| stages::reads_sources(&ObjectKey::of(&it.value)));
    let mut targets = Targets::of_children(hub, owners.flat_map(|it| made_by(&it.value)).collect());
    manifest::for_cluster(definition, cluster, home, |it| targets.is_own(it, cluster));
}

/// The key of an object, and those of the artifacts that it generates.
fn made_by(object: &Value) -> Vec<ObjectKey> {
    let key = ObjectKey::of(object);
    let artifacts = object::items(object, "/spec/artifacts")
        .iter()
        .filter(|_| ARTIFACT_GENERATOR.matches(&key));
    let artifacts =
        artifacts.map(|it| EXTERNAL_ARTIFACT.key(&key.namespace, object::text(it, "/name")));
    artifacts.chain([key.clone()]).collect()
}
