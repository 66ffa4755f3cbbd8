//! Updates of Services: fields to keep, and fields to drop when the type changes.
//!
//! The server assigns addresses and node ports once. If a client omits them, the Service keeps
//! them. If the type changes, unchanged fields that the new type does not use are dropped.

use serde_json::Value;

/// Adjusts `service`, the replacement of `live`.
pub(super) fn on_update(service: &mut Value, live: &Value) {
    let new = UsedFields::of(service);
    let old = UsedFields::of(live);
    let (Some(spec), was) = (service.get_mut("spec").filter(|it| it.is_object()), &live["spec"])
    else {
        return;
    };
    let address = ["clusterIP", "clusterIPs"];
    match (old.address, new.address) {
        (true, true) if is_unset(spec, "clusterIP") => {
            for field in address.into_iter().filter(|it| !was[it].is_null()) {
                spec[field] = was[field].clone();
            }
        }
        (true, false) => {
            drop_unchanged(spec, was, &["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"]);
        }
        _ => {}
    }
    match (old.node_ports, new.node_ports) {
        (true, true) => keep_node_ports(spec, was),
        (true, false) => drop_node_ports(spec, was),
        _ => {}
    }
    if old.balancer && !new.balancer {
        drop_unchanged(spec, was, &["allocateLoadBalancerNodePorts", "loadBalancerClass"]);
    }
    if old.balancer && (!new.balancer || spec["externalTrafficPolicy"] != "Local") {
        drop_unchanged(spec, was, &["healthCheckNodePort"]);
    }
    if old.external_traffic && !new.external_traffic {
        drop_unchanged(spec, was, &["externalTrafficPolicy"]);
    }
}

/// The fields that the type of a Service uses.
struct UsedFields {
    address: bool,
    node_ports: bool,
    balancer: bool,
    /// Whether the Service is reachable from outside the cluster.
    external_traffic: bool,
}

impl UsedFields {
    fn of(service: &Value) -> Self {
        let spec = &service["spec"];
        let kind = spec["type"].as_str().unwrap_or("ClusterIP");
        let balancer = kind == "LoadBalancer";
        let on_nodes = kind == "NodePort";
        let external = spec["externalIPs"].as_array().is_some_and(|it| !it.is_empty());
        Self {
            address: kind != "ExternalName",
            node_ports: balancer || on_nodes,
            balancer,
            external_traffic: balancer || on_nodes || (kind == "ClusterIP" && external),
        }
    }
}

fn is_unset(spec: &Value, field: &str) -> bool {
    spec[field].as_str().unwrap_or_default().is_empty()
}

fn drop_unchanged(spec: &mut Value, was: &Value, fields: &[&str]) {
    let Some(spec) = spec.as_object_mut() else { return };
    for field in fields {
        if spec.get(*field) == was.get(*field) {
            spec.remove(*field);
        }
    }
}

fn ports(spec: &Value) -> impl Iterator<Item = &Value> {
    spec["ports"].as_array().into_iter().flatten()
}

fn ports_mut(spec: &mut Value) -> impl Iterator<Item = &mut Value> {
    spec.get_mut("ports").and_then(Value::as_array_mut).into_iter().flatten()
}

fn node_port(port: &Value) -> Option<i64> {
    port["nodePort"].as_i64().filter(|it| *it != 0)
}

/// A port without a node port keeps the one of the previous port with its name, unless it is in
/// use.
fn keep_node_ports(spec: &mut Value, was: &Value) {
    let taken: Vec<i64> = ports(spec).filter_map(node_port).collect();
    for port in ports_mut(spec) {
        let before = ports(was).find(|it| it["name"] == port["name"]).and_then(node_port);
        if let Some(before) = before.filter(|it| !taken.contains(it))
            && node_port(port).is_none()
        {
            port["nodePort"] = before.into();
        }
    }
}

/// Removes the node ports. Keeps them if one is new, so that validation refuses it.
fn drop_node_ports(spec: &mut Value, was: &Value) {
    let known: Vec<i64> = ports(was).filter_map(node_port).collect();
    if ports(spec).filter_map(node_port).all(|it| known.contains(&it)) {
        for port in ports_mut(spec) {
            port.as_object_mut().and_then(|it| it.remove("nodePort"));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(live: &Value, new: &Value, want: &Value) {
        let mut service = json!({ "spec": new });
        on_update(&mut service, &json!({ "spec": live }));
        assert_eq!(service["spec"], *want);
    }

    #[test]
    fn omitted_address_and_node_ports_are_kept() {
        let live = json!({"type": "NodePort", "clusterIP": "10.1.1.1", "clusterIPs": ["10.1.1.1"],
            "ports": [{"name": "a", "port": 80, "nodePort": 30001}]});
        let new = json!({"type": "NodePort", "ports": [{"name": "a", "port": 81}, {"name": "b"}]});
        let want = json!({"type": "NodePort", "clusterIP": "10.1.1.1", "clusterIPs": ["10.1.1.1"],
            "ports": [{"name": "a", "port": 81, "nodePort": 30001}, {"name": "b"}]});
        check(&live, &new, &want);
    }

    #[test]
    fn unused_fields_of_the_old_type_are_dropped() {
        let live = json!({"type": "LoadBalancer", "externalTrafficPolicy": "Cluster",
            "allocateLoadBalancerNodePorts": true, "ports": [{"port": 80, "nodePort": 30001}]});
        let mut new = live.clone();
        new["type"] = "ClusterIP".into();
        check(&live, &new, &json!({"type": "ClusterIP", "ports": [{"port": 80}]}));
        // Validation refuses a node port that the client sets.
        new["ports"][0]["nodePort"] = 30002.into();
        let want = json!({"type": "ClusterIP", "ports": [{"port": 80, "nodePort": 30002}]});
        check(&live, &new, &want);
    }
}
