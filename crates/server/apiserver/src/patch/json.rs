//! JSON patch (RFC 6902). Applies all operations or none.

use json_patch::{AddOperation, Patch, PatchOperation, jsonptr::Pointer};
use serde_json::Value;

use crate::{depth::Growth, status::Failure};

/// The limit of Kubernetes, against patches that grow an object by copying.
const MAX_OPERATIONS: usize = 10_000;

/// The limit for bytes that `copy` operations add. It equals the limit for request bodies.
const MAX_BYTES: usize = 3 * 1024 * 1024;

/// Applies a patch. Fails with 400 for an invalid patch, 413 for too many operations or copies, and
/// 422 if an operation fails or nests the object too deeply.
pub fn apply(live: &Value, patch: &Value) -> Result<Value, Failure> {
    let operations = patch.as_array().map_or(0, Vec::len);
    if operations > MAX_OPERATIONS {
        let message = format!(
            "Request entity too large: The allowed maximum operations in a JSON patch is \
             {MAX_OPERATIONS}, got {operations}"
        );
        return Err(Failure::new(413, "RequestEntityTooLarge", message));
    }
    let patch: Patch = serde_json::from_value(patch.clone())
        .map_err(|error| Failure::bad_request(format!("error decoding patch: {error}")))?;
    let mut object = live.clone();
    let mut copied = 0;
    let mut growth = Growth::of(live);
    for (at, operation) in patch.0.into_iter().enumerate() {
        let operation = &lenient(&object, operation);
        copied += copied_bytes(&object, operation);
        if copied > MAX_BYTES {
            let message = format!("the copies of a JSON patch may add at most {MAX_BYTES} bytes");
            return Err(Failure::new(413, "RequestEntityTooLarge", message));
        }
        json_patch::patch(&mut object, std::slice::from_ref(operation)).map_err(|error| {
            let message = format!(
                "the server rejected our request due to an error in our request: \
                 operation {at} of the JSON patch at {:?}: {}",
                error.path.as_str(),
                error.kind
            );
            Failure::new(422, "Invalid", message)
        })?;
        grow(&mut growth, operation);
        if let Some(cause) = growth.fault(&object) {
            let message = format!("{}: {}", cause.field, cause.message);
            return Err(Failure::new(422, "Invalid", message).causes(vec![cause]));
        }
    }
    Ok(object)
}

/// Unlike the RFC, Kubernetes replaces a key that an object lacks.
fn lenient(object: &Value, operation: PatchOperation) -> PatchOperation {
    let is_key = |path: &Pointer| {
        path.parent().and_then(|it| object.pointer(it.as_str())).is_some_and(Value::is_object)
    };
    match operation {
        PatchOperation::Replace(it) if is_key(&it.path) => {
            PatchOperation::Add(AddOperation { path: it.path, value: it.value })
        }
        other => other,
    }
}

fn grow(growth: &mut Growth, operation: &PatchOperation) {
    let steps = |path: &Pointer| path.tokens().count();
    match operation {
        PatchOperation::Add(it) => growth.add(steps(&it.path), &it.value),
        PatchOperation::Replace(it) => growth.add(steps(&it.path), &it.value),
        PatchOperation::Move(it) => growth.moved(steps(&it.from), steps(&it.path)),
        PatchOperation::Copy(it) => growth.moved(steps(&it.from), steps(&it.path)),
        PatchOperation::Remove(_) | PatchOperation::Test(_) => {}
    }
}

fn copied_bytes(object: &Value, operation: &PatchOperation) -> usize {
    match operation {
        PatchOperation::Copy(copy) => {
            object.pointer(copy.from.as_str()).map_or(0, |it| it.to_string().len())
        }
        _ => 0,
    }
}
