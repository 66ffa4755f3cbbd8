//! Deletions by users that clusters have not carried out yet.
//!
//! A set of works cannot show why it lacks an object, nor that an object was deleted and created
//! again. So each cluster keeps a deletion until its agent reports the end. Meanwhile every stream
//! repeats it, and a new object of that name waits. `controllers/deletions` stores them.

use std::collections::{BTreeMap, BTreeSet};

use kogge_agent::link::{Propagation, Work};
use kogge_model::{ObjectKey, object};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ClusterWorks, Inner, Works, desired::propagation};

/// The deletion of one object on one cluster. Later releases must be able to read this form.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Deletion {
    /// The uid on the hub of the object that the cluster has.
    runs: String,
    /// The uids of all deleted objects of this name. A later stage may still get one of them.
    deleted: BTreeSet<String>,
    pub propagation: Propagation,
    /// The object has left Git or a chart. Its return there cancels the deletion.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_from_git: bool,
    /// The hub may not have rendered the object yet, so a missing work proves nothing.
    #[serde(skip)]
    pub is_early: bool,
    #[serde(skip)]
    record: Record,
}

/// The state of a deletion in the store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Record {
    #[default]
    None,
    Written,
    /// The cluster has carried the deletion out, and the store still has it. A new object must wait,
    /// since a restarted hub would delete it.
    Outdated,
}

/// By cluster.
pub type Deletions = BTreeMap<String, Deletion>;

impl Deletion {
    /// Whether the agent gets neither the deletion nor a work for now.
    pub(super) fn is_paused(&self) -> bool {
        self.is_early || self.record == Record::Outdated
    }

    /// Whether a work keeps the deleted object on the cluster: by a suspension, or in a stage.
    pub(super) fn is_held_by(&self, work: &Work) -> bool {
        let uid = &work.handling.uid;
        work.handling.suspended || uid.is_empty() || *uid == self.runs
    }
}

/// Returns the unfinished deletions of an object, in their stored form.
fn pending(inner: &Inner, key: &ObjectKey) -> Deletions {
    let of = |(name, works): (&String, &ClusterWorks)| {
        let deletion = works.deletions.get(key).filter(|it| it.record != Record::Outdated)?.clone();
        Some((name.clone(), Deletion { is_early: false, record: Record::None, ..deletion }))
    };
    inner.clusters.iter().filter_map(of).collect()
}

/// Sends the next object of this name. If a user has deleted that one too, a new deletion begins.
fn end(works: &mut ClusterWorks, key: &ObjectKey) {
    works.change(key, |works| {
        let Some(deletion) = works.deletions.remove(key) else { return };
        let next = works.winner(key).map(|it| it.handling.uid.clone());
        if let Some(runs) = next.filter(|it| deletion.deleted.contains(it)) {
            works
                .deletions
                .insert(key.clone(), Deletion { runs, record: Record::None, ..deletion });
        }
    });
}

impl Works {
    /// Records that a user deletes an object. Call it before the cache changes, since controllers
    /// read that. `placed` returns the clusters of its binding.
    pub fn record_deletion(&self, key: &ObjectKey, last: &Value, placed: impl Fn() -> Vec<String>) {
        let mut inner = self.lock();
        let uid = object::uid(last);
        let is_from_git = inner.announced.remove(key).is_some_and(|it| it == uid);
        inner.returned.remove(key);
        let propagation = propagation(last);
        if propagation == Propagation::Orphan {
            inner.orphaning.insert(key.clone(), uid.to_owned());
        }
        // A cluster may refuse to delete these kinds for good, so a new object does not wait for that.
        if key.is_namespace() || key.is_definition() || inner.preserved.contains(key) {
            return;
        }
        let is_early = !self.is_all_rendered();
        let placed = if is_early { placed() } else { Vec::new() };
        for name in &placed {
            inner.clusters.entry(name.clone()).or_default();
        }
        for (name, works) in &mut inner.clusters {
            let runs = match works.winner(key) {
                Some(work) if work.handling.is_preserved() => continue,
                Some(work) if !work.handling.uid.is_empty() => work.handling.uid.clone(),
                None if !placed.contains(name) => continue,
                _ => uid.to_owned(),
            };
            let new = || Deletion { runs, is_from_git, is_early, ..Deletion::default() };
            let deletion = works.deletions.entry(key.clone()).or_insert_with(new);
            if deletion.deleted.insert(uid.to_owned()) {
                deletion.is_from_git &= is_from_git;
            }
            // The finalizer that shows the propagation may go before the object does.
            if deletion.propagation.is_default() {
                deletion.propagation = propagation;
            }
        }
    }

    /// Call it before a Kustomization or a HelmRelease deletes a template that it no longer renders.
    pub fn announce_removal(&self, key: &ObjectKey, uid: &str) {
        self.lock().announced.insert(key.clone(), uid.to_owned());
    }

    /// Cancels such a deletion on the clusters that it has not reached. `returned_uid` is that of the
    /// template with this key, if Git or a chart has created it.
    pub fn record_return(&self, key: &ObjectKey, returned_uid: impl FnOnce() -> Option<String>) {
        let mut inner = self.lock();
        let is_open = |works: &ClusterWorks| {
            let has_begun = || works.is_deleting(key) && works.listeners.is_open();
            let deletion = works.deletions.get(key);
            deletion.is_some_and(|it| it.is_from_git && it.record != Record::Outdated)
                && !has_begun()
        };
        if !inner.clusters.values().any(is_open) {
            return;
        }
        let Some(uid) = returned_uid() else { return };
        for works in inner.clusters.values_mut().filter(|it| is_open(it)) {
            if !works.deletions[key].deleted.contains(&uid) {
                works.change(key, |works| drop(works.deletions.remove(key)));
            }
        }
        inner.returned.insert(key.clone(), uid);
    }

    /// Whether clusters keep the former object of this key in place of the one with this uid.
    pub fn has_returned(&self, key: &ObjectKey, uid: &str) -> bool {
        self.lock().returned.get(key).is_some_and(|it| it == uid)
    }

    /// Whether a deleted template has left its pods running. That lasts until it exists again.
    pub fn leaves_pods(&self, key: &ObjectKey, template: Option<&Value>) -> bool {
        let orphaning = &mut self.lock().orphaning;
        let Some(template) = template else { return orphaning.contains_key(key) };
        // The caller may have read the template just before its deletion began.
        if orphaning.get(key).is_some_and(|it| it != object::uid(template)) {
            orphaning.remove(key);
        }
        false
    }

    /// Records that a cluster no longer has an object. Returns whether that ends a deletion.
    pub fn confirm_deletion(&self, cluster: &str, key: &ObjectKey) -> bool {
        let mut inner = self.lock();
        let Some(works) = inner.clusters.get_mut(cluster).filter(|it| it.is_deleting(key)) else {
            return false;
        };
        match works.deletions.get_mut(key) {
            Some(it) if it.record == Record::Written => it.record = Record::Outdated,
            _ => end(works, key),
        }
        true
    }

    /// The deletions of an object that clusters still have to carry out.
    pub fn deletions(&self, key: &ObjectKey) -> Deletions {
        pending(&self.lock(), key)
    }

    /// Announces a write of the deletions of an object, and returns them. The first result has the
    /// clusters whose finished deletion the write removes, for [`Works::end_deletions`].
    pub fn begin_record(&self, key: &ObjectKey) -> (Vec<String>, Deletions) {
        let mut inner = self.lock();
        let mut finished = Vec::new();
        for (name, works) in &mut inner.clusters {
            match works.deletions.get_mut(key) {
                Some(it) if it.record == Record::Outdated => finished.push(name.clone()),
                Some(it) => it.record = Record::Written,
                None => {}
            }
        }
        (finished, pending(&inner, key))
    }

    /// Lets a new object follow, since the store no longer has the deletion for these clusters.
    pub fn end_deletions(&self, key: &ObjectKey, clusters: &[String]) {
        let mut inner = self.lock();
        for name in clusters {
            if let Some(works) = inner.clusters.get_mut(name) {
                end(works, key);
            }
        }
    }

    /// Continues the deletions that an earlier process of the hub has stored.
    pub fn restore_deletions(&self, key: &ObjectKey, stored: Deletions) {
        let mut inner = self.lock();
        for (cluster, deletion) in stored {
            let works = inner.clusters.entry(cluster).or_default();
            works.deletions.insert(
                key.clone(),
                Deletion { is_early: true, record: Record::Written, ..deletion },
            );
        }
    }

    /// Drops the deletions of all clusters. In an older store they may name objects that were
    /// created again since.
    pub fn forget_deletions(&self) {
        self.lock().clusters.values_mut().for_each(|it| it.deletions.clear());
    }

    /// Whether an agent receives the changes of each of these clusters.
    pub fn are_listening<'a>(&self, mut clusters: impl Iterator<Item = &'a String>) -> bool {
        let inner = self.lock();
        clusters.all(|name| inner.clusters.get(name).is_some_and(|it| it.listeners.is_open()))
    }
}
