//! The stored form of revisions: Secrets in the hub's own namespace.
//!
//! A revision may contain Secrets, so it must be encrypted at rest. Its content reaches clusters,
//! so tenants must not be able to write it.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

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

/// The key of an amended revision's first Secret, with the time at which the revision began.
const BEGAN: &str = "began";

/// A Secret holds at most 1 MiB.
const PART_BYTES: usize = 900 << 10;

type Versions = Vec<(ObjectKey, Version)>;

/// The key of a Secret without its end. That is `REVISION-PART`, or `REVISION-EDITIONxPART` once the
/// revision was amended.
fn prefix(rollout: &ObjectKey) -> ObjectKey {
    let hash = kogge_sync::canonical::hash(owner(rollout).as_bytes());
    ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, &format!("rollout-{}-", &hash[..32]))
}

fn owner(rollout: &ObjectKey) -> String {
    format!("{}/{}", rollout.namespace, rollout.name)
}

fn edition_of(name: &str) -> u32 {
    let end = name.rsplit('-').next().and_then(|it| it.split_once('x'));
    end.and_then(|(edition, _)| edition.parse().ok()).unwrap_or(0)
}

/// Returns the Secrets of a new revision.
pub fn secrets(rollout: &ObjectKey, number: u32, revision: &Revision) -> Vec<Value> {
    parts(rollout, &format!("{number}-"), revision)
}

/// Returns the Secrets that replace those of a stored revision. They count once all of them are stored.
pub fn next_edition(
    cache: &Cache,
    rollout: &ObjectKey,
    number: u32,
    revision: &Revision,
) -> Vec<Value> {
    let last = editions(cache, rollout, number).into_keys().next_back().unwrap_or(0);
    let mut all = parts(rollout, &format!("{number}-{}x", last + 1), revision);
    if let Some(time) = created_at(cache, rollout, number) {
        all[0]["data"][BEGAN] = STANDARD.encode(time.to_string()).into();
    }
    all
}

fn parts(rollout: &ObjectKey, start: &str, revision: &Revision) -> Vec<Value> {
    // Earlier releases read exactly two lists.
    let checks = Some(&revision.checks).filter(|it| !it.is_empty());
    let lists = [&revision.objects, &revision.policies].into_iter().chain(checks);
    let lists: Vec<_> = lists.map(Vec::from_iter).collect();
    let secret = |(part, bytes): (usize, &[u8])| {
        let name = format!("{}{start}{part:04}", prefix(rollout).name);
        json!({"apiVersion": "v1", "kind": "Secret", "type": kogge_model::well_known::ROLLOUT_REVISION_TYPE,
            "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE,
                "annotations": {ROLLOUT: owner(rollout)}},
            "data": {"part": STANDARD.encode(bytes)}})
    };
    json!(lists).to_string().as_bytes().chunks(PART_BYTES).enumerate().map(secret).collect()
}

fn number_of(name: &str) -> Option<u32> {
    name.rsplit('-').nth(1)?.parse().ok()
}

fn find(cache: &Cache, rollout: &ObjectKey, wanted: impl Fn(&str) -> bool) -> Vec<Value> {
    cache.with_prefix(&prefix(rollout), wanted).into_iter().map(|it| it.value()).collect()
}

/// The Secrets of a revision by edition, in the order of their parts.
fn editions(cache: &Cache, rollout: &ObjectKey, number: u32) -> BTreeMap<u32, Vec<Value>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for secret in find(cache, rollout, |name| number_of(name) == Some(number)) {
        all.entry(edition_of(object::name(&secret))).or_default().push(secret);
    }
    all
}

fn decode(secrets: &[Value]) -> Option<Revision> {
    let bytes: Vec<u8> =
        secrets.iter().filter_map(|it| secret_data(it, "part")).flatten().collect();
    let lists: Vec<Versions> = serde_json::from_slice(&bytes).ok()?;
    let mut lists = lists.into_iter().map(BTreeMap::from_iter);
    let revision = Revision::new(lists.next()?, lists.next()?);
    Some(revision.with_checks(lists.next().unwrap_or_default()))
}

pub(super) fn read(cache: &Cache, rollout: &ObjectKey, number: u32) -> Option<Revision> {
    editions(cache, rollout, number).values().rev().find_map(|it| decode(it))
}

/// The names of the Secrets that no revision `in_use` needs, also those of an interrupted write.
pub fn unused(cache: &Cache, rollout: &ObjectKey, in_use: &BTreeSet<u32>) -> Vec<String> {
    let stored = RefCell::new(BTreeSet::new());
    let mut unused = find(cache, rollout, |name| {
        let number = number_of(name);
        stored.borrow_mut().extend(number.map(|it| (it, edition_of(name))));
        number.is_some_and(|it| !in_use.contains(&it))
    });
    let stored = stored.into_inner();
    for &number in in_use {
        if stored.iter().filter(|(own, _)| *own == number).count() > 1 {
            let mut all = editions(cache, rollout, number);
            let whole = all.iter().rev().find(|(_, secrets)| decode(secrets).is_some());
            if let Some(edition) = whole.map(|(edition, _)| *edition) {
                all.remove(&edition);
                unused.extend(all.into_values().flatten());
            }
        }
    }
    unused.iter().map(|it| object::name(it).to_owned()).collect()
}

pub fn created_at(cache: &Cache, rollout: &ObjectKey, number: u32) -> Option<Timestamp> {
    let is_first = |name: &str| number_of(name) == Some(number) && name.ends_with("0000");
    let first = cache.with_prefix(&prefix(rollout), is_first).into_iter().next()?;
    let read = first.derive(|stored| {
        let secret = stored.value();
        let began = secret_data(&secret, BEGAN).and_then(|it| String::from_utf8(it).ok());
        let created = || object::text(&secret, "/metadata/creationTimestamp").to_owned();
        began.unwrap_or_else(created).parse::<Timestamp>().ok()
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

    #[test]
    fn next_edition_counts_only_when_it_is_whole() {
        let cache = Cache::default();
        let rollout = ObjectKey::new(GROUP, KIND, "shop", "web");
        let key = ObjectKey::new("", "ConfigMap", "shop", "a");
        let revision = |letter: &str| {
            let version = Version::of(json!({"data": {"text": letter.repeat(PART_BYTES)}}));
            Revision::new([(key.clone(), version)].into(), [].into())
        };
        let store = |secret: &Value| {
            cache.update(&ObjectKey::of(secret), Some(Object::new(secret.to_string().into(), 1)));
        };
        let letter = || {
            let stored = read(&cache, &rollout, 2).unwrap().objects[&key].object();
            object::text(&stored, "/data/text")[..1].to_owned()
        };
        let names =
            |all: &[Value]| all.iter().map(|it| object::name(it).to_owned()).collect::<Vec<_>>();
        let first = secrets(&rollout, 2, &revision("a"));
        first.iter().for_each(store);
        let second = next_edition(&cache, &rollout, 2, &revision("b"));
        store(&second[0]);
        assert_eq!(letter(), "a");
        assert_eq!(unused(&cache, &rollout, &[2].into()), names(&second[..1]));
        store(&second[1]);
        assert_eq!(letter(), "b");
        assert_eq!(unused(&cache, &rollout, &[2].into()), names(&first));
    }
}
