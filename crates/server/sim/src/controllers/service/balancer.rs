//! Gives a Service of the type LoadBalancer an address, as a cloud's controller does. Pure.
//!
//! The addresses are from two ranges for documentation (RFC 5737), so nothing answers there.

use kogge_model::object;
use serde_json::{Value, json};

use super::address::hash;
use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

const RANGES: [&str; 2] = ["198.51.100.", "203.0.113."];
const HOSTS: usize = 254;

const ADDRESS: &str = "/status/loadBalancer/ingress/0/ip";

/// An address that somebody has written stays. A Service with a class belongs to another controller.
pub(super) fn assign(cache: &Cache, key: &Key, service: &Value) -> Option<Effect> {
    let spec = &service["spec"];
    let has_address = !object::items(service, "/status/loadBalancer/ingress").is_empty();
    let ingress = match (spec["type"] == "LoadBalancer", has_address) {
        (true, false) if spec["loadBalancerClass"].is_null() => {
            json!([{"ip": free_address(cache, object::uid(service))?}])
        }
        (false, true) if RANGES.iter().any(|it| object::text(service, ADDRESS).starts_with(it)) => {
            Value::Null
        }
        _ => return None,
    };
    // The patch fails if somebody has written an address meanwhile.
    let patch = json!({"metadata": {"resourceVersion": object::resource_version(service)},
        "status": {"loadBalancer": {"ingress": ingress}}});
    Some(Effect::Patch { key: key.clone(), subresource: Some("status"), patch })
}

/// The search starts at a place that the uid gives, so the copies on several clusters rarely share an address.
fn free_address(cache: &Cache, uid: &str) -> Option<String> {
    let count = RANGES.len() * HOSTS;
    let start = hash(uid) as usize;
    let numbers = (0..count).map(|offset| (start + offset) % count);
    let mut all = numbers.map(|number| format!("{}{}", RANGES[number / HOSTS], 1 + number % HOSTS));
    all.find(|address| cache.all(Kind::Service).all(|it| object::text(it, ADDRESS) != address))
}
