//! Finds the objects on a cluster that the deletion of a Namespace or of a CustomResourceDefinition
//! would take along. Agents, Kustomizations and runs of Helm all call [`reason_to_keep`] before they
//! delete one. Before they delete a PVC, agents and runs of Helm call [`free_claim`].

mod finished_hooks;

use std::collections::BTreeSet;

use kogge_client::{Client, Discovery, Error};
use kogge_model::{
    ObjectKey, Resource, object,
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE, IMPORTED_LABEL, ROOT_CA},
};
use serde_json::Value;

pub use self::finished_hooks::{free_claim, holds};

/// Whether the caller deletes a live object anyway.
pub type Goes<'a> = &'a (dyn Fn(&Value) -> bool + Sync);

/// Returns the reason why a Namespace or a definition must stay. Other kinds need no request.
pub async fn reason_to_keep(
    client: &Client,
    key: &ObjectKey,
    goes: Goes<'_>,
) -> Result<Option<String>, Error> {
    let name = &key.name;
    if key.is_namespace() {
        let Discovery { resources, unavailable } = client.discovery().await?;
        let found = in_namespace(client, resources, name, goes).await?;
        let why = found.map(|it| format!("it contains {it}")).or_else(|| {
            let group = unavailable.iter().find(|it| !is_computed(it))?;
            Some(format!("the aggregated API {group} is not available, and may have objects there"))
        });
        Ok(why.map(|it| format!("namespace {name} is kept because {it}")))
    } else if key.is_definition() {
        let definition = client.get(&Resource::definitions(), "", name).await?;
        let found = of_definition(client, &definition, goes).await?;
        Ok(found.map(|it| format!("definition {name} is kept because {it}")))
    } else {
        Ok(None)
    }
}

/// Searches all kinds that the cluster serves. Objects do not count if the platform created them, or
/// if they have an owner. A volume claim counts in any case.
async fn in_namespace(
    client: &Client,
    resources: Vec<Resource>,
    namespace: &str,
    goes: Goes<'_>,
) -> Result<Option<ObjectKey>, Error> {
    let mut seen = BTreeSet::new();
    let is_openshift = resources.iter().any(|it| it.group == "project.openshift.io");
    let stays = |live: &&Value| {
        let is_incidental = is_created_by_kubernetes(live)
            || is_created_by_gke(live)
            || is_import(live)
            || (is_openshift && is_created_by_openshift(live));
        !goes(live) && (live["kind"] == "PersistentVolumeClaim" || !is_incidental)
    };
    for resource in resources {
        let group = resource.group.clone();
        let kind = resource.kind.clone();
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

async fn of_definition(
    client: &Client,
    definition: &Value,
    goes: Goes<'_>,
) -> Result<Option<String>, Error> {
    let text = |path| object::text(definition, path);
    let versions = object::items(definition, "/spec/versions");
    let Some(served) = versions.iter().find(|it| it["served"] == true) else {
        return Ok(Some("it serves no version, so its objects cannot be listed".to_owned()));
    };
    let kind = text("/spec/names/kind");
    let plural = text("/spec/names/plural");
    let version = object::text(served, "/name");
    let is_namespaced = text("/spec/scope") == "Namespaced";
    let resource = Resource::new(text("/spec/group"), version, kind, plural, is_namespaced);
    let all = living(client, &resource, "").await?;
    Ok(all.iter().find(|it| !goes(it)).map(|it| format!("the cluster has {}", ObjectKey::of(it))))
}

/// Lists the objects that are not being deleted. A kind that has just gone has none.
pub async fn living(
    client: &Client,
    resource: &Resource,
    namespace: &str,
) -> Result<Vec<Value>, Error> {
    match client.list(resource, namespace, "").await {
        Err(error) if error.is_not_found() => Ok(Vec::new()),
        listed => Ok(listed?.into_iter().filter(|it| !object::is_deleting(it)).collect()),
    }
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

/// Whether an aggregated API stores no objects. metrics-server is often down, and must keep no namespace.
fn is_computed(group: &str) -> bool {
    group.ends_with("metrics.k8s.io") || group == "packages.operators.coreos.com"
}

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

/// GKE protects its control plane with this quota in each namespace.
fn is_created_by_gke(object: &Value) -> bool {
    object["kind"] == "ResourceQuota" && object::name(object) == "gke-resource-quotas"
}

/// A cluster gets the imports of its cluster set only because it has their namespace.
fn is_import(live: &Value) -> bool {
    ["Service", "ServiceImport"].contains(&object::text(live, "/kind"))
        && object::label(live, IMPORTED_LABEL) == Some("true")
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
