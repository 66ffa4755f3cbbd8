//! Chooses the node ports of a Service, so that a load balancer in front of all clusters needs one.
//!
//! A Service that an earlier release stored with the type NodePort gets none: its clusters have
//! assigned their own.

use std::collections::BTreeSet;

use kogge_apiserver::AdmissionRequest;
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object, well_known::ASSIGNED_NODE_PORTS};
use kogge_sync::{
    canonical::hash,
    node_ports::{self, entries_mut},
};
use serde_json::Value;

/// The ports that Kubernetes assigns by default. It leaves those from 30000 to its users.
const FIRST: u64 = 30_086;
const COUNT: u64 = 2_682;

/// The ports that the user's own manifest sets. An export has the hub's ports, and their annotation.
fn insisted(request: &AdmissionRequest) -> Vec<u64> {
    let is_own = |it: &Value| object::annotation(it, ASSIGNED_NODE_PORTS).is_none();
    let manifest = super::conversion::manifest(request).filter(is_own).unwrap_or_default();
    node_ports::all(&manifest).map(|it| it.port).collect()
}

pub(super) fn assign(request: &mut AdmissionRequest, cache: &Cache) {
    let has_assigned = object::annotation(&request.old, ASSIGNED_NODE_PORTS).is_some();
    let insisted = if has_assigned { insisted(request) } else { Vec::new() };
    let service = &mut request.object;
    let old = &*request.old;
    let is_older = old["spec"]["type"] == "NodePort" && !has_assigned;
    // The annotation of a new Service comes from an export, or from a backup.
    let mut known = node_ports::assigned(if old.is_null() { service } else { old });
    known.retain(|it| !insisted.contains(&it.port));
    let annotations = service["metadata"].get_mut("annotations").and_then(Value::as_object_mut);
    annotations.and_then(|it| it.remove(ASSIGNED_NODE_PORTS));
    let may_keep = service["spec"]["type"] == "LoadBalancer" && !known.is_empty();
    if is_older || service["spec"]["type"] != "NodePort" && !may_keep {
        return;
    }
    let key = ObjectKey::of(service);
    let mut chosen = Vec::new();
    let mut used: BTreeSet<u64> = node_ports::all(service).map(|it| it.port).collect();
    let others = std::cell::LazyCell::new(|| used_by_others(cache, &key));
    for entry in entries_mut(service) {
        let given = entry["nodePort"].as_u64().filter(|it| *it != 0);
        let is_known = |port: &u64| known.iter().any(|it| it.port == *port);
        let port = match given {
            Some(port) if !is_known(&port) => continue,
            Some(port) if !old.is_null() || !others.contains(&port) => Some(port),
            _ if may_keep => continue,
            _ => {
                let seed = hash(format!("{key}/{}", entry["port"]).as_bytes());
                let start = u64::from_str_radix(&seed[..8], 16).unwrap_or(0);
                let mut ports = (0..COUNT).map(|it| FIRST + (start + it) % COUNT);
                ports.find(|it| !used.contains(it) && !others.contains(it))
            }
        };
        // If all ports are in use, each cluster assigns its own.
        if let Some(port) = port {
            entry["nodePort"] = port.into();
            used.insert(port);
            chosen.push(port.to_string());
        }
    }
    if !chosen.is_empty() {
        service["metadata"]["annotations"][ASSIGNED_NODE_PORTS] = chosen.join(",").into();
    }
}

fn used_by_others(cache: &Cache, own: &ObjectKey) -> BTreeSet<u64> {
    let all = cache.all("", "Service").into_iter();
    let others = all.filter(|(key, it)| key != own && it.mentions("\"nodePort\""));
    let ports = |service: Value| node_ports::all(&service).map(|it| it.port).collect::<Vec<_>>();
    others.flat_map(|(_, service)| ports(service.value())).collect()
}
