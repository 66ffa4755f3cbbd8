//! Reads one object.

use http::Response;

use super::computed;
use crate::{
    body::Body,
    call::Call,
    encode::{self, Stored},
    status::Failure,
};

pub(super) fn get(call: &Call) -> Result<Response<Body>, Failure> {
    Ok(encode::object(call, 200, &stored(call)?))
}

pub(super) fn stored(call: &Call) -> Result<Stored, Failure> {
    let key = call.key();
    let entry = match computed::entries(call) {
        Some(computed) => computed.into_iter().find(|it| *it.key == *key),
        None => call.store().get(&key),
    };
    let entry = entry.ok_or_else(|| call.resource.not_found(call.name()))?;
    Ok(Stored { bytes: entry.value, revision: entry.modified })
}
