//! An application: a Kustomization or a HelmRelease with all that it delivers, on all its clusters.

use std::{collections::BTreeSet, slice, sync::Arc};

use kogge_api::{Condition, ConditionStatus, reason};
use kogge_model::ObjectKey;
use kogge_why::{OnCluster, State, instances};

use super::Catalog;
use crate::{
    rows::{Owner, Rollout, Share, Status, Tone, Workload, owner::Role},
    text::natural,
};

pub struct Application {
    pub key: ObjectKey,
    /// The owners of this name: a parent or an object for the fleet, and the instances.
    pub owners: Vec<Arc<Owner>>,
    pub clusters: Vec<OnCluster>,
    /// The health of the versions that run.
    pub status: Status,
    /// The state of a change that has not reached all clusters.
    pub change: Option<Status>,
    pub rollout: Option<Arc<Rollout>>,
    /// A problem that the clusters do not report.
    pub fault: Option<Status>,
    /// The failing applications that this one has written, unless it has a failure of its own.
    pub failed_parts: BTreeSet<ObjectKey>,
}

impl Application {
    /// The parent, or the object that runs for the fleet. Git defines some instances without either.
    pub fn on_hub(&self) -> Option<&Owner> {
        self.owners.iter().find(|it| it.key == self.key).map(AsRef::as_ref)
    }

    pub fn instance_on(&self, cluster: &str) -> Option<&Owner> {
        let is_there = |owner: &&Arc<Owner>| owner.state().is_some_and(|it| it.name == cluster);
        self.owners.iter().find(is_there).map(AsRef::as_ref)
    }

    pub fn source(&self) -> Option<&ObjectKey> {
        self.owners.iter().find_map(|it| it.source.as_ref())
    }

    pub fn status_on(&self, cluster: &OnCluster) -> Status {
        match cluster.state {
            _ if cluster.message == instances::SUSPENDED => Status::new(Tone::Idle, "suspended"),
            State::Unhealthy if !self.failed_parts.is_empty() => {
                Status::new(Tone::Warn, "a part fails")
            }
            state => state.into(),
        }
    }
}

impl Catalog {
    pub fn all(&self) -> Vec<Application> {
        self.by_application.keys().filter_map(|it| self.application(it)).collect()
    }

    pub fn application(&self, key: &ObjectKey) -> Option<Application> {
        let owners = self.by_application.get(key)?.clone();
        let all = self.with_results(&owners);
        let role = self.owners.get(key).map(|it| &it.role);
        let mut clusters: Vec<_> = owners.iter().filter_map(|it| it.state().cloned()).collect();
        if let Some(Role::ForFleet { revision, .. }) = role {
            clusters = self.for_fleet(&all, revision);
        }
        let ready = if let Some(Role::Parent { ready }) = role { ready.as_ref() } else { None };
        // A wait at the gate is the state of a change, as it is for templates.
        let ready = ready.filter(|it| clusters.is_empty() || !reason::is_at_gate(&it.reason));
        let is_silent = clusters.iter().any(|it| it.state == State::Unknown);
        let ready = ready.filter(|it| !is_silent || it.reason != reason::INSTANCE_FAILED);
        let parent_fault = instances::own_fault(ready, &clusters);
        let unready = self.clusters.iter().filter(|it| !it.is_ready);
        let unready: BTreeSet<&String> = unready.map(|it| &it.name).collect();
        for it in clusters.iter_mut().filter(|it| unready.contains(&it.name)) {
            *it = instances::on_unready_cluster(it);
        }
        let mut status = summary(instances::summary(parent_fault, &clusters));
        let mut fault = parent_fault.map(|ready| {
            let has_failed = ready.status == ConditionStatus::False;
            Status::new(if has_failed { Tone::Warn } else { Tone::Busy }, ready.cause())
        });
        if let Some(Role::ForFleet { status: own, message, .. }) = role {
            fault = own.tone.is_problem().then(|| Status::new(own.tone, message));
            if clusters.is_empty() || own.tone > status.tone {
                status = own.clone();
            }
        }
        let mut failed_parts = BTreeSet::new();
        if status.tone == Tone::Bad {
            failed_parts = self.failed_parts(&all, owners.len());
        }
        if let Some(part) = failed_parts.first() {
            let text = match failed_parts.len() {
                1 => format!("its {} {} fails", part.kind, part.name),
                number => format!("{number} of its applications fail"),
            };
            status = Status::new(Tone::Warn, text);
        }
        let key = key.clone();
        let unstaged = Application {
            key,
            owners,
            clusters,
            status,
            change: None,
            rollout: None,
            fault,
            failed_parts,
        };
        Some(self.staged(unstaged, &all))
    }

    /// Treats one workload of instances as an application.
    pub fn of_workload(&self, workload: &Workload) -> Application {
        let key = workload.key().clone();
        let has_it = |owner: &&Arc<Owner>| owner.shares().iter().any(|(it, _)| *it == key);
        let owners = self.owners.values().filter(has_it).cloned().collect();
        let clusters: Vec<_> = workload.shares().iter().map(|it| it.report.clone()).collect();
        Application {
            key,
            owners,
            status: summary(instances::summary(None, &clusters)),
            clusters,
            change: self.change_of(workload),
            rollout: self.rollout_of_workload(workload).cloned(),
            fault: None,
            failed_parts: BTreeSet::new(),
        }
    }

    /// The applications with a failure of their own. `all` begins with the `own` owners of the outer one.
    fn failed_parts(&self, all: &[Arc<Owner>], own: usize) -> BTreeSet<ObjectKey> {
        let fails = |owner: &Arc<Owner>| {
            let mut templates = self.templates_of(slice::from_ref(owner));
            owner.has_failed_run
                || owner.shares().iter().any(|(_, share)| share.tone() == Tone::Bad)
                || templates.any(|it| it.status.tone == Tone::Bad)
        };
        let (own, written) = all.split_at(own);
        if own.iter().any(fails) {
            return BTreeSet::new();
        }
        // An instance that has written others also reports their faults.
        let is_unhealthy = |it: &Owner| {
            it.results.is_empty() && it.state().is_some_and(|it| it.state == State::Unhealthy)
        };
        let parts = written.iter().filter(|it| fails(it) || is_unhealthy(it));
        parts.map(|it| it.application.clone()).collect()
    }

    /// A cluster has the state of its worst template, or of a worse instance among the results.
    /// `all` begins with the owner for the fleet.
    fn for_fleet(&self, all: &[Arc<Owner>], revision: &str) -> Vec<OnCluster> {
        let of_template = |workload: &Workload, share: &Share| {
            let state = match share.report.state {
                _ if share.tone() == Tone::Bad => State::Unhealthy,
                _ if share.is_unknown => State::Unknown,
                State::NotApplied => State::Pending,
                state => state,
            };
            let message = format!("{} is {}", workload.key(), share.report.text());
            let message = if state <= State::Complete { String::new() } else { message };
            OnCluster { state, message, ..OnCluster::unreported(share.cluster()) }
        };
        let mut states: Vec<_> = all.iter().filter_map(|it| it.state().cloned()).collect();
        for workload in self.templates_of(all) {
            states.extend(workload.shares().iter().map(|it| of_template(workload, it)));
        }
        states.sort_by(|a, b| natural(&a.name).cmp(&natural(&b.name)).then(b.state.cmp(&a.state)));
        states.dedup_by(|a, b| a.name == b.name);
        // A healthy cluster may still run an earlier commit, if a written owner has yet to pass it on.
        let is_behind = |owner: &Arc<Owner>| match &owner.role {
            Role::Parent { ready } => !ready.as_ref().is_some_and(Condition::is_true),
            Role::ForFleet { status, .. } => status.tone != Tone::Good,
            Role::Instance { .. } => owner.is_waiting,
        };
        let has_arrived = !all.iter().skip(1).any(is_behind);
        let lagging = self.lagging_clusters(all);
        for it in &mut states {
            let is_healthy = it.state <= State::Complete;
            let is_current = is_healthy && has_arrived && !lagging.contains(it.name.as_str());
            it.revision = if is_current { revision.to_owned() } else { String::new() };
            it.state = if is_healthy { State::Healthy } else { it.state };
        }
        states
    }
}

fn summary((state, text): (State, String)) -> Status {
    Status::new(state.into(), text.trim_start_matches("is "))
}
