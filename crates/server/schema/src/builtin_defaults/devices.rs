//! Claims of devices.

use serde_json::Value;

use super::{inner, items, set};

pub fn apply(kind: &str, object: &mut Value) {
    let path: &[&str] = if kind == "ResourceClaimTemplate" {
        &["spec", "spec", "devices"]
    } else {
        &["spec", "devices"]
    };
    let Some(devices) = inner(object, path) else { return };
    for request in items(devices, "requests") {
        inner(request, &["exactly"]).into_iter().for_each(amount);
        items(request, "firstAvailable").for_each(amount);
    }
}

fn amount(request: &mut Value) {
    set(request, "allocationMode", "ExactCount");
    if request["allocationMode"] == "ExactCount" {
        set(request, "count", 1);
    }
    items(request, "tolerations").for_each(|it| set(it, "operator", "Equal"));
}
