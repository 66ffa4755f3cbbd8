//! The volume claims of replicas that have left a StatefulSet without a user's scale-down.
//!
//! They get kogge's label and field manager, so the agent reports them as left until somebody
//! deletes them or the set uses them again. `kogge_sync::retention` has the rule.

use kogge_client::{Apply, Client, Error};
use kogge_model::{ObjectKey, Resource, object, well_known::MANAGED_LABEL};
use kogge_sync::retention;
use serde_json::{Value, json};

use super::present;
use crate::{FIELD_MANAGER, tracked_object::Meta};

const KIND: &str = "PersistentVolumeClaim";

/// The annotation with the name of a left claim's StatefulSet.
const LEFT_BY: &str = "kogge.dev/left-by";

/// Call it before a StatefulSet is applied. It may change the set's `whenScaled`. Returns whether the
/// set keeps its claims, and so needs [`leave`].
pub(super) async fn keep(client: &Client, sets: &Resource, set: &mut Value) -> Result<bool, Error> {
    let key = ObjectKey::of(set);
    let mut keeps = false;
    if retention::is_marked(set) {
        let live = present(client.get(sets, &key.namespace, &key.name).await)?;
        keeps = live.is_some_and(|it| retention::keep_claims(set, &it));
    }
    take_back(client, &key, |it| retention::may_use(set, it) == Some(true)).await?;
    Ok(keeps)
}

/// Marks the claims of a set that have no replica. Call it after the set was applied, since users
/// get the advice to delete them.
pub(super) async fn leave(client: &Client, set: &Value) -> Result<(), Error> {
    let claims = client.resource("v1", KIND).await?;
    for claim in unless_denied(client.list(&claims, object::namespace(set), "").await)? {
        // A claim that the hub has placed keeps its fields.
        if retention::may_use(set, object::name(&claim)) == Some(false) && !Meta::of(&claim).owned {
            let name = object::name(set);
            let marks = json!({"labels": {MANAGED_LABEL: "true"}, "annotations": {LEFT_BY: name}});
            unless_denied(apply(client, &claims, &claim, marks).await)?;
        }
    }
    Ok(())
}

/// Removes the marks from the left claims that a set may use again.
pub(super) async fn take_back(
    client: &Client,
    set: &ObjectKey,
    may_use: impl Fn(&str) -> bool,
) -> Result<(), Error> {
    let claims = client.resource("v1", KIND).await?;
    for claim in unless_denied(client.list(&claims, &set.namespace, MANAGED_LABEL).await)? {
        if object::annotation(&claim, LEFT_BY) == Some(&set.name) && may_use(object::name(&claim)) {
            unless_denied(apply(client, &claims, &claim, json!({})).await)?;
        }
    }
    Ok(())
}

/// The claims stay also if the agent has no right to name them.
fn unless_denied<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    result.or_else(|it| if it.is_forbidden() { Ok(T::default()) } else { Err(it) })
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
    let claim = json!({"apiVersion": "v1", "kind": KIND, "metadata": metadata});
    let options = Apply { manager: FIELD_MANAGER, force: true, dry_run: false };
    client.apply(claims, &claim, options).await.map(drop)
}
