//! Leaves a cluster its own fields when an instance is upgraded. See [`kogge_sync::cluster_fields`].

use kogge_model::{ObjectKey, Resource};
use kogge_sync::{
    cluster_fields::{scale_target, spare},
    fields::{entries, owns},
};
use serde_json::Value;

use super::{Destination, Place};

impl Destination {
    /// Whether the writes of an object must pass [`Self::spare`].
    pub fn spares(&self, key: &ObjectKey) -> bool {
        matches!(self.place, Place::Cluster(_)) && !self.is_on_hub(key)
    }

    /// `goes` selects the autoscalers that the same upgrade deletes. Their workloads get its replicas.
    pub async fn spare(
        &self,
        payload: &mut Value,
        live: &Value,
        goes: &(dyn Fn(&ObjectKey) -> bool + Sync),
    ) {
        let key = ObjectKey::of(live);
        let replicas = payload.pointer("/spec/replicas").cloned();
        let mut has_autoscaler = false;
        if replicas.as_ref().is_some_and(|it| *it != live["spec"]["replicas"]) {
            let scales =
                |it: &Value| scale_target(it).as_ref() == Some(&key) && !goes(&ObjectKey::of(it));
            // As for the agent, a cluster that shows no autoscalers counts as one without any.
            let all = self.own.list(&Resource::pod_autoscalers(), &key.namespace, "").await;
            has_autoscaler = all.is_ok_and(|it| it.iter().any(scales));
        }
        spare(payload, live, has_autoscaler);
        // An apply of the live number would only add an owner to the field.
        let is_applied = entries(live)
            .any(|it| it.operation == "Apply" && owns(it.fields, &["f:spec", "f:replicas"]));
        if !is_applied
            && payload.pointer("/spec/replicas") != replicas.as_ref()
            && let Some(spec) = payload["spec"].as_object_mut()
        {
            spec.remove("replicas");
        }
    }
}
