//! Makes one revision of one commit, and names a new revision by its commits.

use std::{collections::BTreeSet, time::Duration};

use kogge_api::rollout::{RevisionCommit, RolloutStatus};
use kogge_flux::stages::commits::{SourceRevision, is_applying};
use kogge_model::{ObjectKey, locks, text::cut};
use kogge_owners::{lineage::MAX_DEPTH, owner::Owner, switch};
use kogge_state::rollouts::{
    Rollout, numbers,
    revision::{Revision, Version, owner_of},
};
use tokio::time::Instant;

use super::RolloutController;

/// The longest wait for a Kustomization to apply the rest of its commit.
const APPLY_TIME: Duration = Duration::from_secs(5);
/// The commits that the status keeps of each revision.
const MOST_COMMITS: usize = 5;
const TITLE_CHARS: usize = 100;

impl RolloutController {
    /// Whether the next revision should wait, since an owner has written only a part of its commit.
    pub(super) fn awaits_owner(&self, rollout: &Rollout, present: &Revision) -> bool {
        let owners = self.changed_owners(rollout, present);
        let is_busy = owners.iter().any(|it| is_applying(&self.hub.cache, it));
        let mut waiting = locks::lock(&self.waiting_since);
        let since = *waiting.entry(rollout.key.clone()).or_insert_with(Instant::now);
        let waits = is_busy && since.elapsed() < APPLY_TIME;
        if !waits {
            waiting.remove(&rollout.key);
        }
        waits
    }

    /// The owners of the objects that differ from the newest revision, and the writers of these owners.
    fn changed_owners(&self, rollout: &Rollout, present: &Revision) -> Vec<Owner> {
        let cache = &self.hub.cache;
        let nothing = Revision::default();
        let newest = rollout.revision(rollout.status.revision).unwrap_or(&nothing);
        let mut keys = BTreeSet::new();
        for (key, _) in present.changes_since(newest) {
            let versions = [present, newest].map(|it| it.objects.get(key));
            if let [Some(now), Some(before)] = versions
                && !now.sources.is_empty()
                && now.has_content_of(before)
            {
                continue;
            }
            let last = || versions.into_iter().flatten().next().map(Version::object);
            let owner = cache.unmanaged(key).or_else(last).as_ref().and_then(owner_of);
            // A switch brings no commit to the clusters, although its owner may have tried one.
            if !owner.iter().chain([key]).any(|it| switch::running(cache, it).is_some()) {
                keys.extend(owner);
            }
        }
        let with_writers = |key: &ObjectKey| {
            let writer = |below: &Owner| Owner::find(cache, &owner_of(&below.stored)?);
            std::iter::successors(Owner::find(cache, key), writer).take(MAX_DEPTH)
        };
        keys.iter().flat_map(with_writers).collect()
    }

    /// Adds the commits of a new revision, and drops those of the revisions that are no longer stored.
    pub(super) async fn name_revision(
        &self,
        rollout: &Rollout,
        present: Option<&Revision>,
        status: &mut RolloutStatus,
    ) {
        let before = &rollout.status;
        if status.revision != before.revision {
            let changed = present.map(|it| self.changed_commits(rollout, it)).unwrap_or_default();
            let mut commits = self.with_titles(changed).await;
            commits
                .extend(before.commits.iter().filter(|it| it.revision == before.revision).cloned());
            let mut sources = BTreeSet::new();
            commits.retain(|it| sources.insert(it.source.clone()));
            let numbered = |commit| RevisionCommit { revision: status.revision, ..commit };
            status.commits.extend(commits.into_iter().take(MOST_COMMITS).map(numbered));
        }
        let stored = numbers(status);
        status.commits.retain(|it| stored.contains(&it.revision));
    }

    fn changed_commits(&self, rollout: &Rollout, present: &Revision) -> Vec<SourceRevision> {
        let newest = rollout.revision(rollout.status.revision);
        let may_read = |reader: &ObjectKey, commit: &SourceRevision| {
            self.hub.tenants.allows_reference(&reader.namespace, &commit.source.namespace)
        };
        let mut found = Vec::new();
        for (key, version) in &present.objects {
            let before = newest.and_then(|it| it.objects.get(key));
            for (id, artifact) in &version.sources {
                if before
                    .and_then(|it| it.sources.get(id))
                    .is_none_or(|it| it.digest != artifact.digest)
                {
                    let commit = SourceRevision::of_artifact(id, artifact);
                    found.extend(commit.filter(|it| may_read(key, it)));
                }
            }
        }
        let owners = self.changed_owners(rollout, present);
        // A tenant can name any owner in a label, and must not learn the commits of another one.
        let revisions = [present].into_iter().chain(newest);
        let mut delivered: BTreeSet<ObjectKey> =
            revisions.flat_map(|it| it.objects.keys().cloned()).collect();
        let mut written = Vec::new();
        for owner in &owners {
            let is_writer = owner.objects().any(|it| delivered.contains(&it));
            delivered.extend(is_writer.then(|| owner.key.clone()));
            let Some(commit) = SourceRevision::of_owner(&self.hub.cache, owner) else { continue };
            let is_known = rollout.status.commits.iter().any(|it| it.source == path(&commit));
            if is_known
                || rollout.key.namespace.is_empty()
                || is_writer && may_read(&owner.key, &commit)
            {
                written.push((owner.is_release(), commit));
            }
        }
        // A commit to the values of a release is later than the one that has made its chart.
        written.sort_by_key(|(is_release, _)| *is_release);
        let written = written.into_iter().map(|(_, commit)| commit);
        let mut sources = BTreeSet::new();
        written
            .chain(found)
            .filter(|it| sources.insert(it.source.clone()))
            .take(MOST_COMMITS)
            .collect()
    }

    async fn with_titles(&self, revisions: Vec<SourceRevision>) -> Vec<RevisionCommit> {
        let Some(sources) = self.sources.as_ref().filter(|_| !revisions.is_empty()) else {
            return Vec::new();
        };
        let cache = self.hub.cache.clone();
        let git = sources.git.clone();
        let describe = move |commit: &SourceRevision| {
            let title =
                commit.title(&cache, &git).unwrap_or_default().replace(char::is_control, " ");
            Some(RevisionCommit {
                revision: 0,
                source: path(commit),
                id: commit.commit_id()?.to_owned(),
                title: cut(&title, TITLE_CHARS, "..."),
            })
        };
        let read = move || revisions.iter().filter_map(describe).collect();
        tokio::task::spawn_blocking(read).await.unwrap_or_default()
    }
}

fn path(commit: &SourceRevision) -> String {
    format!("{}/{}", commit.source.namespace, commit.source.name)
}
