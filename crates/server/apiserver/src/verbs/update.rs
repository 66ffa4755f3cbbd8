//! Replaces a stored object: PUT, and the last steps of all other changes.

use std::sync::Arc;

use http::Response;
use kogge_model::{
    json::entries,
    object::annotation,
    well_known::{LAST_APPLIED, WRITTEN_AS},
};
use serde_json::{Map, Value};

use super::{
    approval, configured,
    meta::{self, FieldOwners},
    strategy,
    write::{self, ATTEMPTS, Live, WriteError},
};
use crate::{
    admission::Operation,
    body::Body,
    call::Call,
    encode::{self, Stored},
    object::{self, set_meta},
    registry::Resource,
    size,
    status::{Cause, Failure},
};

pub(super) async fn update(call: &mut Call) -> Result<Response<Body>, Failure> {
    let object = meta::read_object(call)?;
    let has_revision = !matches!(object::meta(&object, "resourceVersion"), "" | "0");
    if call.resource.custom && !has_revision {
        let cause = Cause::invalid(
            "metadata.resourceVersion",
            "Invalid value: 0x0: must be specified for an update",
        );
        let resource = &call.resource;
        return Err(Failure::invalid(&resource.group, &resource.kind, call.name(), vec![cause]));
    }
    let stored = rewrite(call, |_, _| Ok((object.clone(), FieldOwners::Record))).await?;
    Ok(encode::object(call, 200, &stored))
}

/// Replaces the stored object with the result of `change`. Repeats this if another client changed
/// the object meanwhile.
///
/// `change` can require a revision by setting another resourceVersion in its result.
pub(super) async fn rewrite(
    call: &mut Call,
    change: impl Fn(&mut Call, &Value) -> Result<(Value, FieldOwners), Failure>,
) -> Result<Stored, Failure> {
    for _ in 0..ATTEMPTS {
        let mut live = write::live(call)?;
        let (mut object, owners) = change(call, &live.object)?;
        let requested = call.resource.clone();
        if let Some(written) = unconverted(call, &object, &live.object, owners) {
            object["apiVersion"] = written.api_version().into();
            Arc::make_mut(&mut live.object)["apiVersion"] = written.api_version().into();
            call.resource = written;
        }
        let replaced = try_replace(call, &live, object, owners).await;
        call.resource = requested;
        match replaced {
            Ok(stored) => return Ok(stored),
            Err(WriteError::Failure(failure)) => return Err(failure),
            Err(WriteError::Conflict) => {}
        }
    }
    Err(too_many_conflicts(call))
}

/// Returns the version of an object's fields, if only a webhook could convert them and the write leaves
/// them alone. The schema of the requested version would prune them.
fn unconverted(
    call: &Call,
    new: &Value,
    old: &Value,
    owners: FieldOwners,
) -> Option<Arc<Resource>> {
    let Resource { group, plural, has_webhook, .. } = &*call.resource;
    let is_same = *has_webhook
        && owners == FieldOwners::Record
        && annotation(new, LAST_APPLIED) == annotation(old, LAST_APPLIED)
        && new["apiVersion"] == old["apiVersion"]
        && object::content(new).eq(object::content(old));
    let written = annotation(old, WRITTEN_AS).filter(|_| is_same)?;
    call.state.registry().find(group, written.rsplit('/').next()?, plural).cloned()
}

/// The error after every attempt met a concurrent change.
pub(super) fn too_many_conflicts(call: &Call) -> Failure {
    let resource = &call.resource;
    let why = "the object keeps changing; please try again";
    Failure::stale(&resource.group, &resource.plural, call.name(), why)
}

async fn try_replace(
    call: &mut Call,
    live: &Live,
    mut object: Value,
    owners: FieldOwners,
) -> Result<Stored, WriteError> {
    let name = call.name().to_owned();
    meta::normalize(call, &mut object).map_err(|failure| {
        match (call.info.verb.as_str(), owners, failure.code) {
            ("patch", FieldOwners::Record, 400) => {
                Failure::of_field("FieldValueInvalid", "patch", &failure.message)
            }
            _ => failure,
        }
    })?;
    meta::check_identity(call, &mut object, Some(&name))?;
    let (mut object, owners) = configured::mutate(call, object, Some(&live.object), owners).await?;
    meta::carry_over(call, &mut object, &live.object)?;
    let object = match call.info.subresource.as_str() {
        "status" | "approval" if approval::is_signing_request(&call.resource) => {
            approval::checked(call, status_of(&call.resource, object, &live.object), &live.object)?
        }
        "status" => status_of(&call.resource, object, &live.object),
        "finalize" => finalized(&object, &live.object),
        _ => {
            strategy::on_update(&call.resource, &mut object, &live.object);
            object
        }
    };
    let object = write::admit(call, Operation::Update, object, &live.object)?;
    let object = meta::finish(call, object, Some(&live.object), owners)?;
    configured::validate(call, &object, Some(&live.object)).await?;
    if can_be_removed(&object) {
        write::remove(call, live).await?;
        return Ok(Stored { bytes: write::stored_bytes(call, &object), ..live.stored() });
    }
    if object::same_content(&object, &live.object) {
        return Ok(live.stored());
    }
    let bytes = write::stored_bytes(call, &object);
    if bytes == live.entry.value {
        return Ok(live.stored());
    }
    size::check(bytes.len(), &object, Some(&live.object))?;
    write::replace(call, live, bytes).await
}

/// These built-in kinds let a write to `status` change annotations, as in Kubernetes.
fn annotates_by_status(resource: &Resource) -> bool {
    let kinds = ["certificatesigningrequests", "ingresses"];
    let groups = ["", "apps", "autoscaling", "batch", "policy"];
    !resource.custom
        && (groups.contains(&resource.group.as_str()) || kinds.contains(&resource.plural.as_str()))
}

/// Takes the status from a write to `status`, and for some kinds the annotations. Labels, and the
/// annotations of kogge and Karmada, stay: they decide where an object runs.
fn status_of(resource: &Resource, object: Value, live: &Value) -> Value {
    if beside_status(&object).eq(beside_status(live)) {
        return object;
    }
    let mut result = live.clone();
    let new = &object["metadata"]["annotations"];
    let old = &live["metadata"]["annotations"];
    if new != old && annotates_by_status(resource) {
        let steers = |key: &str| key.contains("kogge.dev/") || key.contains("karmada.io/");
        let all = entries(new)
            .filter(|(key, _)| !steers(key))
            .chain(entries(old).filter(|(key, _)| steers(key)));
        let all: Map<String, Value> =
            all.map(|(key, value)| (key.clone(), value.clone())).collect();
        if all.is_empty() {
            object::remove_meta(&mut result, "annotations");
        } else {
            set_meta(&mut result, "annotations", all);
        }
    }
    if let Value::Object(mut fields) = object {
        match fields.remove("status") {
            Some(status) => result["status"] = status,
            None => drop(result.as_object_mut().and_then(|it| it.remove("status"))),
        }
        if let Some(owners) = fields["metadata"].get("managedFields") {
            set_meta(&mut result, "managedFields", owners.clone());
        }
    }
    result
}

fn beside_status(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    entries(object).filter(|(field, _)| *field != "status")
}

/// Takes only the finalizers from a write to a namespace's `finalize`.
fn finalized(object: &Value, live: &Value) -> Value {
    let mut result = live.clone();
    result["spec"]["finalizers"] = match &object["spec"]["finalizers"] {
        Value::Null => Value::Array(Vec::new()),
        listed => listed.clone(),
    };
    result
}

/// Whether an object is marked for deletion, and no finalizer or grace period holds it.
pub(super) fn can_be_removed(object: &Value) -> bool {
    let held = object["spec"]["finalizers"].as_array().is_some_and(|it| !it.is_empty())
        && object["kind"] == "Namespace";
    let grace = object["metadata"]["deletionGracePeriodSeconds"].as_i64().unwrap_or(0);
    object::is_terminating(object) && object::finalizers(object).is_empty() && !held && grace == 0
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_write_of_the_status_changes_only_annotations_that_steer_nothing() {
        let object = |it: &str| {
            let annotations =
                json!({"a": it, "kogge.dev/b": it, format!("work.karmada.io/{it}"): it});
            json!({"metadata": {"labels": {"a": it}, "annotations": annotations}, "spec": it, "status": it})
        };
        let all = crate::registry::fixed(&[]);
        let written = |plural: &str| {
            let resource = all.iter().find(|it| it.plural == plural).unwrap();
            status_of(resource, object("new"), &object("old"))
        };
        let mut expected = object("old");
        expected["status"] = "new".into();
        assert_eq!(written("resourceclaims"), expected);
        expected["metadata"]["annotations"]["a"] = "new".into();
        assert_eq!(written("services"), expected);
    }
}
