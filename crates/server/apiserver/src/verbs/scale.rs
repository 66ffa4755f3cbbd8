//! The scale subresource of all kinds that define one.

use http::Response;
use serde_json::Value;

use super::{get, input, meta::FieldOwners, patch::Kind, update};
use crate::{
    body::Body,
    call::Call,
    encode::Stored,
    object::{self, set_meta},
    patch,
    registry::ScalePaths,
    response,
    scale::{scale_of, value_at},
    status::{Cause, Failure},
};

pub(super) fn get_scale(call: &Call) -> Result<Response<Body>, Failure> {
    answer(call, &get::stored(call)?)
}

pub(super) async fn update_scale(call: &mut Call) -> Result<Response<Body>, Failure> {
    let scale = input::plain(call)?;
    let stored = update::rewrite(call, |call, live| with_replicas(call, live, &scale)).await?;
    answer(call, &stored)
}

pub(super) async fn patch_scale(call: &mut Call) -> Result<Response<Body>, Failure> {
    let kind = Kind::of(call)?;
    let patch = input::patch(call)?;
    let stored = update::rewrite(call, |call, live| {
        let before = scale_of(paths(call)?, live);
        let scale = match kind {
            Kind::Json => patch::json::apply(&before, &patch)?,
            Kind::Merge | Kind::Strategic | Kind::Apply => patch::merge::apply(&before, &patch)?,
        };
        with_replicas(call, live, &scale)
    })
    .await?;
    answer(call, &stored)
}

fn answer(call: &Call, stored: &Stored) -> Result<Response<Body>, Failure> {
    let object = call.resource.read(&stored.bytes, stored.revision);
    Ok(response::json(200, &scale_of(paths(call)?, &object), call.options.pretty))
}

fn paths(call: &Call) -> Result<&ScalePaths, Failure> {
    call.resource.scale.as_ref().ok_or_else(Failure::no_such_resource)
}

/// `live` with the replicas of a Scale.
fn with_replicas(
    call: &mut Call,
    live: &Value,
    scale: &Value,
) -> Result<(Value, FieldOwners), Failure> {
    let paths = paths(call)?;
    let name = object::meta(scale, "name");
    if !name.is_empty() && name != call.name() {
        return Err(Failure::bad_request(format!(
            "the name of the object ({name}) does not match the name on the URL ({})",
            call.name()
        )));
    }
    let replicas = match &scale["spec"]["replicas"] {
        Value::Null => 0,
        value => value.as_i64().unwrap_or(-1),
    };
    if replicas < 0 {
        let cause = Cause::invalid(
            "spec.replicas",
            "Invalid value: must be a whole number greater than or equal to 0",
        );
        return Err(Failure::invalid("autoscaling", "Scale", call.name(), vec![cause]));
    }
    let mut object = live.clone();
    for field in ["resourceVersion", "uid"] {
        let given = object::meta(scale, field);
        if !given.is_empty() {
            set_meta(&mut object, field, given);
        }
    }
    let path = &paths.spec_replicas;
    let Some(replicas_field) = value_at(&mut object, path) else {
        let message =
            format!("specReplicasPath {path:?} of the kind does not match a field of {name:?}");
        return Err(Failure::new(422, "Invalid", message));
    };
    *replicas_field = replicas.into();
    Ok((object, FieldOwners::Record))
}
