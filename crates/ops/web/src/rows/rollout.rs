//! A staged rollout, with the words and the colour of each of its states.

use std::{cmp::Ordering, collections::BTreeMap};

use kogge_api::{
    condition, find_condition,
    kind::{CLUSTER_ROLLOUT, ROLLOUT},
    rollout::{FOR_WINDOWS, Phase, RevisionCommit, RolloutStatus, StagedRollout},
};
use kogge_model::{ObjectKey, labels_of, object};
use kogge_placement::{Cluster, Template, stages::RolloutSpec};
use serde::Deserialize as _;
use serde_json::Value;

use super::{Hold, Status, Tone, status::read_or_default};
use crate::{
    data::{Query, Row, Rows, Visit},
    problem::Result,
};

/// A chart's version has this many characters of its commit.
const HASH_IN_VERSION: usize = 12;

#[derive(Debug, PartialEq)]
pub struct Rollout {
    pub key: ObjectKey,
    pub status: RolloutStatus,
    pub holds: Vec<Hold>,
    /// With the stage for the other clusters.
    spec: RolloutSpec,
    /// The index of the last stage that its author has written.
    last_stage: usize,
    unreadable: Option<Status>,
}

/// The fields besides its key by which a rollout selects an object.
#[derive(Debug, Default, PartialEq)]
pub struct Selectable {
    api_version: String,
    labels: BTreeMap<String, String>,
}

impl Selectable {
    pub fn of(object: &Value) -> Self {
        let api_version = object::text(object, "/apiVersion").to_owned();
        Self { api_version, labels: labels_of(&object["metadata"]["labels"]) }
    }
}

impl Rollout {
    /// The rollouts that the user may list. As on the hub, cluster-wide ones come first.
    pub async fn all(visit: &Visit) -> Result<Rows<Self>> {
        let (cluster_wide, namespaced) = tokio::try_join!(
            visit.visible::<Self>(Query::all(CLUSTER_ROLLOUT.resource())),
            visit.visible::<Self>(Query::all(ROLLOUT.resource())),
        )?;
        Ok([cluster_wide, namespaced].concat())
    }

    pub fn selects(&self, key: &ObjectKey, object: &Selectable) -> bool {
        let template = Template {
            api_version: &object.api_version,
            kind: &key.kind,
            namespace: &key.namespace,
            name: &key.name,
            labels: &object.labels,
            ..Template::default()
        };
        ["", &key.namespace].contains(&self.key.namespace.as_str())
            && self.key.name != FOR_WINDOWS
            && self.spec.selects(&template)
    }

    /// `cluster` is `None` for a user who may not list clusters.
    pub fn stage_of(&self, name: &str, cluster: Option<&Cluster>) -> Option<&str> {
        Some(&self.spec.stages[self.index_of(name, cluster)?].name)
    }

    fn index_of(&self, name: &str, cluster: Option<&Cluster>) -> Option<usize> {
        if let Some(cluster) = cluster {
            return self.spec.stage_of(cluster);
        }
        let (last, earlier) = self.status.stages.split_last()?;
        let named = earlier.iter().find(|it| it.names.iter().any(|own| own == name));
        // An older hub names no clusters.
        let are_named = earlier.iter().all(|it| it.names.len() == it.clusters);
        let stage = named.or(are_named.then_some(last))?;
        self.spec.stages.iter().position(|it| it.name == stage.name)
    }

    /// Whether a cluster is in the last stage, and so is production. `None` if there is only one stage.
    pub fn is_last(&self, name: &str, cluster: Option<&Cluster>) -> Option<bool> {
        let stage = self.index_of(name, cluster).filter(|_| self.spec.stages.len() > 1)?;
        Some(stage >= self.last_stage.max(1))
    }

    pub fn is_complete(&self) -> bool {
        self.status.phase == Phase::Complete
    }

    /// The message of the rollout, without its advice.
    pub fn message(&self) -> &str {
        find_condition(&self.status.conditions, condition::READY).map_or("", |it| it.cause())
    }

    pub fn state(&self) -> Status {
        let (tone, text) = match self.status.phase {
            _ if let Some(unreadable) = &self.unreadable => return unreadable.clone(),
            Phase::Progressing => (Tone::Busy, "in progress"),
            Phase::Soaking => (Tone::Busy, "soaking"),
            Phase::WaitingForApproval => (Tone::Warn, "waits for an approval"),
            Phase::WaitingForWindow => (Tone::Idle, "waits for a window"),
            Phase::Stopped => (Tone::Bad, "stopped"),
            Phase::Undone if self.status.keeps_objects => (Tone::Bad, "failed, and was undone"),
            Phase::Undone => (Tone::Warn, "undone"),
            Phase::Complete => (Tone::Good, "complete"),
        };
        Status::new(tone, text)
    }

    /// Like [`Self::state`], but a rollout that waits for failing objects is a failure too.
    pub fn state_with(&self, has_failure: bool) -> Status {
        match self.state() {
            Status { tone: Tone::Busy, .. } if has_failure => Status::new(Tone::Bad, "failing"),
            state => state,
        }
    }

    /// The state of the newest revision on a stage.
    pub fn state_of_stage(&self, index: usize) -> Status {
        let status = &self.status;
        match index.cmp(&status.current_stage().unwrap_or(index)) {
            _ if status.phase == Phase::Undone => self.state_after_undo(index),
            Ordering::Equal if !self.is_complete() => self.state(),
            Ordering::Less | Ordering::Equal => Status::new(Tone::Good, "passed"),
            Ordering::Greater => Status::new(Tone::Idle, "not yet reached"),
        }
    }

    /// After an automatic undo, only the last stage that had the revision has failed.
    fn state_after_undo(&self, index: usize) -> Status {
        let RolloutStatus { stages, undone_stages, .. } = &self.status;
        let name = stages.get(index).map_or("", |it| &it.name);
        if self.status.has_spared(name) {
            Status::new(Tone::Idle, "never got it")
        } else if undone_stages.last().is_some_and(|last| last == name) {
            self.state()
        } else {
            Status::new(Tone::Warn, "undone")
        }
    }

    /// The commit of a source in a revision.
    pub fn commit(&self, revision: u32, source: Option<&ObjectKey>) -> Option<&RevisionCommit> {
        let source = source.map(|it| format!("{}/{}", it.namespace, it.name))?;
        self.status.commits.iter().find(|it| it.revision == revision && it.source == source)
    }

    /// The commit by which a page names a revision. All come from the source that has started the
    /// newest revision, so that they can be compared. No source has started the first one.
    pub fn named_commit(&self, revision: u32, own: Option<&ObjectKey>) -> Option<&RevisionCommit> {
        let status = &self.status;
        let newest = status.commit_of(status.revision).filter(|_| status.revision > 1);
        let is_alike = |it: &&RevisionCommit| {
            it.revision == revision && newest.is_some_and(|newest| newest.source == it.source)
        };
        let alike = status.commits.iter().find(is_alike);
        alike.or_else(|| self.commit(revision, own)).or_else(|| status.commit_of(revision))
    }

    /// The stored commits that a source's revision or a chart's version names.
    pub fn commits_in(&self, version: &str) -> impl Iterator<Item = &RevisionCommit> {
        let is_named = move |it: &&RevisionCommit| {
            it.id.get(..HASH_IN_VERSION).is_some_and(|id| version.contains(id))
        };
        self.status.commits.iter().filter(is_named)
    }

    /// Whether only the newest revision has this commit, and has not passed all stages.
    pub fn is_trying(&self, version: &str) -> bool {
        let oldest = self.commits_in(version).map(|it| it.revision).min();
        !self.is_complete() && oldest.is_some_and(|it| it > self.status.stable_revision)
    }
}

impl Row for Rollout {
    fn of(object: &Value) -> Self {
        let (StagedRollout { status, .. }, unreadable) = read_or_default(object);
        let spec = RolloutSpec::deserialize(&object["spec"]).unwrap_or_default();
        Self {
            key: ObjectKey::of(object),
            status,
            holds: Hold::all_of(object),
            last_stage: spec.stages.len().saturating_sub(1),
            spec: spec.with_others(),
            unreadable,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(mut status: Value, want: [&str; 2]) {
        status["phase"] = "Undone".into();
        status["stages"] =
            json!([{"name": "staging", "clusters": 1}, {"name": "live", "clusters": 2}]);
        let rollout = Rollout::of(&json!({"metadata": {}, "spec": {}, "status": status}));
        assert_eq!([0, 1].map(|it| rollout.state_of_stage(it).text), want);
    }

    #[test]
    fn status_has_the_stage_of_a_cluster_that_the_user_cannot_read() {
        let stages_with = |names: &[&str]| {
            let staging = json!({"name": "staging", "targetCluster": {"clusterNames": ["a"]}});
            let stages = json!([{"name": "staging", "clusters": 1, "names": names},
                {"name": "live", "clusters": 2}]);
            let rollout = Rollout::of(&json!({"metadata": {}, "status": {"stages": stages},
                "spec": {"stages": [staging, {"name": "live"}]}}));
            ["a", "b"].map(|it| rollout.is_last(it, None))
        };
        assert_eq!(stages_with(&["a"]), [Some(false), Some(true)]);
        assert_eq!(stages_with(&[]), [None, None]);
    }

    #[test]
    fn only_stages_that_had_the_revision_are_undone() {
        check(json!({"undoneStages": ["staging"]}), ["undone", "never got it"]);
        let failed = |stages| json!({"keepsObjects": true, "undoneStages": stages});
        check(failed(vec!["staging"]), ["failed, and was undone", "never got it"]);
        check(failed(vec!["staging", "live"]), ["undone", "failed, and was undone"]);
    }
}
