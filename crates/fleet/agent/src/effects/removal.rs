//! Deletes, releases or leaves one object.

use kogge_client::{Apply, Client, DeleteOptions, Error};
use kogge_model::{
    ObjectKey, Resource,
    secrets::without_values,
    well_known::{MANAGED_LABEL, PRESERVE_ON_DELETION},
};
use kogge_sync::ownership::is_applied;
use serde_json::{Value, json};

use super::{EffectResult, FailureKind, claims, users};
use crate::{
    FIELD_MANAGER,
    link::{Marks, Propagation},
    tracked_object::{Content, Meta, Removal, STOP_MANAGER},
};

const STOP: Apply<'static> = Apply { manager: STOP_MANAGER, force: true, dry_run: false };

pub(crate) async fn remove(
    client: &Client,
    key: &ObjectKey,
    meta: &Meta,
    removal: Removal,
) -> EffectResult {
    match try_remove(client, key, meta, removal).await {
        Ok(done) => done,
        Err(error) if error.is_not_found() => EffectResult::Deleted { uid: meta.uid.clone() },
        Err(error) => {
            let message = without_values(key, error.chain());
            EffectResult::Failed { hash: String::new(), message, fault: FailureKind::Other }
        }
    }
}

async fn try_remove(
    client: &Client,
    key: &ObjectKey,
    meta: &Meta,
    removal: Removal,
) -> Result<EffectResult, Error> {
    // Others may scale a set that stays, and so use its left claims again.
    if matches!(meta.content, Content::Set { .. })
        && matches!(removal, Removal::Release | Removal::Leave)
    {
        claims::take_back(client, key, |_| true).await?;
    }
    match removal {
        Removal::Release => try_release(client, key, meta).await,
        Removal::Leave => try_stop(client, key, meta).await,
        Removal::Purge => try_purge(client, key, meta).await,
        Removal::Prune => try_prune(client, key, meta).await,
        Removal::Delete(propagation) => try_delete(client, key, meta, propagation).await,
    }
}

/// Removes kogge's labels and annotations from an object, and its field manager [`FIELD_MANAGER`].
/// Fields of kogge's other managers keep their owners.
async fn try_release(client: &Client, key: &ObjectKey, meta: &Meta) -> Result<EffectResult, Error> {
    let resource = client.resource_of_kind(&key.group, &key.kind).await?;
    let found = client.get_metadata(&resource, &key.namespace, &key.name).await?;
    if kogge_model::object::uid(&found) == meta.uid {
        let operations = release_patch(&found);
        client.json_patch(&resource, &key.namespace, &key.name, &operations).await?;
    }
    Ok(EffectResult::Deleted { uid: meta.uid.clone() })
}

/// The JSON patch that releases an object. It fails if the object has changed since it was read.
fn release_patch(found: &Value) -> Value {
    let metadata = &found["metadata"];
    let mut operations = vec![json!({
        "op": "test", "path": "/metadata/resourceVersion", "value": metadata["resourceVersion"]})];
    let labels = [MANAGED_LABEL].into_iter().chain(Marks::LABELS).map(|it| ("labels", it));
    let annotations = [PRESERVE_ON_DELETION].into_iter().chain(Marks::ANNOTATIONS);
    for (map, name) in labels.chain(annotations.map(|it| ("annotations", it))) {
        if metadata[map].get(name).is_some() {
            let path = format!("/metadata/{map}/{}", name.replace('/', "~1"));
            operations.push(json!({"op": "remove", "path": path}));
        }
    }
    let managers = metadata["managedFields"].as_array().cloned().unwrap_or_default();
    let before = managers.len();
    let others: Vec<Value> =
        managers.into_iter().filter(|it| it["manager"] != FIELD_MANAGER).collect();
    if others.len() < before {
        // The API server ignores an empty list. One empty entry clears the old ones.
        let others = if others.is_empty() { vec![json!({})] } else { others };
        operations.push(json!({
            "op": "replace", "path": "/metadata/managedFields", "value": others}));
    }
    operations.into()
}

async fn try_delete(
    client: &Client,
    key: &ObjectKey,
    meta: &Meta,
    propagation: Propagation,
) -> Result<EffectResult, Error> {
    let resource = client.resource_of_kind(&key.group, &key.kind).await?;
    if let Some(message) = users::of(client, key).await? {
        return Ok(EffectResult::InUse { message });
    }
    // The agent would create a desired Pod again, so it deletes only the pods of Jobs.
    let is_own = |hook: &Value| hook["kind"] == "Job" && is_applied(hook);
    match kogge_content::free_claim(client, key, &is_own).await {
        Err(error) if !error.is_forbidden() => return Err(error),
        _ => {}
    }
    let options = DeleteOptions {
        uid: Some(meta.uid.clone()),
        propagation: Some(propagation.as_str()),
        ..DeleteOptions::default()
    };
    client.delete(&resource, &key.namespace, &key.name, &options).await?;
    Ok(EffectResult::Deleted { uid: meta.uid.clone() })
}

async fn try_prune(client: &Client, key: &ObjectKey, meta: &Meta) -> Result<EffectResult, Error> {
    match users::pod_with(client, key).await? {
        Some(message) => Ok(EffectResult::InUse { message }),
        None => try_delete(client, key, meta, Propagation::Background).await,
    }
}

async fn try_purge(client: &Client, key: &ObjectKey, meta: &Meta) -> Result<EffectResult, Error> {
    // An operator may delete volumes or a cloud's database in its finalizer.
    if !meta.finalizers.is_empty() || users::owns_claim(client, &key.namespace, &meta.uid).await? {
        return Ok(EffectResult::Left { meta: meta.clone() });
    }
    try_delete(client, key, meta, Propagation::Foreground).await
}

/// Scales a StatefulSet to zero. Its claims stay, whatever its own policy for scaling is.
async fn try_stop(client: &Client, key: &ObjectKey, meta: &Meta) -> Result<EffectResult, Error> {
    let resource = client.resource_of_kind(&key.group, &key.kind).await?;
    let mut object = bare(&resource, key);
    // With a uid the apply creates nothing.
    object["metadata"]["uid"] = meta.uid.as_str().into();
    object["spec"] =
        json!({"replicas": 0, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Retain"}});
    let stopped = client.apply(&resource, &object, STOP).await?;
    Ok(EffectResult::Left { meta: Meta::of(&stopped) })
}

/// Ends the stop of a StatefulSet that is desired again. Returns the object.
pub(super) async fn resume(
    client: &Client,
    resource: &Resource,
    key: &ObjectKey,
) -> Result<Value, Error> {
    client.apply(resource, &bare(resource, key), STOP).await
}

fn bare(resource: &Resource, key: &ObjectKey) -> Value {
    json!({"apiVersion": resource.api_version(), "kind": key.kind,
        "metadata": {"name": key.name, "namespace": key.namespace}})
}

#[cfg(test)]
mod tests {
    #[test]
    fn faults_of_the_client_quote_no_secret_and_stay() {
        use kogge_client::{Error, Fault};
        let key = kogge_model::ObjectKey::new("", "Secret", "shop", "db");
        let kind = Fault::NoSuchKind { api_version: "v1".into(), kind: "Secret".into() };
        for fault in [Fault::Unreachable("refused".into()), Fault::Untrusted("CA".into()), kind] {
            let message = Error { verb: "apply", target: "secrets/db".into(), fault }.chain();
            assert_eq!(super::without_values(&key, message.clone()), message);
        }
    }
}
