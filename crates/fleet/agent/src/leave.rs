//! Releases a cluster that leaves the fleet: removes kogge's label from its objects, which keep
//! running, and deletes the roles that the hub had for its backups.
//!
//! Field ownership stays. It identifies kogge's objects if the cluster joins again.

use kogge_api::velero::{BACKUP_ROLE, RESTORE_ROLE};
use kogge_autoscale::ownership::give_back;
use kogge_client::{Apply, Client, DeleteOptions, Error};
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{AUTOSCALER_STATE, IMPORTED_LABEL, MANAGED_LABEL, RBAC_GROUP, SYSTEM_NAMESPACE},
};
use kogge_sync::{applied, fields::paths};
use serde_json::{Value, json};

use crate::{FIELD_MANAGER, Namespaces, instances, inventory, tracked_object::owned_fields};

/// The number of attempts to return a pod that others keep changing.
const RETURN_ATTEMPTS: usize = 5;

/// Removes kogge's label from all objects of a cluster, and returns the pods that the node
/// autoscaler has released to their ReplicaSets.
pub async fn unmark(client: &Client) -> Result<(), Error> {
    unmark_in(client, &Namespaces::default()).await
}

/// Like [`unmark`], within some namespaces. Skips the kinds that the agent may not list.
pub async fn unmark_in(client: &Client, namespaces: &Namespaces) -> Result<(), Error> {
    // Nobody repeats these steps, so a failure of one must not prevent the other.
    let returned = return_pods(client, namespaces).await;
    let revoked = delete_grants(client).await;
    remove_labels(client, namespaces).await.and(returned).and(revoked)
}

/// Deletes kogge's namespace. If it has the objects of others, such as a release or its history, this
/// deletes only the agent's state there, and returns the reason.
pub async fn vacate(client: &Client) -> Result<Option<String>, Error> {
    let is_own = |live: &Value| {
        let is_setting =
            matches!(object::text(live, "/kind"), "ConfigMap" | "Secret" | "ServiceAccount");
        is_setting && object::name(live).starts_with("kogge")
            || object::label(live, applied::LABEL).is_some()
    };
    let namespace = ObjectKey::new("", "Namespace", "", SYSTEM_NAMESPACE);
    let kept =
        kogge_content::reason_to_keep(client, &namespace, &is_own).await.unwrap_or_else(|error| {
            Some(format!(
                "namespace {SYSTEM_NAMESPACE} is kept because it could not be read: {}",
                error.chain()
            ))
        });
    let delete = async |resource: Resource, namespace: &str, name: &str| match client
        .delete(&resource, namespace, name, &DeleteOptions::default())
        .await
    {
        Err(error) if error.is_not_found() => Ok(()),
        deleted => deleted,
    };
    if kept.is_none() {
        delete(Resource::namespaces(), "", SYSTEM_NAMESPACE).await?;
    } else {
        for name in [inventory::NAME, AUTOSCALER_STATE] {
            delete(Resource::config_maps(), SYSTEM_NAMESPACE, name).await?;
        }
    }
    Ok(kept)
}

/// Deletes the roles of `kogge backup grant`, unless the cluster's owner has applied them.
async fn delete_grants(client: &Client) -> Result<(), Error> {
    for (kind, plural) in
        [("ClusterRoleBinding", "clusterrolebindings"), ("ClusterRole", "clusterroles")]
    {
        let resource = Resource::new(RBAC_GROUP, "v1", kind, plural, false);
        for name in [BACKUP_ROLE, RESTORE_ROLE] {
            let live = match client.get(&resource, "", name).await {
                // An agent that cannot see a role has not applied it.
                Err(error) if error.is_forbidden() || error.is_not_found() => continue,
                live => live?,
            };
            if object::label(&live, MANAGED_LABEL).is_some() {
                client.delete(&resource, "", name, &DeleteOptions::default()).await?;
            }
        }
    }
    Ok(())
}

/// No rollout would ever replace a pod that stays released.
async fn return_pods(client: &Client, namespaces: &Namespaces) -> Result<(), Error> {
    let pods = Resource::pods();
    for namespace in namespaces.of(&pods) {
        // Only the pods of Deployments have this label.
        let listed = match client.list(&pods, namespace, "pod-template-hash").await {
            // An agent that cannot see the pods has released none.
            Err(error) if error.is_forbidden() || error.is_not_found() => continue,
            listed => listed?,
        };
        for pod in listed {
            match return_pod(client, pod).await {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}

async fn return_pod(client: &Client, mut pod: Value) -> Result<(), Error> {
    let pods = Resource::pods();
    let mut attempts = 0;
    while let Some(patch) = give_back(&pod) {
        attempts += 1;
        let namespace = object::namespace(&pod);
        let name = object::name(&pod);
        match client.merge(&pods, namespace, name, None, &patch).await {
            Err(error) if error.is_conflict() && attempts < RETURN_ATTEMPTS => {
                pod = client.get(&pods, namespace, name).await?;
            }
            patched => return patched.map(drop),
        }
    }
    Ok(())
}

async fn remove_labels(client: &Client, namespaces: &Namespaces) -> Result<(), Error> {
    instances::forget(client).await?;
    // Imports keep the label, so that a later agent deletes their outdated endpoints.
    let selector = format!("{MANAGED_LABEL}=true,!{IMPORTED_LABEL}");
    for (api_version, kind) in inventory::kinds(client).await? {
        let Ok(resource) = client.resource(&api_version, &kind).await else { continue };
        let mut objects = Vec::new();
        for namespace in namespaces.of(&resource) {
            match client.list(&resource, namespace, &selector).await {
                Err(error) if error.is_forbidden() => {
                    tracing::warn!(kind, error = error.chain(), "kogge's labels stay on a kind");
                }
                listed => objects.extend(listed?),
            }
        }
        for object in objects {
            match unmark_one(client, &resource, &object).await {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
    }
    Ok(())
}

async fn unmark_one(client: &Client, resource: &Resource, object: &Value) -> Result<(), Error> {
    let namespace = object::namespace(object);
    let name = object::name(object);
    if !is_only_marked(object) {
        let unlabel = json!({"metadata": {"labels": {MANAGED_LABEL: null}}});
        return client.merge(resource, namespace, name, None, &unlabel).await.map(drop);
    }
    // For example a ServiceAccount with only a name. The apply omits the label, which removes it.
    // The empty maps add nothing, but are fields that kogge can own.
    let mut bare = json!({"apiVersion": object["apiVersion"], "kind": object["kind"],
        "metadata": {"name": name, "labels": {}, "annotations": {}}});
    if !namespace.is_empty() {
        bare["metadata"]["namespace"] = namespace.into();
    }
    let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
    client.apply(resource, &bare, options).await.map(drop)
}

/// Whether kogge owns only the label of the object.
fn is_only_marked(object: &Value) -> bool {
    let label = ["f:metadata", "f:labels", &["f:", MANAGED_LABEL].concat()];
    let fields = owned_fields(object).and_then(|it| serde_json::from_str::<Value>(&it).ok());
    fields.is_some_and(|it| paths(&it).iter().all(|path| label.starts_with(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(fields: &Value, want: bool) {
        let object = json!({"metadata": {"managedFields": [
            {"manager": FIELD_MANAGER, "operation": "Apply", "fieldsV1": fields}]}});
        assert_eq!(is_only_marked(&object), want);
    }

    #[test]
    fn an_object_without_content_is_only_marked() {
        let mark = json!({"f:kogge.dev/managed": {}});
        check(&json!({"f:metadata": {"f:labels": mark}}), true);
        check(&json!({"f:metadata": {"f:labels": mark}, "f:data": {"f:a": {}}}), false);
        check(&json!({"f:metadata": {"f:labels": {"f:kogge.dev/managed": {}, "f:a": {}}}}), false);
        assert!(!is_only_marked(&json!({})));
    }
}
