//! Encodes objects in the form that the client accepts.

mod events;
mod lists;
mod partial;
pub(crate) mod table;

use bytes::Bytes;
use http::Response;

pub(crate) use self::{
    events::Events,
    lists::{ListMeta, is_printed_table, list},
    partial::partial,
};
use crate::{
    accept::Form,
    body::Body,
    call::Call,
    response::{json_bytes, pretty},
};

/// A stored object.
#[derive(Clone, Debug)]
pub(crate) struct Stored {
    pub bytes: Bytes,
    pub revision: u64,
}

/// The response with one object.
pub(crate) fn object(call: &Call, code: u16, stored: &Stored) -> Response<Body> {
    let bytes = match call.accept.form {
        Form::Object => call.resource.served(&stored.bytes, stored.revision),
        Form::Metadata => partial(&stored.bytes, stored.revision).into(),
        Form::Table(version) => lists::table(call, version, std::slice::from_ref(stored), None),
    };
    json_bytes(code, pretty(bytes, call.options.pretty))
}
