//! Keeps the clusters as they are for templates to which an older release gave no binding of their
//! own. Only the kinds of RBAC have such names.
//!
//! `a:b` ran under the binding of `a.b`, and gets a copy of it. `MyRole` ran nowhere, and waits for
//! a request, since it would grant rights.

use kogge_api::{
    kind::BINDING,
    work::{ObjectReference, ResourceBinding},
};
use kogge_client::{Client, Error};
use kogge_engine::{
    bindings::{keys_for, may_be_template},
    upgrades::{annotate, is_done, list, mark_done},
};
use kogge_model::{ObjectKey, Resource, object, well_known::RBAC_GROUP};
use serde_json::{Value, json};

use kogge_model::well_known::UNPLACED;

const DONE: &str = "kogge.dev/binding-names-recorded";

pub(super) async fn record(client: &Client) -> Result<(), Error> {
    if is_done(client, DONE).await? {
        return Ok(());
    }
    for kind in ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"] {
        let resource = client.resource_of_kind(RBAC_GROUP, kind).await?;
        for template in list(client, &resource).await? {
            let key = ObjectKey::new(
                RBAC_GROUP,
                kind,
                object::namespace(&template),
                object::name(&template),
            );
            if may_be_template(&key) {
                record_one(client, &resource, &key, object::uid(&template)).await?;
            }
        }
    }
    mark_done(client, DONE).await
}

async fn record_one(
    client: &Client,
    resource: &Resource,
    key: &ObjectKey,
    uid: &str,
) -> Result<(), Error> {
    let [first, own] = keys_for(key);
    let bindings = client.resource(&BINDING.api_version(), &first.kind).await?;
    let stored = match client.get(&bindings, &first.namespace, &first.name).await {
        Err(error) if error.is_not_found() && first == own => {
            let reason = json!({UNPLACED: "stored by a release that could not place this name"});
            return annotate(client, resource, &key.namespace, &key.name, &reason).await;
        }
        Err(error) if error.is_not_found() => return Ok(()),
        found => found?,
    };
    let Ok(shared) = kogge_api::read::<ResourceBinding>(&stored) else { return Ok(()) };
    if shared.spec.resource.key() == *key {
        return Ok(());
    }
    let name = key.name.clone();
    let uid = uid.to_owned();
    let template =
        ObjectReference { name, uid, resource_version: String::new(), ..shared.spec.resource };
    match client.create(&bindings, &copy(stored, &own, &template)).await {
        Err(error) if !error.is_conflict() => Err(error),
        _ => Ok(()),
    }
}

/// Returns a binding for another template, with all fields that the stored one has.
fn copy(mut binding: Value, key: &ObjectKey, template: &ObjectReference) -> Value {
    let old = binding["metadata"].take();
    binding["metadata"] = json!({"name": key.name, "namespace": old["namespace"],
        "labels": old["labels"], "annotations": old["annotations"]});
    binding["spec"]["resource"] = json!(template);
    binding
}
