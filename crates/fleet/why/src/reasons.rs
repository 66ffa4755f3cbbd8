//! The reasons that a binding of a large fleet does not store. The hub computes them on request.

use kogge_model::{object, omissions};
use serde_json::{Value, json};

/// The route that accepts [`request`].
pub const PATH: &str = "/kogge/v1/placement";

/// Returns the message of a binding that lacks reasons. The `message` of the hub's response
/// replaces it.
pub fn incomplete(binding: &mut Value) -> Option<&mut Value> {
    let conditions = binding.pointer_mut("/status/conditions")?.as_array_mut()?;
    let mut messages = conditions.iter_mut().filter_map(|it| it.get_mut("message"));
    messages.find(|it| it.as_str().is_some_and(|text| text.ends_with(omissions::INCOMPLETE)))
}

/// Returns the body that asks for the reasons of a stored template.
pub fn request(template: &Value) -> Value {
    let metadata =
        json!({"name": object::name(template), "namespace": object::namespace(template)});
    json!({"stored": true, "template": {
        "apiVersion": template["apiVersion"], "kind": template["kind"], "metadata": metadata}})
}
