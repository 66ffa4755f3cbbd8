//! The node ports that the hub chooses for a Service, so that all clusters use the same.
//!
//! They travel beside the manifest, as a wish. A Service that exists keeps its ports, and a cluster
//! that refuses one assigns its own.

use kogge_model::{
    object::{annotation, items, text},
    well_known::ASSIGNED_NODE_PORTS,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodePort {
    /// The name of the Service's port. Only a single port has none.
    pub name: String,
    pub port: u64,
}

/// Returns the ports of a stored Service that the hub has chosen.
pub fn assigned(service: &Value) -> Vec<NodePort> {
    let is_service = service["apiVersion"] == "v1" && service["kind"] == "Service";
    let Some(listed) = annotation(service, ASSIGNED_NODE_PORTS).filter(|_| is_service) else {
        return Vec::new();
    };
    let is_listed = |it: &NodePort| listed.split(',').any(|port| port.parse() == Ok(it.port));
    all(service).filter(is_listed).collect()
}

/// Returns the node ports that a Service has.
pub fn all(service: &Value) -> impl Iterator<Item = NodePort> {
    items(service, "/spec/ports").iter().filter_map(|entry| {
        let port = entry["nodePort"].as_u64().filter(|it| *it != 0)?;
        Some(NodePort { name: text(entry, "/name").to_owned(), port })
    })
}

pub fn entries_mut(service: &mut Value) -> impl Iterator<Item = &mut Value> {
    let all = service.pointer_mut("/spec/ports").and_then(Value::as_array_mut);
    all.into_iter().flatten().filter(|it| it.is_object())
}

/// Removes the hub's ports from a stored Service.
pub fn remove_assigned(service: &mut Value) {
    let assigned = assigned(service);
    for entry in entries_mut(service) {
        if assigned.iter().any(|it| entry["nodePort"] == it.port) {
            entry.as_object_mut().and_then(|it| it.remove("nodePort"));
        }
    }
}

/// Adds the ports that neither the manifest nor the `live` Service has yet.
pub fn add(manifest: &mut Value, wanted: &[NodePort], live: &Value) {
    if manifest["spec"]["type"] != "NodePort" {
        return;
    }
    for entry in entries_mut(manifest).filter(|it| it["nodePort"].as_u64().unwrap_or(0) == 0) {
        let Some(wish) = wanted.iter().find(|it| it.name == text(entry, "/name")) else { continue };
        // A port is the same after a change of its name, and after a change of its number.
        let is_same = |it: &Value| {
            text(it, "/name") == wish.name || !it["port"].is_null() && it["port"] == entry["port"]
        };
        let has_other = |it: &Value| it["nodePort"].as_u64().is_some_and(|port| port != wish.port);
        let own = |it: &Value| it["nodePort"] == wish.port;
        let running = items(live, "/spec/ports");
        if running.iter().any(own) || !running.iter().any(|it| is_same(it) && has_other(it)) {
            entry["nodePort"] = wish.port.into();
        }
    }
}

/// Describes the hub's ports in whose place a cluster has others. A port of the manifest is no wish.
pub fn differences(manifest: &Value, wanted: &[NodePort], live: &Value) -> Vec<String> {
    let differs = |own: NodePort| {
        let wish = wanted.iter().find(|it| it.name == own.name && it.port != own.port)?;
        let text = format!("node port {} instead of {}", own.port, wish.port);
        all(manifest).all(|it| it != own).then_some(text)
    };
    all(live).filter_map(differs).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn service(ports: &Value) -> Value {
        json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "NodePort", "ports": ports},
            "metadata": {"annotations": {ASSIGNED_NODE_PORTS: "30100,30200"}}})
    }

    #[test]
    fn a_running_service_keeps_its_ports() {
        let ports = [("a", 30100), ("b", 30200), ("own", 30300)];
        let mut manifest = service(&ports.map(|it| json!({"name": it.0, "nodePort": it.1})).into());
        let stored = manifest.clone();
        let wanted = assigned(&manifest);
        remove_assigned(&mut manifest);
        assert_eq!(all(&manifest).map(|it| it.port).collect::<Vec<_>>(), [30300]);

        let mut new = manifest.clone();
        let mut taken_over = manifest.clone();
        add(&mut new, &wanted, &Value::Null);
        assert_eq!(new, stored);
        let live = service(&json!([{"name": "a", "nodePort": 31000}]));
        add(&mut taken_over, &wanted, &live);
        assert_eq!(all(&taken_over).map(|it| it.port).collect::<Vec<_>>(), [30200, 30300]);
        let mut renamed = service(&json!([{"name": "b", "port": 80}]));
        add(
            &mut renamed,
            &wanted,
            &service(&json!([{"name": "a", "port": 80, "nodePort": 31000}])),
        );
        assert_eq!(all(&renamed).count(), 0);
        assert_eq!(differences(&manifest, &wanted, &live), ["node port 31000 instead of 30100"]);
    }
}
