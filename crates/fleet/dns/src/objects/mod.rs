//! Follows each name on a cluster from its object through the routes to the ready endpoints.

mod builder;
mod rules;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::kind::{HELM_RELEASE, KUSTOMIZATION};
use kogge_model::{
    ObjectKey,
    budget::{Budget, Within, json_bytes},
    json,
    object::{self, items, text},
    well_known::SERVICE_NAME_LABEL,
};
use kogge_sync::live::owner_labels;
use serde_json::Value;

use self::{
    builder::Builder,
    rules::{Route, service_key},
};
use crate::{
    entrance::{ENTRANCES, Entrance, MAX_ADDRESSES, is_address},
    settings::{GATEWAY_GROUP, may_have_names, names_of, normalized},
};

/// The bytes of the names of a backend's fields.
const FIELD_BYTES: usize = 40;

/// The parts of a cluster's objects that its entrances depend on.
#[derive(Default)]
pub struct Objects(BTreeMap<ObjectKey, Known>);

#[derive(Default)]
struct Known {
    owners: Vec<ObjectKey>,
    /// The whole object, if it has names.
    named: Option<Box<Value>>,
    route: Option<Route>,
    selector: BTreeMap<String, String>,
    /// The Service for which this object has a ready endpoint.
    serves: Option<ObjectKey>,
    /// The bytes that the owners and the selector add to an entrance.
    bytes: usize,
}

impl Objects {
    /// Whether entrances depend on the objects of a kind.
    pub fn reads(group: &str, kind: &str) -> bool {
        may_have_names(group, kind)
            || group == GATEWAY_GROUP && kind.ends_with("Route")
            || group == "discovery.k8s.io" && kind == "EndpointSlice"
    }

    pub fn upsert(&mut self, live: Value) {
        let key = ObjectKey::of(&live);
        let selector = json::entries(&live["spec"]["selector"]);
        let mut known = Known {
            owners: owners(&live),
            route: key.kind.ends_with("Route").then(|| Route::of(&live)),
            selector: selector.map(|(name, it)| (name.clone(), json::unquoted(it))).collect(),
            serves: served_by(&live),
            named: (!names_of(&live).is_empty()).then(|| Box::new(live)),
            bytes: 0,
        };
        known.bytes = json_bytes(&known.owners) + json_bytes(&known.selector) + FIELD_BYTES;
        self.0.insert(key, known);
    }

    pub fn remove(&mut self, key: &ObjectKey) {
        self.0.remove(key);
    }

    pub fn clear(&mut self, kind: &str) {
        self.0.retain(|key, _| key.kind != kind);
    }

    pub fn has_names(&self) -> bool {
        self.0.values().any(|it| it.named.is_some())
    }

    /// The oldest objects of a namespace come first, so a new one pushes none of them out.
    pub fn entrances(&self) -> Within<Entrance> {
        let mut named: Vec<&Value> = self.0.values().filter_map(|it| it.named.as_deref()).collect();
        named.sort_by_key(|it| text(it, "/metadata/creationTimestamp"));
        let mut builder = Builder::new(&self.0);
        let mut budget = Budget::new(ENTRANCES);
        for live in named {
            let namespace = object::namespace(live);
            for name in names_of(live) {
                if budget.is_cut(namespace) {
                    break;
                }
                if let Some(entrance) = builder.entrance(live, name) {
                    budget.add(namespace, json_bytes(&entrance), entrance);
                }
            }
        }
        budget.finish().with_cut(&builder.cut)
    }
}

fn owners(live: &Value) -> Vec<ObjectKey> {
    let by_labels = |kind: kogge_api::Kind| {
        let [name, namespace] = owner_labels(kind.name);
        Some(kind.key(object::label(live, namespace)?, object::label(live, name)?))
    };
    [HELM_RELEASE, KUSTOMIZATION].into_iter().filter_map(by_labels).collect()
}

/// An endpoint without the condition counts as ready, as it does for kube-proxy.
fn served_by(live: &Value) -> Option<ObjectKey> {
    if live["spec"]["type"] == "ExternalName" {
        return Some(ObjectKey::of(live));
    }
    let has_ready = items(live, "/endpoints").iter().any(|it| it["conditions"]["ready"] != false);
    let service = object::label(live, SERVICE_NAME_LABEL).filter(|_| has_ready)?;
    service_key(object::namespace(live), service)
}

/// A deleted object keeps its status while the cloud removes its load balancer.
fn addresses(live: &Value) -> Vec<String> {
    if object::is_deleting(live) {
        return Vec::new();
    }
    let balancers = items(live, "/status/loadBalancer/ingress").iter();
    let of_balancers = balancers.flat_map(|it| [text(it, "/ip"), text(it, "/hostname")]);
    let of_gateway = items(live, "/status/addresses")
        .iter()
        .filter(|it| matches!(text(it, "/type"), "" | "IPAddress" | "Hostname"))
        .map(|it| text(it, "/value"));
    let all: BTreeSet<String> = of_balancers.chain(of_gateway).map(normalized).collect();
    all.into_iter().filter(|it| is_address(it)).take(MAX_ADDRESSES).collect()
}
