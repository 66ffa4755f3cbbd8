//! The volume claims of replicas that have left a StatefulSet without a user's scale-down.
//!
//! They get kogge's label and field manager, so the agent reports them as left until somebody
//! deletes them or the set uses them again. `kogge_sync::retention` has the rule.

use kogge_client::{Apply, Client, Error, ObjectKey, Resource, object};
use kogge_sync::retention;
use serde_json::{Value, json};

use super::present;
use crate::{FIELD_MANAGER, MANAGED_LABEL, tracked_object::Meta};

/// The annotation with the name of a left claim's StatefulSet.
const LEFT_BY: &str = "kogge.dev/left-by";

/// Call it before a StatefulSet is applied. It may change the set's `whenScaled`.
pub(super) async fn keep(client: &Client, sets: &Resource, set: &mut Value) -> Result<(), Error> {
    let ObjectKey { namespace, name, .. } = ObjectKey::of(set);
    let mut left = Vec::new();
    if retention::is_marked(set)
        && let Some(live) = present(client.get(sets, &namespace, &name).await)?
    {
        left = retention::keep_claims(set, &live);
    }
    match label(client, set, &left).await {
        // The claims stay all the same.
        Err(error) if error.is_forbidden() => Ok(()),
        labelled => labelled,
    }
}

async fn label(client: &Client, set: &Value, left: &[String]) -> Result<(), Error> {
    let claims = client.resource("v1", "PersistentVolumeClaim").await?;
    let (namespace, name) = (object::namespace(set), object::name(set));
    for claim in client.list(&claims, namespace, MANAGED_LABEL).await? {
        let is_left = object::annotation(&claim, LEFT_BY) == Some(name);
        if is_left && retention::may_use(set, object::name(&claim)) {
            apply(client, &claims, &claim, json!({})).await?;
        }
    }
    for claim in left {
        let found = present(client.get_metadata(&claims, namespace, claim).await)?;
        // A claim that the hub has placed keeps its fields.
        if let Some(found) = found.filter(|it| !Meta::of(it).owned) {
            let marks = json!({"labels": {MANAGED_LABEL: "true"}, "annotations": {LEFT_BY: name}});
            apply(client, &claims, &found, marks).await?;
        }
    }
    Ok(())
}

/// With a uid the apply creates nothing.
async fn apply(
    client: &Client,
    claims: &Resource,
    live: &Value,
    mut metadata: Value,
) -> Result<(), Error> {
    for field in ["name", "namespace", "uid"] {
        metadata[field] = live["metadata"][field].clone();
    }
    let claim = json!({"apiVersion": "v1", "kind": claims.kind, "metadata": metadata});
    let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
    client.apply(claims, &claim, options).await.map(drop)
}
