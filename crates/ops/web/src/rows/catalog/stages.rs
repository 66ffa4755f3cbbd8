//! The rollout of an application or a workload, and the state of its change. Templates and instances
//! report a wait in different fields, and get the same words here.

use std::{collections::BTreeSet, sync::Arc};

use kogge_model::ObjectKey;
use kogge_why::State;

use super::{Application, Catalog};
use crate::rows::{Owner, Rollout, Status, Tone, Workload, owner::Role, rollout::Selectable};

impl Catalog {
    pub fn stage_of<'a>(&self, rollout: &'a Rollout, cluster: &str) -> Option<&'a str> {
        rollout.stage_of(cluster, self.staged_clusters.get(cluster))
    }

    /// Whether a cluster is in the last of several stages.
    pub fn is_last(&self, rollout: &Rollout, cluster: &str) -> Option<bool> {
        rollout.is_last(cluster, self.staged_clusters.get(cluster))
    }

    pub fn rollout_of_workload(&self, workload: &Workload) -> Option<&Arc<Rollout>> {
        if workload.is_template() {
            return self.selecting(workload.key(), &workload.template.selectable);
        }
        self.rollout_of(self.owner_of(workload.key())?)
    }

    /// The rollout of an owner, or else the only rollout of the owners that it has written.
    pub fn rollout_around(&self, owner: &Owner) -> Option<&Arc<Rollout>> {
        self.rollout_of(owner).or_else(|| {
            let written = owner.results.iter().filter_map(|it| self.owners.get(it));
            let mut all = written.filter_map(|it| self.rollout_of(it));
            let first = all.next()?;
            all.all(|it| it.key == first.key).then_some(first)
        })
    }

    /// The rollouts with a failing instance or template.
    pub fn failing_rollouts(&self) -> BTreeSet<&ObjectKey> {
        let is_unhealthy =
            |owner: &&Arc<Owner>| owner.state().is_some_and(|it| it.state == State::Unhealthy);
        let instances = self.owners.values().filter(is_unhealthy);
        let templates = self.templates.values().filter(|it| it.status.tone == Tone::Bad);
        let of_templates = templates.filter_map(|it| self.rollout_of_workload(it));
        instances
            .filter_map(|it| self.rollout_of(it))
            .chain(of_templates)
            .map(|it| &it.key)
            .collect()
    }

    /// The state of a change that has not reached all clusters of a workload.
    pub fn change_of(&self, workload: &Workload) -> Option<Status> {
        let is_of_instances = !workload.is_template() && workload.foreign.is_none();
        let owner = self.owner_of(workload.key()).filter(|_| is_of_instances);
        let waits = workload.shares().iter().any(|it| it.is_behind)
            || owner.and_then(|it| self.parent_of(it)).is_some_and(|it| it.is_waiting);
        waits.then(|| change(self.rollout_of_workload(workload), &workload.status))
    }

    /// Adds the rollout and its change. `all` has the owners of the application with their results.
    pub(super) fn staged(&self, mut application: Application, all: &[Arc<Owner>]) -> Application {
        let owners = &application.owners;
        let own = owners.iter().find_map(|it| self.rollout_of(it));
        let rollout = own.or_else(|| self.rollout_around(application.on_hub()?));
        let is_waiting = |it: &Arc<Owner>| {
            it.is_waiting || self.parent_of(it).is_some_and(|parent| parent.is_waiting)
        };
        let waits = owners.iter().any(is_waiting) || !self.lagging_clusters(owners).is_empty();
        let has_new_commit = rollout.is_some_and(|rollout| {
            let newest = rollout.commit(rollout.status.revision, application.source());
            newest.is_some_and(|commit| rollout.is_trying(&commit.id))
        });
        application.change =
            (waits || has_new_commit && own.is_some()).then(|| change(own, &application.status));
        application.rollout = rollout.cloned();
        if let Some(rollout) = rollout.filter(|_| waits || has_new_commit) {
            self.set_commits(&mut application, rollout, all);
        }
        application
    }

    /// The clusters on which a template of these owners waits for a stage or a window.
    pub(super) fn lagging_clusters<'a>(&'a self, owners: &'a [Arc<Owner>]) -> BTreeSet<&'a str> {
        let shares = self.templates_of(owners).flat_map(Workload::shares);
        shares.filter(|it| it.is_behind).map(|it| it.report.name.as_str()).collect()
    }

    /// An owner for the fleet has the newest commit, while each cluster runs that of its stage.
    fn set_commits(&self, application: &mut Application, rollout: &Rollout, all: &[Arc<Owner>]) {
        let Some(Owner { role: Role::ForFleet { revision, .. }, source, .. }) =
            all.first().map(AsRef::as_ref)
        else {
            return;
        };
        let branch = revision.split_once("sha1:").map_or("", |(branch, _)| branch);
        let lagging = self.lagging_clusters(all);
        for cluster in application.clusters.iter_mut().filter(|it| it.state == State::Healthy) {
            let number = self.revision_on(rollout, &cluster.name, all, &lagging);
            match number.and_then(|it| rollout.commit(it, source.as_ref())) {
                Some(commit) => cluster.revision = format!("{branch}sha1:{}", commit.id),
                None if number == Some(rollout.status.revision) => {}
                None => cluster.revision.clear(),
            }
        }
    }

    /// Without the stage of a cluster, its instance or its waiting templates may still show its revision.
    fn revision_on(
        &self,
        rollout: &Rollout,
        cluster: &str,
        owners: &[Arc<Owner>],
        lagging: &BTreeSet<&str>,
    ) -> Option<u32> {
        if let Some(stage) = self.stage_of(rollout, cluster) {
            return Some(rollout.status.revision_on(stage, cluster));
        }
        let mut instances =
            owners.iter().filter(|owner| owner.state().is_some_and(|it| it.name == cluster));
        let running = Vec::from_iter(rollout.status.running().collect::<BTreeSet<_>>());
        instances.find_map(|it| it.stage_revision).or(match running[..] {
            [only] => Some(only),
            [old, _] if lagging.contains(cluster) => Some(old),
            [_, new] if !lagging.is_empty() => Some(new),
            _ => None,
        })
    }

    /// A rollout stages the parent at the top of an instance's writers, or else the templates.
    fn rollout_of(&self, owner: &Owner) -> Option<&Arc<Rollout>> {
        if let Some(parent) = self.parent_of(owner) {
            return self.selecting(&parent.key, &parent.selectable);
        }
        let mut templates = owner.templates().iter().filter_map(|it| self.templates.get(it));
        templates.find_map(|it| self.rollout_of_workload(it))
    }

    /// `None` for an owner for the fleet.
    fn parent_of<'a>(&'a self, owner: &'a Owner) -> Option<&'a Owner> {
        let top = match owner.role {
            Role::ForFleet { .. } => return None,
            Role::Parent { .. } => owner,
            Role::Instance { .. } => self.writers(owner).last().unwrap_or(owner),
        };
        self.owners.get(&top.application).map(AsRef::as_ref)
    }

    fn selecting(&self, key: &ObjectKey, object: &Selectable) -> Option<&Arc<Rollout>> {
        self.rollouts.iter().find(|it| it.selects(key, object))
    }
}

/// Without a running rollout, a change waits for a cluster: for its window, or for a restore.
fn change(rollout: Option<&Arc<Rollout>>, health: &Status) -> Status {
    match rollout.filter(|it| !it.is_complete()).map(|it| it.state_with(health.tone == Tone::Bad)) {
        Some(Status { tone, text }) => Status::new(tone, format!("rollout {text}")),
        None => Status::new(Tone::Idle, "a change waits"),
    }
}
