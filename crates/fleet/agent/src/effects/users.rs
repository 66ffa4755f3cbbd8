//! Finds the objects that a deletion would take along: those in a namespace, those of a
//! definition, and the volume claims of an owner. Finds the pods that it would break.

use std::collections::BTreeSet;

use kogge_client::{Client, Error, Fault};
use kogge_content::living;
use kogge_model::{ObjectKey, Resource, object, well_known::MANAGED_LABEL};
use kogge_sync::{data::is_data, ownership::is_applied, pod::has_finished};
use serde_json::Value;

use super::present;

/// The longest chain of owners between a custom resource and its volume claim.
const MAX_OWNERS: usize = 5;

/// Returns the reason why a namespace or a definition must stay.
pub(super) async fn of(client: &Client, key: &ObjectKey) -> Result<Option<String>, Error> {
    // The agent deletes its other objects in a namespace by itself.
    let goes = |live: &Value| {
        object::label(live, MANAGED_LABEL).is_some() && is_applied(live) && !is_data(live)
    };
    kogge_content::reason_to_keep(client, key, &|live| key.is_namespace() && goes(live)).await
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

/// Whether the garbage collector would delete a volume claim with the object that has this uid.
pub(super) async fn owns_claim(client: &Client, namespace: &str, uid: &str) -> Result<bool, Error> {
    let claims = client.resource("v1", "PersistentVolumeClaim").await?;
    let mut objects = living(client, &claims, namespace).await?;
    let mut seen = BTreeSet::new();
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
