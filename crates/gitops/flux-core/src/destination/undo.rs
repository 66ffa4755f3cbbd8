//! Decides whether the new version of an instance is an undo, which passes a freeze.
//!
//! A revision of a rollout lacks the ConfigMaps and Secrets with values and variables, and the sources
//! that are instances. So an undo would also bring their changes, and counts as a new version if one has
//! changed since the cluster has closed.

use jiff::Timestamp;
use kogge_model::object;
use kogge_sync::{
    fields::entries,
    gate::Change,
    ownership::{FIELD_MANAGER, HELM_MANAGER, KUSTOMIZATION_MANAGER},
};
use serde_json::Value;

use super::{Destination, Writer, inputs, sharing};
use crate::stages;

/// The field managers of works, Kustomizations and releases. On a cluster, their writes have passed the gate.
const ADMITTED: [&str; 3] = [FIELD_MANAGER, KUSTOMIZATION_MANAGER, HELM_MANAGER];

impl Destination {
    pub async fn for_version_of(mut self, owner: &Value, writer: Writer<'_>) -> Self {
        if stages::change_of(owner) == Change::Undo && !self.has_new_inputs(owner, writer).await {
            self.version = Change::Undo;
        }
        self
    }

    /// Whether an input has changed since the cluster has closed. One that is missing or cannot be read
    /// counts too.
    async fn has_new_inputs(&self, owner: &Value, writer: Writer<'_>) -> bool {
        let Some(since) = self.closed_since() else { return false };
        if self.has_new_artifact(owner, since) {
            return true;
        }
        let keys = sharing::values_of(owner);
        let found = inputs::read(&self.hub, owner, keys.clone()).await;
        let Ok(found) = found else { return true };
        keys.iter().any(|key| {
            let Some(input) = found.value(key) else { return true };
            let mut on_hub = inputs::on_hub(writer.metadata, key)
                .into_iter()
                .filter_map(|it| self.hub.cache.value(&it));
            let is_on_hub = on_hub.any(|it| object::uid(&it) == object::uid(&input));
            let mut writes =
                entries(&input).filter(|it| is_on_hub || !ADMITTED.contains(&it.manager));
            writes.any(|it| it.time >= Some(since))
        })
    }

    /// Whether a source that the revision does not pin has followed its branch or its range of versions.
    fn has_new_artifact(&self, owner: &Value, since: Timestamp) -> bool {
        stages::unpinned_sources(&self.hub.cache, owner).iter().any(|source| {
            let spec = &source["spec"];
            let artifact = &source["status"]["artifact"];
            let is_fixed = ["commit", "tag", "digest"].iter().any(|it| spec["ref"][it].is_string())
                && spec["ref"]["semver"].is_null()
                || spec["version"] == artifact["revision"];
            !is_fixed && object::text(artifact, "/lastUpdateTime").parse().ok() >= Some(since)
        })
    }
}
