//! Service: assigns its address and publishes its pods as EndpointSlices and Endpoints.
//!
//! Reading order: `address`, `balancer`, `ports`, `slices`, `endpoints`, this file.

mod address;
mod balancer;
mod endpoints;
mod ports;
mod slices;
#[cfg(test)]
mod tests;

use kogge_model::{
    labels_of,
    object::{self, is_ready},
};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::is_finished,
};

/// A pod that a service selects and that has an address.
struct Backend<'a> {
    pod: &'a Value,
    address: &'a str,
    ready: bool,
    terminating: bool,
    ports: Vec<Value>,
}

pub(super) fn decide(cache: &Cache, key: &Key) -> Vec<Effect> {
    let Some(service) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return endpoints::delete(cache, key).into_iter().collect();
    };
    let assigned =
        address::assign(cache, key, service).or_else(|| balancer::assign(cache, key, service));
    let mut effects = Vec::from_iter(assigned);
    let selector = labels_of(&service["spec"]["selector"]);
    if selector.is_empty() || service["spec"]["type"] == "ExternalName" {
        return effects;
    }
    let selected = cache.in_namespace(Kind::Pod, &key.namespace).filter(|pod| {
        let labels = &pod["metadata"]["labels"];
        selector.iter().all(|(key, value)| labels[key] == value.as_str())
    });
    let backends: Vec<Backend<'_>> = selected.filter_map(|it| backend(service, it)).collect();
    effects.extend(slices::sync(cache, service, &backends));
    effects.extend(endpoints::sync(cache, key, service, &backends));
    effects
}

fn backend<'a>(service: &Value, pod: &'a Value) -> Option<Backend<'a>> {
    let address = pod["status"]["podIP"].as_str().filter(|it| !it.is_empty())?;
    (!is_finished(pod)).then(|| Backend {
        pod,
        address,
        ready: is_ready(pod),
        terminating: object::is_deleting(pod),
        ports: ports::of_pod(service, pod),
    })
}

fn is_headless(service: &Value) -> bool {
    service["spec"]["clusterIP"] == "None"
}

fn reference(pod: &Value) -> Value {
    json!({"kind": "Pod", "name": object::name(pod), "namespace": object::namespace(pod),
        "uid": object::uid(pod)})
}
