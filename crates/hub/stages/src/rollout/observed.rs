//! The input of a rollout's decision. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::rollout::{CheckStatus, Phase};
use kogge_model::{ObjectKey, text::first_lines};
use kogge_placement::stages::OnFailure;
use kogge_state::{
    overrides, policies,
    rollouts::{Rollout, revision::Revision},
};

use crate::rating::Gate;

pub(super) const MAX_LISTED_CHANGES: usize = 20;

pub(super) struct Observed<'a> {
    pub rollout: &'a Rollout,
    /// `None` if the hub's objects equal the newest revision.
    pub change: Option<Change>,
    /// The names of each stage's clusters, sorted.
    pub clusters: Vec<Vec<String>>,
    /// One for each of the first stages, as far as they have the newest revision.
    pub gates: Vec<Gate>,
    /// The clusters that take no changes now, each with the reason.
    pub closed: BTreeMap<String, String>,
    /// The clusters that are ahead of a restored hub and wait for this rollout, each with the message.
    pub ahead: BTreeMap<String, String>,
    /// The hub still has the templates of the stable revision.
    pub can_restore_stable: bool,
    /// The checks that the current stage asks for, on its clusters that have the newest revision.
    pub checks: Vec<ObservedCheck>,
    /// The lines of `status.unstaged`.
    pub unstaged: Vec<String>,
    /// The clusters that an undo has not reached.
    pub unreached: BTreeMap<String, Gate>,
    /// The time since which this hub runs rollouts.
    pub watched_since: Timestamp,
    pub now: Timestamp,
}

pub(super) struct ObservedCheck {
    /// By the cluster's newest report.
    pub status: CheckStatus,
    /// The revision is healthy on the cluster.
    pub may_start: bool,
}

impl Observed<'_> {
    pub fn age(&self, since: Timestamp) -> Duration {
        self.now.duration_since(since).try_into().unwrap_or_default()
    }

    /// Like [`Self::age`], but counts only from the hub's start, so that its downtime decides nothing.
    pub fn watched_age(&self, since: Timestamp) -> Duration {
        self.age(since.max(self.watched_since))
    }

    pub fn undoes_failures(&self) -> bool {
        self.rollout.spec.on_failure == OnFailure::Undo
    }

    /// The step after a failure of the revision itself.
    pub fn failure(&self, why: String) -> Step {
        (if self.undoes_failures() { Phase::Undone } else { Phase::Stopped }, why)
    }
}

#[derive(Clone, Debug)]
pub(super) enum Change {
    /// Clusters have already run these objects, so they need no test.
    Proven,
    /// The newest revision has made instances read further sources. It goes on with their artifacts.
    MoreSources,
    /// The differences from the stable revision.
    Untested(Vec<String>),
    /// A person's delete has already made all these differences on all clusters.
    Done(Vec<String>),
}

/// The state on the hub of an object that a revision has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Presence {
    Exists,
    /// The stages carry its removal out.
    Removed,
    /// A person has deleted the parent or the namespace, which acts on all clusters at once.
    Gone,
}

impl Change {
    pub fn of(
        rollout: &Rollout,
        present: &Revision,
        presence: impl Fn(&ObjectKey) -> Presence,
    ) -> Option<Self> {
        let status = &rollout.status;
        let exists = |key: &ObjectKey| presence(key) == Presence::Exists;
        let since = |number| rollout.revision(number).map(|it| present.changes_since(it));
        let changes = since(status.stable_revision);
        let line = |(key, how): &(&ObjectKey, &str)| match presence(key) {
            Presence::Gone => {
                format!("{key} was deleted on the hub, and so on all clusters at once")
            }
            _ => format!("{key} {how}"),
        };
        let lines = || first_lines(changes.iter().flatten().map(line), MAX_LISTED_CHANGES);
        let is_gone = |(key, _): &(&ObjectKey, &str)| presence(key) == Presence::Gone;
        // An override policy leaves the revision together with its object.
        let stable = rollout.revision(status.stable_revision);
        let may_change_others = |policy: &ObjectKey| {
            let all = stable
                .into_iter()
                .flat_map(|it| present.objects.keys().flat_map(|key| it.overrides.candidates(key)));
            all.map(|it| overrides::key(it.namespace.as_deref(), &it.name)).any(|it| it == *policy)
        };
        let mut objects = changes.iter().flatten().filter(|(key, how)| {
            *how != "removed" || key.group != policies::GROUP || may_change_others(key)
        });
        if changes.iter().flatten().any(is_gone) && objects.all(is_gone) {
            return Some(Self::Done(lines()));
        }
        let complete =
            rollout.revision(status.revision).filter(|_| status.phase == Phase::Complete);
        if since(status.revision).is_some_and(|it| it.is_empty()) {
            // A mark may have taken the only changes out of a revision that waits.
            let is_marked = |line: &String| {
                let mut unstaged = present.objects.iter().filter(|(_, it)| it.is_unstaged);
                unstaged.any(|(key, _)| *line == format!("{key} changed"))
            };
            let is_emptied = status.phase != Phase::Complete
                && changes.as_ref().is_some_and(Vec::is_empty)
                && status.changes.iter().any(is_marked);
            if is_emptied || complete.is_some_and(|it| present.adds_running_job(it)) {
                return Some(Self::Proven);
            }
            rollout.revision(status.revision).filter(|it| present.adds_sources(it))?;
            return match status.phase {
                Phase::Complete => Some(Self::Proven),
                Phase::Stopped | Phase::Undone => None,
                _ => Some(Self::MoreSources),
            };
        }
        if status.revision == 0
            || complete.is_some_and(|it| present.only_reselects(it, exists))
            || changes.as_ref().is_some_and(Vec::is_empty)
        {
            return Some(Self::Proven);
        }
        Some(Self::Untested(lines()))
    }
}

/// The next phase, and its explanation.
pub(super) type Step = (Phase, String);
