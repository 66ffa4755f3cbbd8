//! The log line of a change of a binding.

use std::sync::Arc;

use kogge_api::work::{BindingSpec, ResourceBinding, TargetCluster};
use kogge_apiserver::request_id;
use kogge_engine::causes::{self, Causes};
use kogge_model::ObjectKey;

use super::plan::Effect;

pub(super) struct PlacementLog {
    /// The id of the request that caused the decision. A decision without one, such as a failover,
    /// gets a new id.
    pub request: Arc<str>,
    before: String,
    after: String,
}

impl PlacementLog {
    pub fn of(template: &ObjectKey, binding: Option<&ResourceBinding>, effect: &Effect) -> Self {
        let after = match effect {
            Effect::CreateBinding { spec, .. } | Effect::UpdateBinding { spec, .. } => shares(spec),
            _ => String::new(),
        };
        let request = causes::request(template).unwrap_or_else(request_id::generate);
        Self { request, before: binding.map(|it| shares(&it.spec)).unwrap_or_default(), after }
    }

    pub fn write(&self, object: &ObjectKey) {
        // A plan runs this controller without a queue, and changes only a copy of the hub.
        if Causes::current().is_none() {
            return;
        }
        let request = &*self.request;
        let clusters = self.after.as_str();
        if self.before == self.after {
            tracing::debug!(target: "kogge_hub::controllers::placement::log", %object, clusters, request, "updated a binding");
        } else if clusters.is_empty() {
            tracing::info!(target: "kogge_hub::controllers::placement::log", %object, request, "placed an object on no cluster");
        } else {
            tracing::info!(target: "kogge_hub::controllers::placement::log", %object, clusters, request, "placed an object");
        }
    }
}

/// The clusters of a binding's spec, with their replicas: `eu:2,us:1`.
fn shares(spec: &BindingSpec) -> String {
    let shares = spec.clusters.iter().map(|TargetCluster { name, replicas }| {
        replicas.map_or_else(|| name.clone(), |count| format!("{name}:{count}"))
    });
    shares.collect::<Vec<_>>().join(",")
}
