//! Finds the objects that a deletion would take along: those in a namespace, those of a
//! definition, and the volume claims of an owner. Finds the pods that it would break.

use std::collections::BTreeSet;

use kogge_client::{Client, Error, Fault};
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE, DEFINITION_GROUP, MANAGED_LABEL, ROOT_CA},
};
use kogge_sync::{
    ownership::{is_applied, may_hold_data},
    pod::has_finished,
};
use serde_json::Value;

use super::present;

/// The longest chain of owners between a custom resource and its volume claim.
const MAX_OWNERS: usize = 5;

/// Returns the reason why a namespace or a definition must stay.
pub(super) async fn of(
    client: &Client,
    resource: &Resource,
    key: &ObjectKey,
) -> Result<Option<String>, Error> {
    let name = &key.name;
    Ok(match (key.group.as_str(), key.kind.as_str()) {
        ("", "Namespace") => in_namespace(client, name)
            .await?
            .map(|it| format!("namespace {name} is kept because it contains {it}")),
        (DEFINITION_GROUP, "CustomResourceDefinition") => {
            of_definition(client, &client.get(resource, "", name).await?)
                .await?
                .map(|it| format!("definition {name} is kept because {it}"))
        }
        _ => None,
    })
}

/// Returns the reason why a ConfigMap, a Secret or a ServiceAccount must stay.
pub(super) async fn pod_with(client: &Client, key: &ObjectKey) -> Result<Option<String>, Error> {
    if !key.group.is_empty() || !["ConfigMap", "Secret", "ServiceAccount"].contains(&&*key.kind) {
        return Ok(None);
    }
    let pods = match living(client, &Resource::pods(), &key.namespace).await {
        Err(error) if error.is_forbidden() => return Ok(None),
        listed => listed?,
    };
    let uses = |pod: &&Value| {
        let all = kogge_placement::dependencies::of(pod);
        !has_finished(pod) && all.iter().any(|it| it.kind == key.kind && it.name == key.name)
    };
    for pod in pods.iter().filter(uses) {
        if !is_of_other_workload(client, pod).await? {
            return Ok(Some(format!("{key} is kept because pod {} uses it", object::name(pod))));
        }
    }
    Ok(None)
}

/// An orphaned pod has no owner, or a ReplicaSet or a Job without one.
async fn is_of_other_workload(client: &Client, pod: &Value) -> Result<bool, Error> {
    let mut top = pod.clone();
    for _ in 0..MAX_OWNERS {
        let Some(owner) = top.pointer("/metadata/ownerReferences/0") else { break };
        let is_between = owner["kind"] == "ReplicaSet" || owner["kind"] == "Job";
        match find_owner(client, owner, object::namespace(pod)).await {
            Ok(Some(it)) if is_between => top = it,
            Ok(Some(it)) => return Ok(!is_applied(&it)),
            Err(error) if !error.is_forbidden() => return Err(error),
            _ => break,
        }
    }
    Ok(false)
}

/// Searches all kinds that the cluster serves. Objects without data do not count if kogge or the
/// platform created them, or if they have an owner.
async fn in_namespace(client: &Client, namespace: &str) -> Result<Option<ObjectKey>, Error> {
    let mut seen = BTreeSet::new();
    let resources = client.discover().await?;
    let is_openshift = resources.iter().any(|it| it.group == "project.openshift.io");
    let stays = |pod_value: &&Value| {
        if object::label(pod_value, MANAGED_LABEL).is_some() && is_applied(pod_value) {
            return may_hold_data(pod_value);
        }
        pod_value["kind"] == "PersistentVolumeClaim"
            || !(is_created_by_kubernetes(pod_value)
                || (is_openshift && is_created_by_openshift(pod_value)))
    };
    for resource in resources {
        let (group, kind) = (resource.group.clone(), resource.kind.clone());
        let is_ephemeral = EPHEMERAL.contains(&(group.as_str(), kind.as_str()));
        // One version of each kind is enough.
        if !resource.namespaced || is_ephemeral || !seen.insert((group, kind)) {
            continue;
        }
        if let Some(found) = living(client, &resource, namespace).await?.iter().find(stays) {
            return Ok(Some(ObjectKey::of(found)));
        }
    }
    Ok(None)
}

async fn of_definition(client: &Client, definition: &Value) -> Result<Option<String>, Error> {
    let text = |path| object::text(definition, path);
    let versions = object::items(definition, "/spec/versions");
    let Some(served) = versions.iter().find(|it| it["served"] == true) else {
        return Ok(Some("it serves no version, so its objects cannot be listed".to_owned()));
    };
    let (kind, plural) = (text("/spec/names/kind"), text("/spec/names/plural"));
    let version = object::text(served, "/name");
    let is_namespaced = text("/spec/scope") == "Namespaced";
    let resource = Resource::new(text("/spec/group"), version, kind, plural, is_namespaced);
    Ok(living(client, &resource, "")
        .await?
        .first()
        .map(|it| format!("the cluster has {}", ObjectKey::of(it))))
}

/// Lists the objects that are not being deleted. A kind that has just gone has none.
async fn living(
    client: &Client,
    resource: &Resource,
    namespace: &str,
) -> Result<Vec<Value>, Error> {
    match client.list(resource, namespace, "").await {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        listed => Ok(listed?.into_iter().filter(|it| !object::is_deleting(it)).collect()),
    }
}

/// Whether the garbage collector would delete a volume claim with the object that has this uid.
pub(super) async fn owns_claim(client: &Client, namespace: &str, uid: &str) -> Result<bool, Error> {
    let claims = client.resource("v1", "PersistentVolumeClaim").await?;
    let (mut objects, mut seen) = (living(client, &claims, namespace).await?, BTreeSet::new());
    for _ in 0..MAX_OWNERS {
        for dependent in std::mem::take(&mut objects) {
            for owner in object::items(&dependent, "/metadata/ownerReferences") {
                if owner["uid"] == uid {
                    return Ok(true);
                }
                if seen.insert(object::text(owner, "/uid").to_owned()) {
                    objects.extend(find_owner(client, owner, object::namespace(&dependent)).await?);
                }
            }
        }
    }
    Ok(!objects.is_empty())
}

async fn find_owner(
    client: &Client,
    owner: &Value,
    namespace: &str,
) -> Result<Option<Value>, Error> {
    let text = |path| object::text(owner, path);
    let resource = match client.resource(text("/apiVersion"), text("/kind")).await {
        Err(error) if matches!(error.fault, Fault::NoSuchKind { .. }) => return Ok(None),
        found => found?,
    };
    let namespace = if resource.namespaced { namespace } else { "" };
    present(client.get_metadata(&resource, namespace, text("/name")).await)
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
const ROOT_CERTIFICATES: [&str; 3] = [ROOT_CA, "openshift-service-ca.crt", "istio-ca-root-cert"];

/// On another cluster, a user has chosen these names.
fn is_created_by_openshift(object: &Value) -> bool {
    let key = ObjectKey::of(object);
    let annotation = |name| object::annotation(object, name).is_some();
    match (key.kind.as_str(), key.name.as_str()) {
        ("ServiceAccount", "builder" | "deployer")
        | ("RoleBinding", "system:image-pullers" | "system:image-builders" | "system:deployers") => {
            true
        }
        // The credentials of each ServiceAccount for the cluster's registry.
        ("Secret", _) => {
            annotation(ACCOUNT_NAME)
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
        || object["type"] == ACCOUNT_TOKEN_TYPE
}

#[cfg(test)]
mod tests {
    use serde_json::json;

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
