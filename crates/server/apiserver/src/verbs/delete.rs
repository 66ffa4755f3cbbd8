//! Deletes objects: at once, or after their finalizers are gone.

use http::Response;
use serde_json::{Value, json};

use super::{
    configured, input, list,
    meta::FieldOwners,
    selector, strategy,
    update::{can_be_removed, too_many_conflicts},
    write::{self, ATTEMPTS, Live, WriteError},
};
use crate::{
    admission::Operation,
    body::Body,
    call::Call,
    crd,
    encode::{self, ListMeta, Stored},
    object::{self, is_terminating, meta, set_finalizers, set_meta},
    options::{DeleteOptions, dry_run},
    response,
    status::Failure,
};

const ORPHAN: &str = "orphan";
const FOREGROUND: &str = "foregroundDeletion";

/// The state after a deletion.
enum Outcome {
    Deleted(Stored),
    /// Marked for deletion. Finalizers or the grace period still hold it.
    Marked(Stored),
}

pub(super) async fn delete(call: &mut Call) -> Result<Response<Body>, Failure> {
    let options = options(call)?;
    delete_with(call, &options).await
}

pub(super) async fn delete_with(
    call: &mut Call,
    options: &DeleteOptions,
) -> Result<Response<Body>, Failure> {
    match remove(call, options).await? {
        Outcome::Marked(stored) => Ok(encode::object(call, 200, &stored)),
        Outcome::Deleted(stored) if strategy::returns_deleted(&call.resource) => {
            Ok(encode::object(call, 200, &stored))
        }
        Outcome::Deleted(stored) => Ok(deletion_status(call, &stored)),
    }
}

fn deletion_status(call: &Call, stored: &Stored) -> Response<Body> {
    let object: Value = serde_json::from_slice(&stored.bytes).unwrap_or_default();
    let mut details = json!({
        "name": call.name(), "kind": call.resource.plural, "uid": meta(&object, "uid"),
    });
    if !call.resource.group.is_empty() {
        details["group"] = call.resource.group.clone().into();
    }
    let status = json!({
        "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success",
        "details": details,
    });
    response::json(200, &status, call.options.pretty)
}

/// Deletes all objects that match the selectors.
pub(super) async fn delete_collection(call: &mut Call) -> Result<Response<Body>, Failure> {
    let options = options(call)?;
    let selector = selector(call)?;
    let (entries, meta) = list::all(call, &selector)?;
    let mut items = Vec::with_capacity(entries.len());
    for entry in entries {
        let key = entry.key.strip_prefix(&call.resource.range(None)).unwrap_or_default();
        call.info.name = key.rsplit('/').next().map(str::to_owned);
        match remove(call, &options).await {
            Ok(Outcome::Deleted(stored) | Outcome::Marked(stored)) => items.push(stored),
            // Another client has deleted it.
            Err(failure) if failure.code == 404 => {}
            Err(failure) => return Err(failure),
        }
    }
    let meta = ListMeta { revision: meta.revision, ..ListMeta::default() };
    Ok(encode::list(call, &items, &meta))
}

/// The options from the body, or from the query if there is no body.
fn options(call: &mut Call) -> Result<DeleteOptions, Failure> {
    if call.body.is_empty() {
        return Ok(call.options.deletion.clone());
    }
    let body = input::plain(call)?;
    let options: DeleteOptions = serde_json::from_value(body)
        .map_err(|error| Failure::bad_request(format!("DeleteOptions: {error}")))?;
    for value in &options.dry_run {
        call.options.dry_run |= dry_run(value)?;
    }
    Ok(options)
}

async fn remove(call: &mut Call, options: &DeleteOptions) -> Result<Outcome, Failure> {
    for _ in 0..ATTEMPTS {
        let live = write::live(call)?;
        check_preconditions(call, options, &live.object)?;
        strategy::may_be_deleted(&call.resource, call.name())?;
        configured::mutate(call, Value::Null, Some(&live.object), FieldOwners::Known).await?;
        write::admit(call, Operation::Delete, Value::Null, &live.object)?;
        configured::validate(call, &Value::Null, Some(&live.object)).await?;
        let mut object = Value::clone(&live.object);
        mark(call, options, &mut object)?;
        match apply(call, &live, &object).await {
            Ok(outcome) => return Ok(outcome),
            Err(WriteError::Failure(failure)) => return Err(failure),
            Err(WriteError::Conflict) => {}
        }
    }
    Err(too_many_conflicts(call))
}

async fn apply(call: &Call, live: &Live, object: &Value) -> Result<Outcome, WriteError> {
    if can_be_removed(object) {
        let revision = write::remove(call, live).await?;
        return Ok(Outcome::Deleted(Stored { bytes: live.entry.value.clone(), revision }));
    }
    if write::stored_bytes(call, object) == live.entry.value {
        return Ok(Outcome::Marked(live.stored()));
    }
    Ok(Outcome::Marked(write::replace(call, live, write::stored_bytes(call, object)).await?))
}

fn check_preconditions(call: &Call, options: &DeleteOptions, live: &Value) -> Result<(), Failure> {
    let Some(wanted) = &options.preconditions else { return Ok(()) };
    let version = wanted.resource_version.as_deref().map(|it| call.stored_version(it));
    let checks = [
        ("UID", "uid", wanted.uid.as_deref()),
        ("ResourceVersion", "resourceVersion", version.as_deref()),
    ];
    for (word, field, wanted) in checks {
        let is = meta(live, field);
        if let Some(wanted) = wanted.filter(|it| !it.is_empty() && *it != is) {
            let why = format!(
                "Precondition failed: {word} in precondition: {wanted}, {word} in object meta: {is}"
            );
            let resource = &call.resource;
            return Err(Failure::stale(&resource.group, &resource.plural, call.name(), &why));
        }
    }
    Ok(())
}

/// Sets the deletion timestamp, and the finalizers that the propagation policy needs.
fn mark(call: &Call, options: &DeleteOptions, object: &mut Value) -> Result<(), Failure> {
    let mut held = finalizers(options, object)?;
    if crd::is_definition(&call.resource) && !is_terminating(object) {
        held.push(crd::CLEANUP.into());
    }
    set_finalizers(object, held);
    let grace = strategy::grace_seconds(&call.resource, object, options.grace_period_seconds);
    if is_terminating(object) {
        let before = object["metadata"]["deletionGracePeriodSeconds"].as_i64().unwrap_or(0);
        if grace < before {
            set_meta(object, "deletionGracePeriodSeconds", grace);
        }
        return Ok(());
    }
    for hook in &call.state.config.admission {
        hook.begin_deletion(object);
    }
    let at = call.state.now() + jiff::SignedDuration::from_secs(grace);
    set_meta(object, "deletionTimestamp", object::time(at));
    set_meta(object, "deletionGracePeriodSeconds", grace);
    if let Some(generation) = object["metadata"]["generation"].as_i64() {
        set_meta(object, "generation", generation + 1);
    }
    if call.resource.is("", "namespaces") {
        object["status"]["phase"] = "Terminating".into();
    }
    Ok(())
}

fn finalizers(options: &DeleteOptions, object: &Value) -> Result<Vec<String>, Failure> {
    let mut finalizers = object::finalizers(object);
    let policy = match (options.propagation_policy.as_deref(), options.orphan_dependents) {
        (Some(_), Some(_)) => {
            return Err(Failure::of_field(
                "FieldValueInvalid",
                "propagationPolicy",
                "orphanDependents and propagationPolicy cannot be both set",
            ));
        }
        (Some(policy), None) => policy,
        (None, Some(true)) => "Orphan",
        (None, Some(false)) => "Background",
        (None, None) => return Ok(finalizers),
    };
    finalizers.retain(|it| it != ORPHAN && it != FOREGROUND);
    match policy {
        "Orphan" => finalizers.push(ORPHAN.into()),
        "Foreground" => finalizers.push(FOREGROUND.into()),
        "Background" => {}
        other => {
            let supported = r#""Foreground", "Background", "Orphan""#;
            return Err(crate::options::unsupported("propagationPolicy", other, supported));
        }
    }
    Ok(finalizers)
}
