//! The QoS class of a pod, from its requests and limits.

use std::collections::BTreeMap;

use kogge_model::Quantity;
use serde_json::Value;

/// `Guaranteed`, `Burstable` or `BestEffort`, from CPU and memory of all containers.
pub(super) fn class_of(spec: &Value) -> &'static str {
    let mut requests = BTreeMap::new();
    let mut limits = BTreeMap::new();
    let mut all_limited = true;
    let lists = ["containers", "initContainers"];
    for container in lists.iter().flat_map(|it| spec[it].as_array().into_iter().flatten()) {
        add(&container["resources"]["requests"], &mut requests);
        all_limited &= add(&container["resources"]["limits"], &mut limits) == 2;
    }
    match (requests.is_empty() && limits.is_empty(), all_limited && requests == limits) {
        (true, _) => "BestEffort",
        (false, true) => "Guaranteed",
        (false, false) => "Burstable",
    }
}

/// Adds the CPU and memory amounts. Returns how many of the two are set.
fn add(amounts: &Value, to: &mut BTreeMap<&'static str, Quantity>) -> usize {
    let mut found = 0;
    for name in ["cpu", "memory"] {
        let amount = amounts[name].as_str().and_then(|it| it.parse::<Quantity>().ok());
        if let Some(amount) = amount.filter(|it| !it.is_zero()) {
            let sum = to.entry(name).or_default();
            *sum = sum.plus(amount);
            found += 1;
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn qos_class_follows_requests_and_limits() {
        let pod = |resources: Value| json!({"containers": [{ "resources": resources }]});
        let full = json!({"cpu": "1", "memory": "1Gi"});
        assert_eq!(class_of(&pod(json!({}))), "BestEffort");
        assert_eq!(class_of(&pod(json!({"requests": {"cpu": "1"}}))), "Burstable");
        assert_eq!(class_of(&pod(json!({"requests": full, "limits": full}))), "Guaranteed");
        assert_eq!(class_of(&pod(json!({"limits": full}))), "Burstable");
    }
}
