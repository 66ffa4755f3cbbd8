//! The parts that all controllers of a hub share.
//!
//! A change of the store reaches the [`cache`]. [`controllers`] asks each controller for the keys
//! that the change affects, and the [`runner`] reconciles them, with their [`causes`] and unless a
//! [`recovery`] pauses it. Controllers read and write through [`Engine`], and record [`events`].
//!
//! Log lines have a target in `kogge_hub`, since users select the hub's lines by that name.

pub mod bindings;
pub mod cache;
pub mod causes;
pub mod controllers;
pub mod events;
pub mod fleet_secrets;
pub mod hub_client;
pub mod links;
pub mod long_tasks;
pub mod recovery;
pub mod revisions;
pub mod runner;
mod timetable;
pub mod upgrades;

use jiff::Timestamp;
use kogge_apiserver::ApiServer;
use kogge_client::Error;
use kogge_model::{ObjectKey, Part, Resource};
use serde_json::{Value, json};

use crate::{
    cache::Cache, events::Recorder, hub_client::HubClient, recovery::Recovery, revisions::Revisions,
};

/// The user of the hub's controllers.
pub const HUB_USER: &str = "system:kogge:hub";

/// A controller's access to the objects of its hub. Cheap to clone. All clones share their state.
#[derive(Clone)]
pub struct Engine {
    pub server: ApiServer,
    pub cache: Cache,
    pub client: HubClient,
    pub events: Recorder,
    pub now: fn() -> Timestamp,
    pub recovery: Recovery,
    pub revisions: Revisions,
    pub long_tasks: long_tasks::LongTasks,
}

impl Engine {
    /// The caller feeds the cache, and passes the queue to [`events::write`] or drops it.
    pub fn new(
        server: ApiServer,
        cache: Cache,
        recovery: Recovery,
        now: fn() -> Timestamp,
    ) -> (Self, events::Queue) {
        let client = HubClient::new(&server);
        let (events, queue) = Recorder::new();
        let revisions = Revisions::default();
        let long_tasks = long_tasks::LongTasks::default();
        (Self { server, cache, client, events, now, recovery, revisions, long_tasks }, queue)
    }

    /// Returns the resource of a kind that the hub itself serves.
    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        self.client.resource(api_version, kind).await
    }

    /// Merges a patch into an object's status, unless the cached object has all of it already.
    /// Returns a [receipt](HubClient::with_receipts) if it was written.
    pub async fn patch_status(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<Option<Value>, Error> {
        let same = self
            .cache
            .get(key)
            .is_some_and(|it| contains(it.part(Part::STATUS).get("status"), status));
        if same { Ok(None) } else { self.merge_status(api_version, key, status).await }
    }

    async fn merge_status(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<Option<Value>, Error> {
        let resource = self.resource(api_version, &key.kind).await?;
        let patch = json!({ "status": status });
        let client = self.client.with_receipts();
        match client.merge(&resource, &key.namespace, &key.name, Some("status"), &patch).await {
            // The object was deleted meanwhile.
            Err(error) if error.is_not_found() => Ok(None),
            other => other.map(Some),
        }
    }

    /// Replaces an object's whole status. Fields that the new one lacks are removed, at any depth. Returns a
    /// [receipt](HubClient::with_receipts) if it was written.
    pub async fn replace_status(
        &self,
        api_version: &str,
        key: &ObjectKey,
        status: &Value,
    ) -> Result<Option<Value>, Error> {
        let Some(now) = self.cache.get(key).map(|it| it.part(Part::STATUS)) else {
            return Ok(None);
        };
        let mut patch = status.clone();
        remove_others(&mut patch, &now["status"]);
        if contains(now.get("status"), &patch) {
            return Ok(None);
        }
        drop(now);
        self.merge_status(api_version, key, &patch).await
    }
}

/// Makes a merge patch remove the fields of `old` that it lacks, so that it replaces the whole value.
pub fn remove_others(patch: &mut Value, old: &Value) {
    if let (Value::Object(fields), Value::Object(old)) = (patch, old) {
        for (name, old) in old {
            remove_others(fields.entry(name).or_insert(Value::Null), old);
        }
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
    fn replacement_removes_fields_at_any_depth() {
        let mut patch = json!({"a": {"b": 1}, "c": [{}]});
        remove_others(
            &mut patch,
            &json!({"a": {"b": 2, "gone": 3}, "c": [{"d": 1}], "e": {"f": 1}}),
        );
        assert_eq!(patch, json!({"a": {"b": 1, "gone": null}, "c": [{}], "e": null}));
    }

    #[test]
    fn patch_without_effect_is_recognised() {
        let whole = json!({"a": {"b": 1, "c": [1]}});
        assert!(contains(Some(&whole), &json!({"a": {"b": 1}, "d": null})));
        assert!(!contains(Some(&whole), &json!({"a": {"b": 2}})));
        assert!(!contains(Some(&whole), &json!({"a": {"c": [1, 2]}})));
        assert!(!contains(Some(&whole), &json!({"e": 1})));
    }
}
