//! The owners, the templates, the clusters and the rollouts that a user may list, and their relations.
//!
//! `application` joins owners into applications, and `stages` relates both to their rollouts.

mod application;
mod stages;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::ObjectKey;

pub use self::application::Application;
use super::{Cluster, Owner, Rollout, Workload, owner::Role};
use crate::{
    data::{Rows, Visit},
    problem::{Optional as _, Result},
};

pub struct Catalog {
    owners: BTreeMap<ObjectKey, Arc<Owner>>,
    by_application: BTreeMap<ObjectKey, Vec<Arc<Owner>>>,
    /// An owner of each workload, and the writer of each owner.
    appliers: BTreeMap<ObjectKey, Arc<Owner>>,
    templates: BTreeMap<ObjectKey, Workload>,
    /// The clusters as stages select them.
    staged_clusters: BTreeMap<String, kogge_placement::Cluster>,
    /// Empty for a user who may not list clusters.
    pub clusters: Rows<Cluster>,
    pub rollouts: Rows<Rollout>,
}

impl Catalog {
    pub async fn read(visit: &Visit) -> Result<Self> {
        let (catalog, templates) = tokio::try_join!(
            Box::pin(Self::without_templates(visit)),
            Box::pin(Workload::of_templates(visit, ""))
        )?;
        Ok(catalog.with(templates))
    }

    pub async fn without_templates(visit: &Visit) -> Result<Self> {
        let (owners, rollouts, clusters) = tokio::join!(
            Box::pin(Owner::all(visit)),
            Box::pin(Rollout::all(visit)),
            Cluster::all(visit)
        );
        let owners = owners?;
        let clusters = clusters.optional()?.unwrap_or_default();
        let mut by_application = BTreeMap::<_, Vec<_>>::new();
        let mut appliers = BTreeMap::new();
        for owner in &owners {
            by_application.entry(owner.application.clone()).or_default().push(owner.clone());
            let delivered = owner.shares().iter().map(|(key, _)| key);
            for key in delivered.chain(owner.templates()).chain(&owner.results) {
                if !appliers.contains_key(key) {
                    appliers.insert(key.clone(), owner.clone());
                }
            }
        }
        Ok(Self {
            owners: owners.into_iter().map(|it| (it.key.clone(), it)).collect(),
            by_application,
            appliers,
            templates: BTreeMap::new(),
            staged_clusters: clusters.iter().map(|it| (it.name.clone(), it.for_stages())).collect(),
            clusters,
            rollouts: rollouts?,
        })
    }

    /// Adds the templates among these workloads.
    pub fn with(mut self, workloads: impl IntoIterator<Item = Workload>) -> Self {
        let templates = workloads.into_iter().filter(Workload::is_template);
        self.templates.extend(templates.map(|it| (it.key().clone(), it)));
        self
    }

    pub fn owner(&self, key: &ObjectKey) -> Option<&Owner> {
        self.owners.get(key).map(AsRef::as_ref)
    }

    /// An owner that has applied a workload or another owner.
    pub fn owner_of(&self, key: &ObjectKey) -> Option<&Owner> {
        self.appliers.get(key).map(AsRef::as_ref)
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
        // Owners may write each other in a circle.
        std::iter::successors(Some(owner), |child| self.owner_of(&child.key)).skip(1).take(10)
    }

    /// The workloads of these owners, those with a problem first.
    pub fn workloads(&self, owners: &[Arc<Owner>]) -> Vec<Workload> {
        let mut all = Workload::of_shares(owners.iter().flat_map(|it| it.shares()));
        all.extend(self.templates_of(owners).cloned());
        all.sort_by(|a, b| a.order().cmp(&b.order()));
        all
    }

    /// The workloads of all templates and instances.
    pub fn all_workloads(&self) -> Vec<Workload> {
        let mut all = Workload::of_shares(self.owners.values().flat_map(|it| it.shares()));
        all.extend(self.templates.values().cloned());
        all
    }

    fn templates_of(&self, owners: &[Arc<Owner>]) -> impl Iterator<Item = &Workload> {
        owners.iter().flat_map(|it| it.templates()).filter_map(|it| self.templates.get(it))
    }
}
