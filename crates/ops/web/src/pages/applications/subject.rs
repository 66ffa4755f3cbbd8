//! The application of a page, with its owners, its workloads and its staged rollout.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::try_join_all;
use kogge_api::{
    kind::{CLUSTER_ROLLOUT, HELM_RELEASE, KUSTOMIZATION, ROLLOUT},
    read,
    rollout::{FOR_WINDOWS, RevisionCommit, RolloutStatus, StagedRollout},
};
use kogge_model::{ObjectKey, Resource, labels_of, object, well_known::CLUSTER_LABEL};
use kogge_placement::{Template, stages::RolloutSpec};
use kogge_why::OnCluster;
use serde::Deserialize as _;
use serde_json::Value;

use super::cluster_status;
use crate::{
    data::{Query, Rows, Visit},
    problem::{Optional as _, Result},
    rows::{Application, Catalog, Commit, GitObject, Hold, Owner, Pod, Workload},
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
    pub rollout: Option<Rollout>,
}

pub(super) struct Rollout {
    pub key: ObjectKey,
    pub status: RolloutStatus,
    pub holds: Vec<Hold>,
    /// The name of each cluster's stage.
    pub stages: BTreeMap<String, String>,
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
        let mut subject = Self { catalog, application, owners, rows, workloads, rollout: None };
        subject.rollout = subject.find_rollout(visit).await?;
        Ok(subject)
    }

    pub fn row(&self, owner: &Owner) -> Option<&GitObject> {
        self.rows.iter().find(|it| it.key == owner.key).map(AsRef::as_ref)
    }

    /// The commit of a revision, if a cluster has run it.
    pub fn commit(&self, revision: &str) -> Option<&Commit> {
        let mut all = self.rows.iter().flat_map(|it| &it.commits);
        all.find(|it| it.revision == revision && !it.author.is_empty())
    }

    /// The commit that a cluster runs by the record of the rollout.
    pub fn staged_commit(&self, cluster: &OnCluster) -> Option<&RevisionCommit> {
        let Rollout { status, stages, .. } = self.rollout.as_ref()?;
        if self.application.instance_on(&cluster.name).is_some() {
            // An instance may fail to apply its revision. Its version has the start of the commit.
            let runs = |it: &&RevisionCommit| {
                it.id.get(..12).is_some_and(|id| cluster.revision.contains(id))
            };
            return status.commits.iter().find(runs);
        }
        status.commit_of(status.revision_on(stages.get(&cluster.name)?, &cluster.name))
    }

    /// The clusters of the filter: those with a problem first, and then in the order of their stages.
    pub fn clusters(&self, visit: &Visit) -> Vec<&OnCluster> {
        let all = self.application.clusters.iter();
        let mut all: Vec<_> = all.filter(|it| matches(visit.param("cluster"), &it.name)).collect();
        let stage = |name: &str| {
            let Rollout { status, stages, .. } = self.rollout.as_ref()?;
            status.stages.iter().position(|it| stages.get(name) == Some(&it.name))
        };
        all.sort_by_cached_key(|it| {
            (cluster_status(it).tone.rank(), stage(&it.name), natural(&it.name))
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

    /// A rollout stages the parent at the top of an instance's writers, or else the templates.
    fn staged(&self) -> Option<&ObjectKey> {
        let Some(instance) = self.application.owners.iter().find(|it| it.state().is_some()) else {
            return self
                .owners
                .iter()
                .flat_map(|it| it.templates())
                .min_by_key(|it| it.kind == "Job");
        };
        Some(&self.catalog.writers(instance).last().unwrap_or(instance).application)
    }

    /// As on the hub, cluster-wide rollouts come first.
    async fn find_rollout(&self, visit: &Visit) -> Result<Option<Rollout>> {
        let Some(key) = self.staged() else { return Ok(None) };
        let lists =
            [CLUSTER_ROLLOUT, ROLLOUT].map(|it| visit.visible::<Value>(Query::all(it.resource())));
        let mut all = try_join_all(lists).await?.concat();
        all.retain(|it| {
            ["", &key.namespace].contains(&object::namespace(it)) && object::name(it) != FOR_WINDOWS
        });
        if all.is_empty() {
            return Ok(None);
        }
        let Some(staged) = visit.get(key).await.optional()? else { return Ok(None) };
        let labels = labels_of(&staged["metadata"]["labels"]);
        let template = Template {
            api_version: object::text(&staged, "/apiVersion"),
            kind: &key.kind,
            namespace: &key.namespace,
            name: &key.name,
            labels: &labels,
            ..Template::default()
        };
        let with_spec =
            all.iter().filter_map(|it| Some((it, RolloutSpec::deserialize(&it["spec"]).ok()?)));
        let Some((found, spec)) = with_spec.into_iter().find(|(_, spec)| spec.selects(&template))
        else {
            return Ok(None);
        };
        let spec = spec.with_others();
        let stages = self.catalog.clusters.iter().filter_map(|cluster| {
            let stage = &spec.stages[spec.stage_of(&cluster.for_stages())?];
            Some((cluster.name.clone(), stage.name.clone()))
        });
        Ok(Some(Rollout {
            key: ObjectKey::of(found),
            status: read::<StagedRollout>(found)?.status,
            holds: Hold::all_of(found),
            stages: stages.collect(),
        }))
    }
}
