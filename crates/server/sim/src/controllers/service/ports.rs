//! Resolves the ports of a Service for each pod. Pure.

use serde_json::{Value, json};

/// Returns the service's ports on this pod. Named target ports are looked up in the pod's
/// containers, and omitted if no container has them.
pub(super) fn of_pod(service: &Value, pod: &Value) -> Vec<Value> {
    let ports = service["spec"]["ports"].as_array().into_iter().flatten();
    ports
        .filter_map(|port| {
            let protocol = port["protocol"].as_str().unwrap_or("TCP");
            let number = match &port["targetPort"] {
                Value::String(name) => named(pod, name, protocol)?,
                target => {
                    target.as_i64().filter(|it| *it != 0).or_else(|| port["port"].as_i64())?
                }
            };
            let mut resolved = json!({"port": number, "protocol": protocol,
                "name": port["name"].as_str().unwrap_or_default()});
            if port["appProtocol"].is_string() {
                resolved["appProtocol"] = port["appProtocol"].clone();
            }
            Some(resolved)
        })
        .collect()
}

fn named(pod: &Value, name: &str, protocol: &str) -> Option<i64> {
    let of = |list: &str| pod["spec"][list].as_array().into_iter().flatten();
    // Sidecars are init containers that keep running.
    let sidecars = of("initContainers").filter(|it| it["restartPolicy"] == "Always");
    let ports = of("containers")
        .chain(sidecars)
        .flat_map(|it| it["ports"].as_array().into_iter().flatten());
    let mut found = ports
        .filter(|it| it["name"] == name && it["protocol"].as_str().unwrap_or("TCP") == protocol);
    found.next()?["containerPort"].as_i64()
}
