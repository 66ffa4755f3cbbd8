//! Assigns a cluster IP and node ports to a Service. Pure.

use std::collections::BTreeSet;

use kogge_model::object;
use serde_json::{Value, json};

use crate::{
    controllers::{
        Effect,
        cache::Cache,
        kind::{Key, Kind},
    },
    node_ports::NODE_PORTS,
};

/// Assigns the missing address and node ports.
pub(super) fn assign(cache: &Cache, key: &Key, service: &Value) -> Option<Effect> {
    let mut spec = json!({});
    if needs_address(service) {
        let address = free_address(cache, object::uid(service));
        spec["clusterIPs"] = json!([address]);
        spec["clusterIP"] = address.into();
    }
    if let Some(ports) = with_node_ports(cache, service) {
        spec["ports"] = ports;
    }
    let is_missing = spec.as_object().is_some_and(|it| !it.is_empty());
    let patch = json!({"spec": spec});
    is_missing.then(|| Effect::Patch { key: key.clone(), subresource: None, patch })
}

fn needs_address(service: &Value) -> bool {
    service["spec"]["type"] != "ExternalName"
        && service["spec"]["clusterIP"].as_str().unwrap_or_default().is_empty()
}

/// Returns a free address from 10.96.0.0/12, derived from the uid. There is no route to it.
fn free_address(cache: &Cache, uid: &str) -> String {
    let taken: BTreeSet<&str> =
        cache.all(Kind::Service).map(|it| object::text(it, "/spec/clusterIP")).collect();
    let addresses = (0..u32::MAX).map(|offset| {
        let hash = hash(uid).wrapping_add(offset);
        format!("10.{}.{}.{}", 96 + (hash >> 16) % 16, (hash >> 8) % 256, 1 + hash % 254)
    });
    let mut free = addresses.filter(|it| !taken.contains(it.as_str()));
    free.next().unwrap_or_default()
}

pub(super) fn hash(uid: &str) -> u32 {
    uid.bytes().fold(17_u32, |hash, it| hash.wrapping_mul(31).wrapping_add(u32::from(it)))
}

/// Returns the service's ports with a node port for each. Returns `None` if its type needs no node
/// ports, or if all are assigned.
fn with_node_ports(cache: &Cache, service: &Value) -> Option<Value> {
    let spec = &service["spec"];
    let needs_node_ports = match spec["type"].as_str() {
        Some("NodePort") => true,
        Some("LoadBalancer") => spec["allocateLoadBalancerNodePorts"] != false,
        _ => false,
    };
    let is_missing = |it: &Value| it["nodePort"].as_i64().unwrap_or(0) == 0;
    let ports = spec["ports"].as_array();
    let mut ports = ports.filter(|it| needs_node_ports && it.iter().any(is_missing))?.clone();
    let all = cache.all(Kind::Service);
    let mut taken: BTreeSet<i64> = all
        .flat_map(|it| it["spec"]["ports"].as_array().into_iter().flatten())
        .filter_map(|it| it["nodePort"].as_i64())
        .collect();
    let start = i64::from(hash(object::uid(service)));
    let count = NODE_PORTS.end - NODE_PORTS.start;
    for port in ports.iter_mut().filter(|it| is_missing(it)) {
        let mut free = (0..count)
            .map(|offset| NODE_PORTS.start + (start + offset) % count)
            .filter(|it| !taken.contains(it));
        let chosen = free.next()?;
        taken.insert(chosen);
        port["nodePort"] = chosen.into();
    }
    Some(ports.into())
}
