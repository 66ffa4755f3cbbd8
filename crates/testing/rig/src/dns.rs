//! Stands in for external-dns, and for the load balancers of a cloud.

use kogge_api::dns::ENDPOINT;
use kogge_model::{ObjectKey, json::strings, object, well_known::SYSTEM_NAMESPACE};
use kogge_testkit::Api;
pub use kogge_testkit::manifests::DNS_ENDPOINTS as DEFINITION;
use serde_json::{Value, json};

/// Sets the address of a Service or an Ingress, if the cluster has the object.
pub fn give_address(cluster: &Api, key: &ObjectKey, address: &str) {
    let lacks_it = |it: &Value| object::text(it, "/status/loadBalancer/ingress/0/ip") != address;
    if cluster.find(key).as_ref().is_some_and(lacks_it) {
        let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}});
        // The agent may have deleted the object meanwhile.
        let _ = cluster.merge(key, Some("status"), &status);
    }
}

/// Marks the hub's DNSEndpoints as read, as one run of external-dns does. The hub may be down.
pub fn publish(hub: &Api) {
    let list = hub.try_get(["dnsendpoints", "-n", SYSTEM_NAMESPACE, "-o", "json"]);
    let list: Value = serde_json::from_str(&list.unwrap_or_default()).unwrap_or_default();
    for endpoint in object::items(&list, "/items") {
        let status = json!({"observedGeneration": endpoint["metadata"]["generation"]});
        if endpoint["status"] != status {
            let key = ENDPOINT.key(SYSTEM_NAMESPACE, object::name(endpoint));
            let _ = hub.merge(&key, Some("status"), &json!({"status": status}));
        }
    }
}

/// The targets of all records of a name.
pub fn targets(hub: &Api, name: &str) -> Vec<String> {
    let endpoint = hub.find(&ENDPOINT.key(SYSTEM_NAMESPACE, name)).unwrap_or_default();
    object::items(&endpoint, "/spec/endpoints")
        .iter()
        .flat_map(|it| strings(&it["targets"]))
        .collect()
}
