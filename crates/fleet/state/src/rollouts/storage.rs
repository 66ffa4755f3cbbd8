//! The stored form of revisions: Secrets in the hub's own namespace.
//!
//! A revision may contain Secrets, so it must be encrypted at rest. Its content reaches clusters,
//! so tenants must not be able to write it.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_api::rollout::{CLUSTER_KIND, GROUP, KIND};
use kogge_engine::cache::Cache;
use kogge_model::{
    ObjectKey,
    object::{self, secret_data},
    well_known::SYSTEM_NAMESPACE,
};
use serde_json::{Value, json};

use super::revision::{Revision, Version};

/// The annotation with `NAMESPACE/NAME` of a Secret's rollout.
const ROLLOUT: &str = "kogge.dev/rollout";

/// A Secret holds at most 1 MiB.
const PART_BYTES: usize = 900 << 10;

type Versions = Vec<(ObjectKey, Version)>;

/// The key of a Secret without its end, which is `REVISION-PART`.
fn prefix(rollout: &ObjectKey) -> ObjectKey {
    let hash = kogge_sync::canonical::hash(owner(rollout).as_bytes());
    ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, &format!("rollout-{}-", &hash[..32]))
}

fn owner(rollout: &ObjectKey) -> String {
    format!("{}/{}", rollout.namespace, rollout.name)
}

/// Returns the Secrets of a revision.
pub fn secrets(rollout: &ObjectKey, number: u32, revision: &Revision) -> Vec<Value> {
    // Earlier releases read exactly two lists.
    let checks = Some(&revision.checks).filter(|it| !it.is_empty());
    let lists = [&revision.objects, &revision.policies].into_iter().chain(checks);
    let lists: Vec<_> = lists.map(Vec::from_iter).collect();
    let secret = |(part, bytes): (usize, &[u8])| {
        let name = format!("{}{number}-{part:04}", prefix(rollout).name);
        json!({"apiVersion": "v1", "kind": "Secret", "type": kogge_model::well_known::ROLLOUT_REVISION_TYPE,
            "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE,
                "annotations": {ROLLOUT: owner(rollout)}},
            "data": {"part": STANDARD.encode(bytes)}})
    };
    json!(lists).to_string().as_bytes().chunks(PART_BYTES).enumerate().map(secret).collect()
}

/// Returns the stored Secrets of the `wanted` revisions, in order.
pub fn find(cache: &Cache, rollout: &ObjectKey, wanted: impl Fn(u32) -> bool) -> Vec<Value> {
    let number = |name: &str| name.rsplit('-').nth(1)?.parse().ok();
    let found = cache.with_prefix(&prefix(rollout), |name| number(name).is_some_and(&wanted));
    found.into_iter().map(|it| it.value()).collect()
}

pub(super) fn read(cache: &Cache, rollout: &ObjectKey, number: u32) -> Option<Revision> {
    let secrets = find(cache, rollout, |it| it == number);
    let bytes: Vec<u8> =
        secrets.iter().filter_map(|it| secret_data(it, "part")).flatten().collect();
    let lists: Vec<Versions> = serde_json::from_slice(&bytes).ok()?;
    let mut lists = lists.into_iter().map(BTreeMap::from_iter);
    let revision = Revision::new(lists.next()?, lists.next()?);
    Some(revision.with_checks(lists.next().unwrap_or_default()))
}

pub fn created_at(cache: &Cache, rollout: &ObjectKey, number: u32) -> Option<Timestamp> {
    let name = format!("{}{number}-0000", prefix(rollout).name);
    let first = cache.get(&ObjectKey { name, ..prefix(rollout) })?;
    let read = first.derive(|it| {
        object::text(&it.value(), "/metadata/creationTimestamp").parse::<Timestamp>().ok()
    });
    read.as_deref().copied()
}

/// The rollout to which a Secret belongs.
pub fn rollout_of(secret: &Value) -> Option<ObjectKey> {
    let (namespace, name) = object::annotation(secret, ROLLOUT)?.split_once('/')?;
    let kind = if namespace.is_empty() { CLUSTER_KIND } else { KIND };
    Some(ObjectKey::new(GROUP, kind, namespace, name))
}

#[cfg(test)]
mod tests {
    use kogge_engine::cache::Object;

    use super::*;

    #[test]
    fn large_revision_is_read_from_all_its_parts_or_not_at_all() {
        let cache = Cache::default();
        let rollout = ObjectKey::new(GROUP, KIND, "shop", "web");
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"},
            "data": {"text": "ä".repeat(PART_BYTES)}});
        let key = ObjectKey::of(&map);
        let revision = Revision::new([(key.clone(), Version::of(map.clone()))].into(), [].into());
        let parts = secrets(&rollout, 12, &revision);
        assert_eq!((parts.len(), rollout_of(&parts[0])), (3, Some(rollout.clone())));
        for part in parts {
            assert!(read(&cache, &rollout, 12).is_none());
            let object = Object::new(part.to_string().into(), 1);
            cache.update(&ObjectKey::of(&part), Some(object));
        }
        assert_eq!(read(&cache, &rollout, 12).unwrap().objects[&key].object(), map);
        assert!(read(&cache, &rollout, 1).is_none());
    }
}
