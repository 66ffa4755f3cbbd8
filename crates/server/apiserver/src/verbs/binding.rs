//! Assigns a pod to a node: POST to `pods/NAME/binding`.

use http::Response;
use serde_json::{Value, json};

use super::{
    input,
    update::too_many_conflicts,
    write::{self, ATTEMPTS, WriteError},
};
use crate::{body::Body, call::Call, object, response, status::Failure};

pub(super) async fn bind(call: &mut Call) -> Result<Response<Body>, Failure> {
    let binding = input::plain(call)?;
    let node = binding["target"]["name"].as_str().unwrap_or_default();
    if node.is_empty() {
        return Err(Failure::bad_request("target.name: Required value: the node to bind to"));
    }
    for _ in 0..ATTEMPTS {
        let live = write::live(call)?;
        let taken = live.object["spec"]["nodeName"].as_str().unwrap_or_default();
        if !taken.is_empty() || object::is_terminating(&live.object) {
            let why = if taken.is_empty() {
                format!("pod {} is being deleted, cannot be assigned to a host", call.name())
            } else {
                format!("pod {} is already assigned to node {taken:?}", call.name())
            };
            return Err(Failure::stale("", "pods/binding", call.name(), &why));
        }
        let mut pod = Value::clone(&live.object);
        assign(&mut pod, node, &object::time(call.state.now()));
        match write::replace(call, &live, write::stored_bytes(call, &pod)).await {
            Ok(_) => return Ok(response::json(201, &success(), call.options.pretty)),
            Err(WriteError::Failure(failure)) => return Err(failure),
            Err(WriteError::Conflict) => {}
        }
    }
    Err(too_many_conflicts(call))
}

/// Sets the node and the condition `PodScheduled`.
fn assign(pod: &mut Value, node: &str, now: &str) {
    pod["spec"]["nodeName"] = node.into();
    let others = pod["status"]["conditions"].as_array().cloned().unwrap_or_default();
    let mut conditions: Vec<Value> =
        others.into_iter().filter(|it| it["type"] != "PodScheduled").collect();
    conditions.push(json!({"type": "PodScheduled", "status": "True", "lastTransitionTime": now}));
    pod["status"]["conditions"] = conditions.into();
}

/// The response to a creation that stores no object.
pub(super) fn success() -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "code": 201})
}
