//! The context that all controllers of the hub share.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_client::{Client, Error};
use kogge_model::{ObjectKey, Resource};
use serde_json::{Value, json};

use crate::{
    access::ClusterApis,
    archive::EventArchive,
    connectors::ClusterConnectors,
    engine::events::Recorder,
    state::{
        cache::Cache, creations::Creations, departures::Departures, health::StoredRules,
        moves::Moves, node_history::NodeHistories, recovery::Recovery, rendered::Rendered,
        revisions::Revisions, rollouts::Rollouts,
    },
    tenancy::Tenants,
    works::{Works, written::Written},
};

pub(crate) struct Context {
    pub cache: Cache,
    /// A client of the hub's own API, in process and with all rights.
    pub client: Client,
    pub works: Works,
    pub events: Recorder,
    pub now: fn() -> Timestamp,
    pub recovery: Recovery,
    pub creations: Creations,
    pub departures: Departures,
    pub health_rules: StoredRules,
    pub rendered: Rendered,
    pub moves: Moves,
    pub node_histories: NodeHistories,
    pub revisions: Revisions,
    pub rollouts: Rollouts,
    pub connectors: ClusterConnectors,
    pub apis: ClusterApis,
    pub archive: Arc<EventArchive>,
    pub written: Written,
    pub tenants: Tenants,
}

pub(crate) type Shared = Arc<Context>;

impl Context {
    /// Returns the resource of a kind that the hub itself serves.
    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        self.client.resource(api_version, kind).await
    }

    /// Merges a patch into an object's status, unless the cached object has all of it already.
    /// Returns the object if it was written.
    pub async fn patch_status(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<Option<Value>, Error> {
        let same = self.cache.value(key).is_some_and(|it| contains(it.get("status"), status));
        if same {
            return Ok(None);
        }
        let resource = self.resource(api_version, &key.kind).await?;
        let patch = json!({ "status": status });
        match self.client.merge(&resource, &key.namespace, &key.name, Some("status"), &patch).await
        {
            // The object was deleted meanwhile.
            Err(error) if error.is_not_found() => Ok(None),
            other => other.map(Some),
        }
    }

    /// Replaces an object's whole status. Fields that the new one lacks are removed. Returns the
    /// object if it was written.
    pub async fn replace_status(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<Option<Value>, Error> {
        let Some(now) = self.cache.value(key) else { return Ok(None) };
        let mut patch = status.clone();
        if let (Some(fields), Some(old)) =
            (patch.as_object_mut(), now.get("status").and_then(Value::as_object))
        {
            for key in old.keys() {
                fields.entry(key).or_insert(Value::Null);
            }
        }
        self.patch_status(api_version, key, &patch).await
    }
}

/// Whether a merge patch of `part` would leave `whole` unchanged.
fn contains(whole: Option<&Value>, part: &Value) -> bool {
    match (whole, part) {
        (None, Value::Null) => true,
        (Some(Value::Object(whole)), Value::Object(part)) => {
            part.iter().all(|(key, value)| contains(whole.get(key), value))
        }
        (Some(whole), part) => whole == part,
        (None, _) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patch_without_effect_is_recognised() {
        let whole = json!({"a": {"b": 1, "c": [1]}});
        assert!(contains(Some(&whole), &json!({"a": {"b": 1}, "d": null})));
        assert!(!contains(Some(&whole), &json!({"a": {"b": 2}})));
        assert!(!contains(Some(&whole), &json!({"a": {"c": [1, 2]}})));
        assert!(!contains(Some(&whole), &json!({"e": 1})));
    }
}
