//! Decodes Kubernetes' protobuf: four magic bytes and a `runtime.Unknown` with the kind.
//!
//! `wire` reads tags and lengths. `message` converts messages to JSON values by the field numbers
//! in the schema, and `scalar` converts types with a special format. Bodies are untrusted: their
//! depth and their values are limited, and no read exceeds their length.

mod message;
mod scalar;
#[cfg(test)]
mod tests;
mod wire;

use std::cell::Cell;

use serde_json::Value;

pub use self::wire::WireError;
use self::wire::{Reader, Wire};
use super::{Decoded, MAX_VALUES};
use crate::{schema::builtin, status::Failure};

/// The start of every body.
pub const MAGIC: &[u8] = b"k8s\0";

/// An error in a body.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProtoError {
    #[error(
        "provided data does not appear to be a protobuf message, expected prefix [107 56 115 0]"
    )]
    NoMagic,
    #[error("no kind {kind:?} is registered for version {api_version:?}")]
    UnknownKind { api_version: String, kind: String },
    #[error("content encoding {0:?} is not supported")]
    Encoding(String),
    #[error("{field}: {wrong}")]
    Field { field: String, wrong: WireError },
    #[error("the protobuf message cannot be read: {0}")]
    Wire(#[from] WireError),
}

/// The position of a value in a body, for the limits.
#[derive(Clone, Copy)]
struct Budget<'a> {
    /// The number of messages around the value.
    depth: usize,
    /// The values of the whole body so far.
    values: &'a Cell<usize>,
}

impl Budget<'_> {
    fn deeper(self) -> Self {
        Self { depth: self.depth + 1, ..self }
    }

    fn count(self, values: usize) -> Result<(), WireError> {
        self.values.set(self.values.get() + values);
        if self.values.get() > MAX_VALUES { Err(WireError::Values) } else { Ok(()) }
    }
}

pub fn read(bytes: &[u8]) -> Result<Decoded, Failure> {
    let budget = Budget { depth: 0, values: &Cell::new(0) };
    let value = envelope(bytes, budget).map_err(|error| Failure::bad_request(error.to_string()))?;
    Ok(Decoded { value, duplicates: Vec::new() })
}

/// Decodes an object with its envelope.
fn envelope(bytes: &[u8], budget: Budget<'_>) -> Result<Value, ProtoError> {
    let bytes = bytes.strip_prefix(MAGIC).ok_or(ProtoError::NoMagic)?;
    let mut api_version = String::new();
    let mut kind = String::new();
    let mut raw = &[][..];
    let mut reader = Reader::new(bytes);
    while let Some((number, wire)) = reader.next()? {
        match (number, wire) {
            (1, Wire::Bytes(meta)) => {
                let mut meta = Reader::new(meta);
                while let Some((number, wire)) = meta.next()? {
                    match number {
                        1 => api_version = wire.text()?,
                        2 => kind = wire.text()?,
                        _ => {}
                    }
                }
            }
            (2, Wire::Bytes(bytes)) => raw = bytes,
            (3, wire) => {
                let encoding = wire.text()?;
                if !encoding.is_empty() {
                    return Err(ProtoError::Encoding(encoding));
                }
            }
            _ => {}
        }
    }
    let Some(ty) = builtin().kind(&api_version, &kind) else {
        return Err(ProtoError::UnknownKind { api_version, kind });
    };
    let mut object = message::read(ty, raw, budget)?;
    object.insert("apiVersion".into(), api_version.into());
    object.insert("kind".into(), kind.into());
    Ok(Value::Object(object))
}
