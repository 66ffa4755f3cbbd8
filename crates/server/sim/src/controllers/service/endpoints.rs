//! The Endpoints of a Service: the predecessor of EndpointSlices, which some clients still read.
//! Pure.

use std::collections::BTreeMap;

use kogge_model::{object, well_known::HEADLESS_LABEL};
use serde_json::{Map, Value, json};

use super::{Backend, is_headless};
use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const CONTROLLER: &str = "endpoint-controller";

pub(super) fn sync(
    cache: &Cache,
    key: &Key,
    service: &Value,
    backends: &[Backend<'_>],
) -> Option<Effect> {
    let key = Key { kind: Kind::Endpoints, ..key.clone() };
    let subsets = subsets(service, backends);
    let labels = Value::from(labels(service));
    let Some(known) = cache.get(&key) else {
        let object = json!({
            "apiVersion": "v1", "kind": "Endpoints",
            "metadata": {"name": key.name, "namespace": key.namespace, "labels": labels},
            "subsets": subsets,
        });
        return Some(Effect::Create { kind: Kind::Endpoints, object });
    };
    let listed = |it: &Value| it.as_array().cloned().unwrap_or_default();
    let same = listed(&known["subsets"]) == subsets && known["metadata"]["labels"] == labels;
    let patch = json!({"metadata": {"labels": labels}, "subsets": subsets});
    (!same).then_some(Effect::Patch { key, subresource: None, patch })
}

/// Deletes the Endpoints of a deleted service, unless a user created them.
pub(super) fn delete(cache: &Cache, key: &Key) -> Option<Effect> {
    let key = Key { kind: Kind::Endpoints, ..key.clone() };
    let is_managed = object::label(cache.get(&key)?, MANAGED_BY) == Some(CONTROLLER);
    is_managed.then_some(Effect::Delete(key))
}

fn labels(service: &Value) -> Map<String, Value> {
    let mut labels = service["metadata"]["labels"].as_object().cloned().unwrap_or_default();
    labels.insert(MANAGED_BY.to_owned(), CONTROLLER.into());
    if is_headless(service) {
        labels.insert(HEADLESS_LABEL.to_owned(), "".into());
    }
    labels
}

/// Returns a subset for each distinct list of ports. Terminating pods are omitted.
fn subsets(service: &Value, backends: &[Backend<'_>]) -> Vec<Value> {
    let mut by_ports: BTreeMap<String, Value> = BTreeMap::new();
    for it in backends.iter().filter(|it| !it.terminating) {
        let ports = Value::from(it.ports.clone());
        let subset = by_ports.entry(ports.to_string()).or_insert_with(|| json!({"ports": ports}));
        let ready = it.ready || service["spec"]["publishNotReadyAddresses"] == true;
        let list = if ready { "addresses" } else { "notReadyAddresses" };
        let address = json!({"ip": it.address, "nodeName": it.pod["spec"]["nodeName"],
            "targetRef": super::reference(it.pod)});
        match subset[list].as_array_mut() {
            Some(known) => known.push(address),
            None => subset[list] = json!([address]),
        }
    }
    by_ports.into_values().collect()
}
