//! Records which clusters left the fleet. The hub dismisses an agent only if its cluster has left.
//!
//! A missing Cluster proves nothing, since the hub may have lost its state or have an older one.
//! There are two proofs: this hub has deleted the Cluster, or the members' gossip has a fence that
//! removes it, which only the hub can sign. A file has each deletion before the store has it, so
//! the first proof survives a restart.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use jiff::{SignedDuration, Timestamp};
use kogge_engine::{
    cache::{Cache, Object},
    recovery::read,
};
use kogge_model::{ObjectKey, locks};

use super::kinds::is_cluster;

const FILE: &str = "departures.json";

/// If no other member has contacted the hub by this time, the hub counts as the only member.
const ALONE_AFTER: SignedDuration = SignedDuration::from_secs(15);

/// The time after the first contact in which the hub receives the fences of the other members. They
/// exchange the differences of their tables once a second.
const SYNCED_AFTER: SignedDuration = SignedDuration::from_secs(5);

/// Whether a cluster without a Cluster object left the fleet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure {
    Left,
    /// Other members may have a fence that the hub has not received yet.
    Unknown,
    /// Nobody removed the cluster.
    NotLeft,
}

/// Cheap to clone. All clones share their state.
#[derive(Clone, Default)]
pub struct Departures(Arc<Mutex<Known>>);

#[derive(Default)]
struct Known {
    /// Clusters that this hub has deleted.
    deleted: BTreeSet<String>,
    /// The content of `file`: the deleted clusters, and those whose deletion was requested.
    stored: BTreeSet<String>,
    /// `None` in a copy of the hub.
    file: Option<PathBuf>,
    /// Clusters that a fence removes.
    removed: BTreeSet<String>,
    /// When the hub joined the gossip.
    joined: Option<Timestamp>,
    /// When the hub first received something from another member.
    first_contact: Option<Timestamp>,
}

impl Known {
    fn store(&mut self, cluster: &str, is_deleted: bool) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        if self.stored.contains(cluster) == is_deleted {
            return Ok(());
        }
        let mut stored = self.stored.clone();
        stored.retain(|it| it != cluster);
        stored.extend(is_deleted.then(|| cluster.to_owned()));
        kogge_files::replace(file, &serde_json::to_vec(&stored)?)?;
        self.stored = stored;
        Ok(())
    }
}

impl Departures {
    /// A stored cluster counts as deleted until the cache shows that its deletion had failed.
    pub fn open(data_dir: &Path) -> io::Result<Self> {
        let file = data_dir.join(FILE);
        let stored: BTreeSet<String> = read(&file)?.unwrap_or_default();
        let known = Known { deleted: stored.clone(), stored, file: Some(file), ..Known::default() };
        Ok(Self(Arc::new(Mutex::new(known))))
    }

    /// Stores the deletion of a Cluster, before the store commits it.
    pub fn announce(&self, cluster: &str) -> io::Result<()> {
        locks::lock(&self.0).store(cluster, true)
    }

    /// The deleted clusters that no fence removes yet.
    pub fn unfenced(&self) -> Vec<String> {
        let known = locks::lock(&self.0);
        known.deleted.difference(&known.removed).cloned().collect()
    }

    /// Updates the cache, and returns the previous object. A deleted Cluster is recorded here
    /// before it leaves the cache, and a new one is cached before its record is removed. In the
    /// opposite order, the hub could briefly take the agent for one that nobody removed.
    pub fn update_cache(
        &self,
        cache: &Cache,
        key: &ObjectKey,
        object: Option<Object>,
    ) -> Option<Object> {
        if !is_cluster(key) {
            return cache.update(key, object);
        }
        let exists = object.is_some();
        if !exists {
            self.record(&key.name, false);
        }
        let is_deleting = object.as_ref().is_some_and(Object::is_deleting);
        let previous = cache.update(key, object);
        if is_deleting {
            locks::lock(&self.0).deleted.remove(&key.name);
        } else if exists {
            self.record(&key.name, true);
        }
        previous
    }

    fn record(&self, cluster: &str, exists: bool) {
        let mut known = locks::lock(&self.0);
        let has_changed = if exists {
            known.deleted.remove(cluster)
        } else {
            known.deleted.insert(cluster.to_owned())
        };
        if has_changed && let Err(error) = known.store(cluster, !exists) {
            tracing::warn!(target: "kogge_hub::state::departures", cluster, %error, "could not write {FILE}");
        }
    }

    /// Replaces the clusters that fences remove, and returns the new ones. `has_contact` is set if
    /// the hub has received anything from another member.
    pub fn record_removed(
        &self,
        removed: BTreeSet<String>,
        has_contact: bool,
        now: Timestamp,
    ) -> Vec<String> {
        let mut known = locks::lock(&self.0);
        let new = removed.difference(&known.removed).cloned().collect();
        known.removed = removed;
        if has_contact {
            known.first_contact.get_or_insert(now);
        }
        known.joined.get_or_insert(now);
        new
    }

    pub fn of(&self, cluster: &str, now: Timestamp) -> Departure {
        let known = locks::lock(&self.0);
        if known.deleted.contains(cluster) || known.removed.contains(cluster) {
            return Departure::Left;
        }
        let is_past =
            |since: Option<Timestamp>, wait| since.is_some_and(|it| wait < now.duration_since(it));
        let is_synced =
            is_past(known.first_contact, SYNCED_AFTER) || is_past(known.joined, ALONE_AFTER);
        if is_synced { Departure::NotLeft } else { Departure::Unknown }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_removed_clusters_have_left() {
        let at = |it| Timestamp::from_second(it).unwrap();
        let departures = Departures::default();
        assert_eq!(departures.of("eu", at(100)), Departure::Unknown);
        departures.record_removed(BTreeSet::new(), false, at(0));
        assert_eq!(departures.of("eu", at(15)), Departure::Unknown);
        assert_eq!(departures.of("eu", at(16)), Departure::NotLeft);
        departures.record("eu", false);
        assert_eq!(departures.of("eu", at(16)), Departure::Left);
        departures.record("eu", true);
        assert_eq!(departures.of("eu", at(16)), Departure::NotLeft);
    }

    #[test]
    fn deleted_cluster_is_recorded_before_it_leaves_the_cache() {
        let departures = Departures::default();
        let cache = Cache::default();
        let later = Timestamp::from_second(100).unwrap();
        departures.record_removed(BTreeSet::new(), false, Timestamp::UNIX_EPOCH);
        let keys: Vec<ObjectKey> =
            (0..20_000).map(|it| super::super::kinds::cluster_key(&it.to_string())).collect();
        let object = Object::new("{}".into(), 1);
        for key in &keys {
            departures.update_cache(&cache, key, Some(object.clone()));
        }
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for key in &keys {
                    departures.update_cache(&cache, key, None);
                }
            });
            for key in &keys {
                while cache.get(key).is_some() {
                    std::hint::spin_loop();
                }
                assert_eq!(departures.of(&key.name, later), Departure::Left, "{key}");
            }
        });
    }

    #[test]
    fn announced_deletion_survives_a_restart_unless_it_failed() {
        let dir = tempfile::tempdir().unwrap();
        let now = Timestamp::UNIX_EPOCH;
        let open = || Departures::open(dir.path()).unwrap();
        let first = open();
        let object = Object::new("{}".into(), 1);
        for name in ["eu", "us"] {
            first.announce(name).unwrap();
            assert_eq!(first.of(name, now), Departure::Unknown);
        }
        let us = super::super::kinds::cluster_key("us");
        open().update_cache(&Cache::default(), &us, Some(object));
        assert_eq!(open().of("eu", now), Departure::Left);
        assert_eq!(open().unfenced(), ["eu"]);
    }

    #[test]
    fn hub_waits_for_the_fences_of_other_members() {
        let at = |it| Timestamp::from_second(it).unwrap();
        let departures = Departures::default();
        assert_eq!(departures.record_removed(["eu".to_owned()].into(), true, at(0)), ["eu"]);
        assert!(departures.record_removed(["eu".to_owned()].into(), true, at(0)).is_empty());
        assert_eq!(departures.of("eu", at(0)), Departure::Left);
        assert_eq!(departures.of("us", at(5)), Departure::Unknown);
        assert_eq!(departures.of("us", at(6)), Departure::NotLeft);
    }
}
