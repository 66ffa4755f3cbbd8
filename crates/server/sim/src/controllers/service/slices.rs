//! The EndpointSlices of a Service. Pure.

use std::collections::BTreeMap;

use kogge_model::{
    object,
    well_known::{HEADLESS_LABEL, SERVICE_NAME_LABEL, SLICE_MANAGER_LABEL},
};
use serde_json::{Map, Value, json};

use super::{Backend, is_headless};
use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::controller_ref,
};

const CONTROLLER: &str = "endpointslice-controller.k8s.io";
/// Kubernetes' limit for one slice.
const MAX_ENDPOINTS: usize = 100;

/// Creates, patches and deletes slices until they list the service's backends.
pub(super) fn sync(cache: &Cache, service: &Value, backends: &[Backend<'_>]) -> Vec<Effect> {
    let mut wanted: BTreeMap<String, (Value, Vec<Vec<Value>>)> = BTreeMap::new();
    for it in backends {
        let ports = Value::from(it.ports.clone());
        let (_, chunks) =
            wanted.entry(ports.to_string()).or_insert_with(|| (ports, vec![Vec::new()]));
        if chunks.last().is_none_or(|it| it.len() == MAX_ENDPOINTS) {
            chunks.push(Vec::new());
        }
        chunks.last_mut().into_iter().for_each(|chunk| chunk.push(endpoint(service, it)));
    }
    if wanted.is_empty() {
        // A service without pods has an empty slice.
        wanted.insert(String::new(), (json!([]), vec![Vec::new()]));
    }
    let owned = cache.owned(Kind::EndpointSlice, service).filter(|it| !object::is_deleting(it));
    let mut known: Vec<&Value> = owned.collect();
    let mut effects = Vec::new();
    for (ports, chunks) in wanted.into_values() {
        for endpoints in chunks {
            // Prefers a slice with the same ports, so that other slices can keep theirs.
            let at = known.iter().position(|it| it["ports"] == ports);
            match at.or_else(|| (!known.is_empty()).then_some(0)) {
                Some(at) => {
                    effects.extend(patch_if_changed(service, known.remove(at), &ports, &endpoints));
                }
                None => effects.push(Effect::Create {
                    kind: Kind::EndpointSlice,
                    object: slice(service, &ports, &endpoints),
                }),
            }
        }
    }
    effects.extend(known.iter().map(|it| Effect::Delete(Key::of(Kind::EndpointSlice, it))));
    effects
}

fn patch_if_changed(
    service: &Value,
    known: &Value,
    ports: &Value,
    endpoints: &[Value],
) -> Option<Effect> {
    let endpoints = Value::from(endpoints.to_vec());
    let listed = |it: &Value| it.as_array().cloned().unwrap_or_default();
    let labels = Value::from(labels(service));
    let same = listed(&known["endpoints"]) == listed(&endpoints)
        && listed(&known["ports"]) == listed(ports)
        && known["metadata"]["labels"] == labels;
    let patch = json!({"metadata": {"labels": labels}, "endpoints": endpoints, "ports": ports});
    let key = Key::of(Kind::EndpointSlice, known);
    (!same).then_some(Effect::Patch { key, subresource: None, patch })
}

fn slice(service: &Value, ports: &Value, endpoints: &[Value]) -> Value {
    json!({
        "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {
            "generateName": format!("{}-", object::name(service)),
            "namespace": object::namespace(service),
            "labels": labels(service), "ownerReferences": [controller_ref(service)],
        },
        "endpoints": endpoints, "ports": ports,
    })
}

fn labels(service: &Value) -> Map<String, Value> {
    let mut labels = service["metadata"]["labels"].as_object().cloned().unwrap_or_default();
    labels.insert(SERVICE_NAME_LABEL.to_owned(), object::name(service).into());
    labels.insert(SLICE_MANAGER_LABEL.to_owned(), CONTROLLER.into());
    if is_headless(service) {
        labels.insert(HEADLESS_LABEL.to_owned(), "".into());
    }
    labels
}

fn endpoint(service: &Value, backend: &Backend<'_>) -> Value {
    let ready = backend.ready && !backend.terminating
        || service["spec"]["publishNotReadyAddresses"] == true;
    let mut endpoint = json!({
        "addresses": [backend.address],
        "conditions": {"ready": ready, "serving": backend.ready, "terminating": backend.terminating},
        "nodeName": backend.pod["spec"]["nodeName"], "targetRef": super::reference(backend.pod),
    });
    let subdomain = backend.pod["spec"]["subdomain"].as_str();
    if let Some(hostname) = backend.pod["spec"]["hostname"].as_str()
        && subdomain == Some(object::name(service))
    {
        endpoint["hostname"] = hostname.into();
    }
    endpoint
}
