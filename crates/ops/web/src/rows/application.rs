//! An application: a Kustomization or a HelmRelease with all that it delivers, on all its clusters.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::{Condition, ConditionStatus};
use kogge_model::ObjectKey;
use kogge_why::{OnCluster, State, instances};

use super::{Cluster, Owner, Share, Status, Tone, Workload, owner::Role};
use crate::{
    data::{Rows, Visit},
    problem::{Optional as _, Result},
    text::natural,
};

pub struct Application {
    pub key: ObjectKey,
    /// The owners of this name: a parent or an object for the fleet, and the instances.
    pub owners: Vec<Arc<Owner>>,
    pub clusters: Vec<OnCluster>,
    pub status: Status,
    /// A problem that the clusters do not report.
    pub fault: Option<Status>,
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
}

/// The owners and the templates that the user may list.
pub struct Catalog {
    owners: BTreeMap<ObjectKey, Arc<Owner>>,
    by_application: BTreeMap<ObjectKey, Vec<Arc<Owner>>>,
    templates: BTreeMap<ObjectKey, Workload>,
    /// Empty for a user who may not list clusters.
    pub clusters: Rows<Cluster>,
}

impl Catalog {
    pub async fn read(visit: &Visit) -> Result<Self> {
        let (owners, templates, clusters) = tokio::join!(
            Owner::all(visit),
            Box::pin(Workload::of_templates(visit, "")),
            Cluster::all(visit)
        );
        let owners = owners?;
        let mut by_application = BTreeMap::<_, Vec<_>>::new();
        for it in &owners {
            by_application.entry(it.application.clone()).or_default().push(it.clone());
        }
        Ok(Self {
            owners: owners.into_iter().map(|it| (it.key.clone(), it)).collect(),
            by_application,
            templates: templates?.into_iter().map(|it| (it.key().clone(), it)).collect(),
            clusters: clusters.optional()?.unwrap_or_default(),
        })
    }

    pub fn all(&self) -> Vec<Application> {
        self.by_application.keys().filter_map(|it| self.application(it)).collect()
    }

    pub fn application(&self, key: &ObjectKey) -> Option<Application> {
        let owners = self.by_application.get(key)?.clone();
        let role = self.owners.get(key).map(|it| &it.role);
        let mut clusters: Vec<_> = owners.iter().filter_map(|it| it.state().cloned()).collect();
        if let Some(Role::ForFleet { revision, .. }) = role {
            clusters = self.for_fleet(&owners, revision);
        }
        let ready = if let Some(Role::Parent { ready }) = role { ready.as_ref() } else { None };
        let parent_fault = instances::own_fault(ready, &clusters);
        let unready = self.clusters.iter().filter(|it| !it.is_ready);
        let unready: BTreeSet<&String> = unready.map(|it| &it.name).collect();
        for it in clusters.iter_mut().filter(|it| unready.contains(&it.name)) {
            *it = instances::on_unready_cluster(it);
        }
        let mut status = summary(instances::summary(parent_fault, &clusters));
        let mut fault = parent_fault.map(|ready| {
            let has_failed = ready.status == ConditionStatus::False;
            Status::new(if has_failed { Tone::Warn } else { Tone::Busy }, &ready.message)
        });
        if let Some(Role::ForFleet { status: own, message, .. }) = role {
            fault = own.tone.is_problem().then(|| Status::new(own.tone, message));
            if clusters.is_empty() || own.tone > status.tone {
                status = own.clone();
            }
        }
        Some(Application { key: key.clone(), owners, clusters, status, fault })
    }

    /// Treats one workload of instances as an application.
    pub fn of_workload(&self, workload: &Workload) -> Application {
        let key = workload.key().clone();
        let has_it = |owner: &&Arc<Owner>| owner.shares().iter().any(|(it, _)| *it == key);
        let owners = self.owners.values().filter(has_it).cloned().collect();
        let clusters: Vec<_> = workload.shares().iter().map(|it| it.report.clone()).collect();
        let status = summary(instances::summary(None, &clusters));
        Application { key, owners, clusters, status, fault: None }
    }

    /// These owners, and all owners that they have written.
    pub fn with_results(&self, owners: &[Arc<Owner>]) -> Vec<Arc<Owner>> {
        let mut all = owners.to_vec();
        let mut seen: BTreeSet<ObjectKey> = all.iter().map(|it| it.key.clone()).collect();
        let mut next = 0;
        while let Some(owner) = all.get(next).cloned() {
            let is_parent = matches!(owner.role, Role::Parent { .. });
            let instances = self.by_application.get(&owner.key).filter(|_| is_parent);
            let results = owner.results.iter().filter_map(|it| self.owners.get(it));
            let found = results.chain(instances.into_iter().flatten());
            all.extend(found.filter(|it| seen.insert(it.key.clone())).cloned());
            next += 1;
        }
        all
    }

    /// The owner that has written another one, and the owners above it.
    pub fn writers<'a>(&'a self, owner: &'a Owner) -> impl Iterator<Item = &'a Owner> {
        let writer = |child: &&'a Owner| {
            self.owners.values().find(|it| it.results.contains(&child.key)).map(AsRef::as_ref)
        };
        // Owners may write each other in a circle.
        std::iter::successors(Some(owner), writer).skip(1).take(10)
    }

    /// The workloads of these owners, those with a problem first.
    pub fn workloads(&self, owners: &[Arc<Owner>]) -> Vec<Workload> {
        let mut all = Workload::of_shares(owners.iter().flat_map(|it| it.shares()));
        all.extend(self.templates_of(owners).cloned());
        all.sort_by(|a, b| a.order().cmp(&b.order()));
        all
    }

    fn templates_of(&self, owners: &[Arc<Owner>]) -> impl Iterator<Item = &Workload> {
        owners.iter().flat_map(|it| it.templates()).filter_map(|it| self.templates.get(it))
    }

    /// A cluster has the state of its worst template, or of a worse instance among the results.
    fn for_fleet(&self, owners: &[Arc<Owner>], revision: &str) -> Vec<OnCluster> {
        let all = self.with_results(owners);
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
        for workload in self.templates_of(&all) {
            states.extend(workload.shares().iter().map(|it| of_template(workload, it)));
        }
        states.sort_by(|a, b| natural(&a.name).cmp(&natural(&b.name)).then(b.state.cmp(&a.state)));
        states.dedup_by(|a, b| a.name == b.name);
        // A healthy cluster may still run an earlier commit, if a written owner has yet to pass it on.
        let is_behind = |owner: &Arc<Owner>| match &owner.role {
            Role::Parent { ready } => !ready.as_ref().is_some_and(Condition::is_true),
            Role::ForFleet { status, .. } => status.tone != Tone::Good,
            Role::Instance { .. } => false,
        };
        let has_arrived = !all[owners.len()..].iter().any(is_behind);
        for it in &mut states {
            let is_healthy = it.state <= State::Complete;
            it.revision =
                if is_healthy && has_arrived { revision.to_owned() } else { String::new() };
            it.state = if is_healthy { State::Healthy } else { it.state };
        }
        states
    }
}

fn summary((state, text): (State, String)) -> Status {
    Status::new(state.into(), text.trim_start_matches("is "))
}
