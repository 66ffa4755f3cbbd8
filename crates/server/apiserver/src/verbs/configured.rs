//! Passes a write to the webhooks and policies that act on this server.

use std::{borrow::Cow, mem};

use kogge_model::locks;
use serde_json::Value;

use super::meta::{self, FieldOwners};
use crate::{
    admission::Operation,
    call::Call,
    enforcement::{attempt::Attempt, policies, webhooks},
    registry::ScalePaths,
    scale::{scale_of, value_at},
    status::Failure,
};

/// Lets mutating webhooks change an object, which is null for a deletion.
pub(super) async fn mutate(
    call: &mut Call,
    mut object: Value,
    live: Option<&Value>,
    mut owners: FieldOwners,
) -> Result<(Value, FieldOwners), Failure> {
    let Some(attempt) = attempt(call, &object, live).filter(|it| webhooks::may_mutate(it, &object))
    else {
        return Ok((object, owners));
    };
    // The writer does not own the fields that a webhook sets.
    if owners == FieldOwners::Record && call.info.subresource.is_empty() {
        meta::record_owner(call, &mut object, live);
        owners = FieldOwners::Known;
    }
    let result = Box::pin(webhooks::mutate(&attempt, shown(call, &object).into_owned())).await;
    let notices = mem::take(&mut *locks::lock(&attempt.notices));
    call.notice(notices.warnings, notices.annotations);
    let mut changed = result?;
    if let Some(paths) = scale_paths(call) {
        if let Some(field) = value_at(&mut object, &paths.spec_replicas) {
            *field = changed["spec"].get("replicas").cloned().unwrap_or(0.into());
        }
        return Ok((object, owners));
    }
    if !changed.is_null() {
        meta::check_identity(call, &mut changed, call.info.name.as_deref())?;
    }
    Ok((changed, owners))
}

/// Asks policies and validating webhooks about an object, which is null for a deletion.
pub(super) async fn validate(
    call: &mut Call,
    object: &Value,
    live: Option<&Value>,
) -> Result<(), Failure> {
    let Some(attempt) = attempt(call, object, live) else { return Ok(()) };
    let object = shown(call, object);
    let mut result = policies::validate(&attempt, &object);
    if result.is_ok() {
        result = Box::pin(webhooks::validate(&attempt, &object)).await;
    }
    let notices = mem::take(&mut *locks::lock(&attempt.notices));
    call.notice(notices.warnings, notices.annotations);
    result
}

fn attempt<'a>(call: &'a Call, object: &Value, live: Option<&Value>) -> Option<Attempt<'a>> {
    let operation = match live {
        None => Operation::Create,
        Some(_) if object.is_null() => Operation::Delete,
        Some(_) => Operation::Update,
    };
    Attempt::new(call, operation, || live.map_or(Value::Null, |it| shown(call, it).into_owned()))
}

/// The object as its subresource has it.
fn shown<'a>(call: &Call, object: &'a Value) -> Cow<'a, Value> {
    scale_paths(call).map_or(Cow::Borrowed(object), |it| Cow::Owned(scale_of(it, object)))
}

fn scale_paths(call: &Call) -> Option<&ScalePaths> {
    call.resource.scale.as_ref().filter(|_| call.info.subresource == "scale")
}
