//! Writes the objects of Flux's kinds in the chart of an instance as further instances.
//!
//! They follow the deployed revision, so a failed upgrade changes none. The inventory lists them
//! beside the objects on the cluster.

use std::collections::BTreeSet;

use kogge_api::{
    flux::{HelmReleaseStatus, Instance, InventoryEntry},
    kind::HELM_RELEASE,
    placing::origin,
    reason,
};
use kogge_client::{Apply, Error};
use kogge_flux_core::leaving::yields;
use kogge_flux_instances::{children::make_instances, departed};
use kogge_flux_removal::{record_return, request};
use kogge_model::{
    ObjectKey, Resource, object,
    secrets::without_values_of,
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
    },
};
use kogge_owners::lineage::release_of;
use kogge_release::{Carried, Obstacle};
use kogge_sync::{inventory, marks::is_protected};
use serde_json::{Value, json};

use super::{
    Stop, Subject,
    objects::{APPLY, entry},
    status::entries,
};

/// The instances for these objects, if the release may write them.
pub(super) async fn prepare(
    subject: &Subject,
    carried: &Carried,
) -> Result<Vec<(Resource, Value)>, String> {
    let Subject { key: me, it, to, .. } = subject;
    to.hub.removals.await_name(me, None);
    if carried.objects.is_empty() {
        return Ok(Vec::new());
    }
    let mut objects = carried.objects.clone();
    make_instances(
        &to.hub,
        HELM_RELEASE,
        &it.metadata,
        &to.identity,
        objects.iter_mut().collect(),
    )?;
    let mut all = Vec::new();
    let mut checked = BTreeSet::new();
    for mut child in objects {
        let key = ObjectKey::of(&child);
        let has_other_writer = |live: Value| {
            let is_free =
                || release_of(&live).is_none_or(|it| to.has_owner(&it) && yields(&to.hub, &it, me));
            object::label(&live, KUSTOMIZATION_NAME).is_some()
                || !is_own(subject, &live) && !is_free()
        };
        if to.is_foreign(&key) {
            to.hub.removals.await_name(me, Some(key.clone()));
            let why = kogge_flux_removal::name_is_taken(&key);
            return Err(format!("{why}; remove it there or from the chart"));
        }
        if to.value(&key).is_some_and(has_other_writer) {
            return Err(format!("the chart has {key}, which another owner has made on the hub"));
        }
        let resource = to.resource(object::text(&child, "/apiVersion"), &key.kind).await;
        let resource = resource.map_err(|error| error.chain())?;
        if checked.insert((key.kind.clone(), key.namespace.clone())) {
            let missing = to.may_not_write(&resource, &key.namespace).await;
            missing.map_err(|error| error.chain())?.map_or(Ok(()), Err)?;
        }
        // With these labels, the child would get the inputs of that Kustomization's parent.
        if let Some(labels) = child["metadata"]["labels"].as_object_mut() {
            labels.retain(|name, _| name != KUSTOMIZATION_NAME && name != KUSTOMIZATION_NAMESPACE);
        }
        child["metadata"]["labels"][HELM_RELEASE_NAME] = me.name.as_str().into();
        child["metadata"]["labels"][HELM_RELEASE_NAMESPACE] = me.namespace.as_str().into();
        // One that is refused must not leave the earlier ones outside the inventory.
        to.create_namespace_on_hub(&key.namespace, None).await.map_err(|error| error.chain())?;
        let tried = to.nested().apply(&resource, &child, Apply { dry_run: true, ..APPLY }).await;
        tried.map_err(|error| without_values_of(&child, error.chain()))?;
        all.push((resource, child));
    }
    Ok(all)
}

/// Applies the instances for these objects, deletes the others, and records the result.
pub(super) async fn write(
    subject: &Subject,
    carried: &Carried,
    status: &mut HelmReleaseStatus,
) -> Result<(), Stop> {
    let to = &subject.to;
    let before = of(subject);
    if before.is_empty() && carried.objects.is_empty() {
        return Ok(());
    }
    let refused = |why| Obstacle::new(reason::INSTANCE_NOT_WRITTEN, why);
    let mut written = Vec::new();
    for (resource, child) in prepare(subject, carried).await.map_err(refused)? {
        let applied = to.nested().apply(&resource, &child, APPLY).await;
        let live = applied.map_err(|it| refused(without_values_of(&child, it.chain())))?;
        if !before.contains(&entry(&child)) {
            record_return(&to.hub, &live).await?;
        }
        written.push(entry(&child));
    }
    for old in before.iter().filter(|old| written.iter().all(|it| it.id != old.id)) {
        delete(subject, old).await?;
    }
    let all = &mut status.inventory.get_or_insert_default().entries;
    all.retain(|it| !before.contains(it));
    all.append(&mut written);
    all.sort();
    status.observed_flux_objects_digest = carried.digest();
    Ok(())
}

/// The entries of the inventory that are instances.
pub(super) fn of(subject: &Subject) -> Vec<InventoryEntry> {
    let Subject { it: release, to, .. } = subject;
    let is_child =
        |entry: &&InventoryEntry| inventory::key(entry).is_some_and(|it| to.is_child(&it));
    entries(&release.status).iter().filter(is_child).cloned().collect()
}

/// A takeover from Flux has left the plain name in the label.
fn is_own(subject: &Subject, live: &Value) -> bool {
    let names = [subject.key.name.as_str(), Instance::plain_name(&subject.it.metadata)];
    origin(live).is_some_and(|(namespace, name)| {
        namespace == subject.key.namespace && names.contains(&name)
    })
}

async fn delete(subject: &Subject, entry: &InventoryEntry) -> Result<(), Error> {
    let to = &subject.to;
    let key = inventory::key(entry);
    let is_removable = |it: &Value| Instance::of(it).is_some() && is_own(subject, it);
    let Some(live) = key.and_then(|it| to.value(&it)).filter(is_removable) else { return Ok(()) };
    let key = ObjectKey::of(&live);
    let resource = to.resource(object::text(&live, "/apiVersion"), &key.kind).await?;
    if is_protected(&live) {
        // Without a writer, users can change it.
        let patch = json!({"metadata": {"labels": {HELM_RELEASE_NAME: null, HELM_RELEASE_NAMESPACE: null}}});
        return to
            .nested()
            .merge(&resource, &key.namespace, &key.name, None, &patch)
            .await
            .map(drop);
    }
    request::pass_on(&to.hub, &subject.key, &request::of(&to.hub, &subject.owner()), &key);
    departed::delete(&to.hub, &key, false).await
}
