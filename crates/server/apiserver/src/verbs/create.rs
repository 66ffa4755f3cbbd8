//! Creates an object.

use std::sync::Arc;

use http::Response;
use kogge_model::{json, locks};
use kogge_store::Entry;
use serde_json::Value;
use uuid::Uuid;

use super::{
    configured,
    meta::{self, FieldOwners},
    strategy,
    write::{self, ATTEMPTS, WriteError},
};
use crate::{
    admission::Operation,
    body::Body,
    call::Call,
    encode::{self, Stored},
    names,
    object::{self, is_terminating, remove_meta, set_meta},
    status::{Cause, Failure},
};

pub(super) async fn create(call: &mut Call) -> Result<Response<Body>, Failure> {
    if call.info.name.is_some() {
        return Err(Failure::method_not_allowed());
    }
    let object = meta::read_object(call)?;
    let stored = insert(call, object, FieldOwners::Record).await?;
    Ok(encode::object(call, 201, &stored))
}

/// Runs all steps between decoding and storing an object. Repeats them while a generated name is
/// taken.
pub(super) async fn insert(
    call: &mut Call,
    mut object: Value,
    owners: FieldOwners,
) -> Result<Stored, Failure> {
    check_definition(call)?;
    meta::normalize(call, &mut object)?;
    meta::check_identity(call, &mut object, None)?;
    if call.has_configurations() {
        open_namespace(call, &object)?;
        strategy::label_with_name(&call.resource, &mut object);
    }
    let (mut object, owners) = configured::mutate(call, object, None, owners).await?;
    set_server_metadata(call, &mut object)?;
    let prefix = object::meta(&object, "generateName").to_owned();
    let generates = object::meta(&object, "name").is_empty() && !prefix.is_empty();
    let mut refused = None;
    for _ in 0..ATTEMPTS {
        let mut attempt = object.clone();
        if generates {
            set_meta(&mut attempt, "name", names::generated(&prefix, Uuid::new_v4()));
        }
        let namespace = open_namespace(call, &attempt)?;
        let attempt = write::admit(call, Operation::Create, attempt, &Arc::default())?;
        let attempt = meta::finish(call, attempt, None, owners)?;
        configured::validate(call, &attempt, None).await?;
        match write::insert(call, &attempt, namespace).await {
            Ok(stored) => return Ok(stored),
            Err(WriteError::Failure(failure)) if generates && failure.reason == "AlreadyExists" => {
                refused = Some(failure);
            }
            Err(WriteError::Failure(failure)) => return Err(failure),
            Err(WriteError::Conflict) => {}
        }
    }
    Err(refused.unwrap_or_else(|| Failure::conflict("the namespace keeps changing; try again")))
}

/// Refuses a new object of a kind that is being deleted. It could outlive its definition.
fn check_definition(call: &Call) -> Result<(), Failure> {
    if !call.resource.custom {
        return Ok(());
    }
    let followed = locks::lock(&call.state.followed);
    let name = call.resource.qualified();
    let definition = followed.custom.definitions.get(&name).filter(|it| !it.rows.is_empty());
    if !definition.is_some_and(|it| is_terminating(&it.object)) {
        return Ok(());
    }
    let message = format!("{name} cannot be created while their CRD is being deleted");
    Err(Failure::new(405, "MethodNotAllowed", message))
}

/// Sets the metadata of a new object that only the server may set.
fn set_server_metadata(call: &Call, object: &mut Value) -> Result<(), Failure> {
    if !object::meta(object, "resourceVersion").is_empty() {
        return Err(Failure::bad_request(
            "resourceVersion should not be set on objects to be created",
        ));
    }
    for field in [
        "selfLink",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "resourceVersion",
    ] {
        remove_meta(object, field);
    }
    set_meta(object, "uid", Uuid::new_v4().to_string());
    set_meta(object, "creationTimestamp", object::time(call.state.now()));
    strategy::on_create(&call.resource, object);
    strategy::set_requester(&call.resource, object, &call.user);
    Ok(())
}

/// The namespace of a new object. It must exist and not be terminating.
fn open_namespace(call: &Call, object: &Value) -> Result<Option<Entry>, Failure> {
    let Some(namespace) = call.namespace() else { return Ok(None) };
    let entry =
        call.stored_namespace().ok_or_else(|| Failure::not_found("", "namespaces", namespace))?;
    let parsed = || serde_json::from_slice(&entry.value).unwrap_or_default();
    if !json::mentions(&entry.value, "deletionTimestamp") || !is_terminating(&parsed()) {
        return Ok(Some(entry));
    }
    let why = format!(
        "unable to create new content in namespace {namespace} because it is being terminated"
    );
    let cause = Cause::new(
        "NamespaceTerminating",
        "metadata.namespace",
        format!("namespace {namespace} is being terminated"),
    );
    Err(call.resource.forbidden(object::meta(object, "name"), &why).causes(vec![cause]))
}
