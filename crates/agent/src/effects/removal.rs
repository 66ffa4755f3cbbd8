//! Deletes or releases one object. A namespace stays while it has objects of others.

use std::collections::BTreeSet;

use kogge_client::{Client, DeleteOptions, Error, ObjectKey};
use serde_json::{Value, json};

use super::{EffectResult, FailureKind};
use crate::{
    FIELD_MANAGER, MANAGED_LABEL, PRESERVED_ANNOTATION,
    link::Propagation,
    secrets::without_values,
    tracked_object::{Meta, Removal},
};

/// Deletes an object, or releases it.
pub(crate) async fn remove(
    client: &Client,
    key: &ObjectKey,
    meta: &Meta,
    removal: Removal,
) -> EffectResult {
    let done = match removal {
        Removal::Release => try_release(client, key, meta).await,
        Removal::Delete(propagation) => try_delete(client, key, meta, propagation).await,
    };
    match done {
        Ok(done) => done,
        Err(error) if error.is_not_found() => EffectResult::Deleted { uid: meta.uid.clone() },
        Err(error) => {
            let message = without_values(key, error.chain());
            EffectResult::Failed { hash: String::new(), message, fault: FailureKind::Other }
        }
    }
}

/// Removes kogge's label and annotation from an object, and its field manager [`FIELD_MANAGER`].
/// Fields of kogge's other managers keep their owners.
async fn try_release(client: &Client, key: &ObjectKey, meta: &Meta) -> Result<EffectResult, Error> {
    let resource = client.resource_of_kind(&key.group, &key.kind).await?;
    let found = client.get_metadata(&resource, &key.namespace, &key.name).await?;
    if kogge_client::object::uid(&found) == meta.uid {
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
    for (map, name) in [("labels", MANAGED_LABEL), ("annotations", PRESERVED_ANNOTATION)] {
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
    if key.group.is_empty()
        && key.kind == "Namespace"
        && let Some(foreign) = foreign_object_in(client, &key.name).await?
    {
        let message = format!("namespace {} is kept because it contains {foreign}", key.name);
        return Ok(EffectResult::NamespaceInUse { message });
    }
    let options = DeleteOptions {
        uid: Some(meta.uid.clone()),
        propagation: Some(propagation.as_str()),
        ..DeleteOptions::default()
    };
    client.delete(&resource, &key.namespace, &key.name, &options).await?;
    Ok(EffectResult::Deleted { uid: meta.uid.clone() })
}

/// Returns the first object in a namespace that neither kogge nor the platform created.
///
/// Searches all kinds that the cluster serves. Ignores objects with an owner.
async fn foreign_object_in(client: &Client, namespace: &str) -> Result<Option<String>, Error> {
    let not_ours = format!("{MANAGED_LABEL}!=true");
    let mut seen = BTreeSet::new();
    let resources = client.discover().await?;
    let is_openshift = resources.iter().any(|it| it.group == "project.openshift.io");
    for resource in resources {
        let (group, kind) = (resource.group.clone(), resource.kind.clone());
        let is_ephemeral = EPHEMERAL.contains(&(group.as_str(), kind.as_str()));
        // One version of each kind is enough.
        if !resource.namespaced || is_ephemeral || !seen.insert((group, kind)) {
            continue;
        }
        for object in client.list(&resource, namespace, &not_ours).await? {
            let is_standard = is_created_by_kubernetes(&object)
                || (is_openshift && is_created_by_openshift(&object));
            if !is_standard {
                return Ok(Some(ObjectKey::of(&object).to_string()));
            }
        }
    }
    Ok(None)
}

/// Kinds of short-lived or computed objects, which may be deleted with their namespace.
const EPHEMERAL: [(&str, &str); 7] = [
    ("", "Event"),
    ("", "Endpoints"),
    ("events.k8s.io", "Event"),
    ("discovery.k8s.io", "EndpointSlice"),
    ("coordination.k8s.io", "Lease"),
    ("metrics.k8s.io", "PodMetrics"),
    ("packages.operators.coreos.com", "PackageManifest"),
];

/// The ConfigMaps that Kubernetes, OpenShift and Istio put into every namespace.
const ROOT_CERTIFICATES: [&str; 3] =
    ["kube-root-ca.crt", "openshift-service-ca.crt", "istio-ca-root-cert"];

/// On another cluster, a user has chosen these names.
fn is_created_by_openshift(object: &Value) -> bool {
    let key = ObjectKey::of(object);
    let annotation = |name| kogge_client::object::annotation(object, name).is_some();
    match (key.kind.as_str(), key.name.as_str()) {
        ("ServiceAccount", "builder" | "deployer")
        | ("RoleBinding", "system:image-pullers" | "system:image-builders" | "system:deployers") => {
            true
        }
        // The credentials of each ServiceAccount for the cluster's registry.
        ("Secret", _) => {
            annotation("kubernetes.io/service-account.name")
                || annotation("openshift.io/internal-registry-auth-token.service-account")
        }
        // Operators that serve all namespaces have a copy in each.
        ("ClusterServiceVersion", _) => object["metadata"]["labels"]["olm.copiedFrom"].is_string(),
        _ => false,
    }
}

fn is_created_by_kubernetes(object: &Value) -> bool {
    let key = ObjectKey::of(object);
    object.pointer("/metadata/ownerReferences").is_some()
        || (key.kind == "ConfigMap" && ROOT_CERTIFICATES.contains(&key.name.as_str()))
        || (key.kind == "ServiceAccount" && key.name == "default")
        || kogge_client::object::text(object, "/type") == "kubernetes.io/service-account-token"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn openshift_creates_accounts_bindings_and_their_secrets() {
        let is_standard = |kind: &str, metadata: Value| {
            is_created_by_openshift(
                &json!({"apiVersion": "v1", "kind": kind, "metadata": metadata}),
            )
        };
        assert!(is_standard("ServiceAccount", json!({"name": "builder"})));
        assert!(is_standard("RoleBinding", json!({"name": "system:image-pullers"})));
        let of_account = json!({"kubernetes.io/service-account.name": "default"});
        assert!(is_standard("Secret", json!({"name": "a", "annotations": of_account})));
        assert!(!is_standard("Secret", json!({"name": "builder"})));
        assert!(!is_standard("ServiceAccount", json!({"name": "shop"})));
    }
}
