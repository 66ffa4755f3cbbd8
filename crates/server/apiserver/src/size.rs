//! Limits the size of stored objects, since patches add up.
//!
//! The status, the field managers and the rest each get the size of the largest request. So a large
//! object still gets its status. A part that an older release stored above the limit may be
//! written as long as it does not grow. A deletion is never refused.

use serde_json::Value;

use crate::{receive::MAX_BODY, status::Failure};

/// Checks a write. `stored` is the size of `object` in the store.
pub(crate) fn check(stored: usize, object: &Value, live: Option<&Value>) -> Result<(), Failure> {
    if stored <= MAX_BODY {
        return Ok(());
    }
    let before = live.map(sizes).unwrap_or_default();
    let parts = ["the object", "its status", "its managedFields"];
    let mut sizes = sizes(object).into_iter().zip(before).zip(parts);
    let Some(((size, _), part)) = sizes.find(|((now, was), _)| *now > MAX_BODY.max(*was)) else {
        return Ok(());
    };
    let message = format!(
        "{} {} is too large: {part} would have {size} bytes, and the limit is {MAX_BODY}",
        object["kind"].as_str().unwrap_or_default(),
        object["metadata"]["name"],
    );
    Err(Failure::new(413, "RequestEntityTooLarge", message))
}

fn sizes(object: &Value) -> [usize; 3] {
    let mut rest = object.clone();
    let mut remove = |parent: &str, field: &str| {
        let removed = rest.pointer_mut(parent)?.as_object_mut()?.remove(field)?;
        Some(removed.to_string().len())
    };
    // The server raises these numbers itself.
    remove("/metadata", "generation");
    remove("/metadata", "resourceVersion");
    let status = remove("", "status");
    let managers = remove("/metadata", "managedFields");
    [rest.to_string().len(), status.unwrap_or(0), managers.unwrap_or(0)]
}
