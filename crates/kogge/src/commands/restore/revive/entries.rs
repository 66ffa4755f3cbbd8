//! The entries of a new store, from the objects of a hub's backup.

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use kogge_api::{
    fleet::{Cluster, SyncMode},
    kind::CLUSTER,
};
use kogge_backup::ObjectRef;
use kogge_backup_controllers::SavedHub;
use kogge_bucket::Objects;
use kogge_model::{object, terminal::printable};
use serde_json::Value;

/// The contents of a new store.
#[derive(Debug, Default)]
pub struct Totals {
    pub objects: usize,
    /// The clusters that the hub dials.
    pub pushed: Vec<String>,
    /// The clusters whose agents dial the hub.
    pub pulled: Vec<String>,
}

/// Passes the key and the value of each entry to `add`. Stops at the first damaged object.
pub fn read(
    objects: &Objects,
    mut add: impl FnMut(String, Bytes) -> anyhow::Result<()>,
) -> anyhow::Result<Totals> {
    let mut totals = Totals::default();
    for resource in objects.resources() {
        let plural = resource.split_once('.').map_or(resource, |(plural, _)| plural);
        for entry in objects.entries(resource) {
            let at = ObjectRef::new(resource, entry.namespace(), entry.name());
            let object = parse(&at, &objects.read(entry)?).with_context(|| {
                format!("{} in the backup is damaged", printable(&at.to_string()))
            })?;
            let (key, value) = kogge_apiserver::import::entry(plural, &object);
            if SavedHub::needs(&key) {
                add(key, value)?;
                totals.record(at, &object);
            }
        }
    }
    Ok(totals)
}

/// Checks that an object matches its path, so that no two objects get the same key. The errors
/// quote no content, since it may be that of a Secret.
fn parse(at: &ObjectRef, json: &[u8]) -> anyhow::Result<Value> {
    let object: Value = serde_json::from_slice(json).ok().context("it is not JSON")?;
    let (group, _) = object::text(&object, "/apiVersion").split_once('/').unwrap_or_default();
    let (_, group_in_path) = at.resource.split_once('.').unwrap_or_default();
    let has_group = group == group_in_path;
    let has_name = ObjectRef::of(&at.resource, &object) == *at;
    ensure!(has_group && has_name, "its group, namespace or name differs from its path");
    for field in ["/apiVersion", "/kind", "/metadata/uid"] {
        ensure!(!object::text(&object, field).is_empty(), "it has no {}", &field[1..]);
    }
    Ok(object)
}

impl Totals {
    fn record(&mut self, at: ObjectRef, object: &Value) {
        self.objects += 1;
        if at.resource == CLUSTER.qualified_plural() {
            // The restore keeps a Cluster that cannot be read. The report lists it with the default
            // mode.
            let cluster: Cluster = kogge_api::read(object).unwrap_or_default();
            let is_pulled = cluster.spec.sync_mode == SyncMode::Pull;
            if is_pulled { &mut self.pulled } else { &mut self.pushed }.push(at.name);
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn object_must_match_its_path() {
        let at = ObjectRef::new("secrets", "shop", "db");
        let secret = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"namespace": "shop", "name": "db", "uid": "1"}});
        assert_eq!(parse(&at, secret.to_string().as_bytes()).unwrap(), secret);
        for (field, value, want) in [
            ("/apiVersion", "apps/v1", "differs from its path"),
            ("/metadata/namespace", "", "differs from its path"),
            ("/metadata/name", "other", "differs from its path"),
            ("/metadata/uid", "", "it has no metadata/uid"),
        ] {
            let mut damaged = secret.clone();
            *damaged.pointer_mut(field).unwrap() = value.into();
            let error = parse(&at, damaged.to_string().as_bytes()).unwrap_err().to_string();
            assert!(error.contains(want), "{error}");
        }
        assert_eq!(parse(&at, b"hunter2").unwrap_err().to_string(), "it is not JSON");
    }
}
