//! The application of a page, with its owners, its workloads and its staged rollout.

use std::{collections::BTreeSet, sync::Arc};

use futures::future::try_join_all;
use kogge_api::kind::{HELM_RELEASE, KUSTOMIZATION};
use kogge_model::{ObjectKey, Resource, well_known::CLUSTER_LABEL};
use kogge_why::OnCluster;

use crate::{
    data::{Query, Rows, Visit},
    problem::Result,
    rows::{Application, Catalog, Commit, GitObject, Owner, Pod, Rollout, Workload},
    text::{matches, natural},
};

/// Pods and events are listed for this many namespaces of an application.
pub(super) const MAX_NAMESPACES: usize = 12;

pub(super) struct Subject<'a> {
    pub catalog: &'a Catalog,
    pub application: Application,
    /// The application's owners, and those that they have written.
    pub owners: Vec<Arc<Owner>>,
    /// The application's own owners, with their commits.
    pub rows: Rows<GitObject>,
    /// Workloads with a problem come first.
    pub workloads: Vec<Workload>,
}

impl<'a> Subject<'a> {
    pub async fn read(
        visit: &Visit,
        catalog: &'a Catalog,
        application: Application,
        owners: Vec<Arc<Owner>>,
        workloads: Vec<Workload>,
    ) -> Result<Self> {
        let lists = [HELM_RELEASE, KUSTOMIZATION]
            .map(|it| visit.visible::<GitObject>(Query::all(it.resource())));
        let mut rows = try_join_all(lists).await?.concat();
        let own: BTreeSet<&ObjectKey> = application.owners.iter().map(|it| &it.key).collect();
        rows.retain(|it| own.contains(&it.key));
        Ok(Self { catalog, application, owners, rows, workloads })
    }

    pub fn rollout(&self) -> Option<&Rollout> {
        self.application.rollout.as_deref()
    }

    pub fn stage_of(&self, cluster: &str) -> Option<&str> {
        self.catalog.stage_of(self.rollout()?, cluster)
    }

    pub fn row(&self, owner: &Owner) -> Option<&GitObject> {
        self.rows.iter().find(|it| it.key == owner.key).map(AsRef::as_ref)
    }

    /// The commit of a revision, if a cluster has run it.
    pub fn commit(&self, revision: &str) -> Option<&Commit> {
        let mut all = self.rows.iter().flat_map(|it| &it.commits);
        all.find(|it| it.revision == revision && !it.author.is_empty())
    }

    /// The first line of the commit that a revision or a chart's version names.
    pub fn title(&self, revision: &str) -> Option<&str> {
        let staged = || Some(self.rollout()?.commits_in(revision).next()?.title.as_str());
        self.commit(revision).map(|it| it.subject.as_str()).or_else(staged)
    }

    /// The clusters of the filter: those with a problem first, and then in the order of their stages.
    pub fn clusters(&self, visit: &Visit) -> Vec<&OnCluster> {
        let all = self.application.clusters.iter();
        let mut all: Vec<_> = all.filter(|it| matches(visit.param("cluster"), &it.name)).collect();
        let stage = |name: &str| {
            let stage = self.stage_of(name)?;
            self.rollout()?.status.stages.iter().position(|it| it.name == stage)
        };
        all.sort_by_cached_key(|it| {
            (self.application.status_on(it).tone.rank(), stage(&it.name), natural(&it.name))
        });
        all
    }

    pub fn namespaces(&self) -> BTreeSet<&str> {
        let mut all = BTreeSet::new();
        for it in &self.workloads {
            if all.len() < MAX_NAMESPACES {
                all.insert(it.key().namespace.as_str());
            }
        }
        all
    }

    /// The pods on these clusters, or with an empty list on those of the filter.
    pub async fn pods(&self, visit: &Visit, clusters: &[&str]) -> Result<Rows<Pod>> {
        let query = Query::all(Resource::pods());
        let query = if clusters.is_empty() {
            query.labels(CLUSTER_LABEL)
        } else {
            query.clusters(clusters)
        };
        let lists = self.namespaces().into_iter();
        let lists: Vec<_> = lists.map(|it| visit.visible(query.clone().namespace(it))).collect();
        let mut pods: Rows<Pod> = try_join_all(lists).await?.concat();
        pods.retain(|pod| {
            let has = |it: &Workload| pod.belongs_to(it.key()) && it.on(&pod.cluster).is_some();
            matches(visit.param("cluster"), &pod.cluster) && self.workloads.iter().any(has)
        });
        Ok(pods)
    }
}
