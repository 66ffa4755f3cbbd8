//! The steps between decoding an object and its admission: types, unknown fields, defaults.

use serde_json::Value;

use super::{Type, builtin_defaults, defaults, normalize, prune};
use crate::status::Failure;

/// The kind of an object.
#[derive(Clone, Copy, Debug)]
pub struct Kind<'a> {
    /// `apps/v1`.
    pub api_version: &'a str,
    pub kind: &'a str,
    /// Whether a CustomResourceDefinition or the embedder defines the kind.
    pub custom: bool,
}

/// Checks types (400), removes unknown fields and sets defaults.
///
/// Returns the removed fields for `fieldValidation`, as `unknown field "spec.foo"`.
pub fn intake(kind: Kind, ty: Type, object: &mut Value) -> Result<Vec<String>, Failure> {
    let done =
        if kind.custom { prune::prune(ty, object) } else { normalize::normalize(ty, object) };
    let unknown = done.map_err(|error| refused(kind, &error.to_string()))?;
    complete(kind, ty, object);
    Ok(unknown)
}

/// Sets defaults. Called again after admission has changed the object.
pub fn complete(kind: Kind, ty: Type, object: &mut Value) {
    if kind.custom {
        defaults::apply(ty, object);
    } else {
        builtin_defaults::apply(kind.api_version, kind.kind, object);
    }
}

/// The error 400 for unknown and duplicate fields with `fieldValidation=Strict`.
pub fn strict(kind: Kind, found: &[String]) -> Failure {
    refused(kind, &format!("strict decoding error: {}", found.join(", ")))
}

fn refused(kind: Kind, why: &str) -> Failure {
    let Kind { api_version, kind, .. } = kind;
    let version = api_version.rsplit('/').next().unwrap_or_default();
    Failure::bad_request(format!(
        "{kind} in version {version:?} cannot be handled as a {kind}: {why}"
    ))
}
