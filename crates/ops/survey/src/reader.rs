//! Fills the clusters of a snapshot with their objects, and with the reasons for the missing kinds.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use futures::{StreamExt as _, stream};
use kogge_api::{Condition, Kind, Unreadable, condition::READY, find_condition, fleet, kind};
use kogge_checks::{Cluster, Object, Packed, Route, Target, Typed, Unread, kinds};
use kogge_client::Client;
use kogge_model::well_known;

use crate::list::{Failure, Source, list};
use crate::{Error, Request, view};

/// The kinds of one cluster that are read at the same time.
const PARALLEL_KINDS: usize = 4;

/// The fix for a cluster that denies every kind.
const ADMIT: &str = "A new cluster gives the hub's users no rights. To admit the hub's \
    administrators, run this with the cluster's own kubeconfig: kubectl create clusterrolebinding \
    fleet-admins --clusterrole=cluster-admin --group=kogge:cluster-admins";

pub struct Reader<'a> {
    /// The hub, or the one cluster of a plain context.
    pub server: &'a Client,
    pub request: &'a Request,
}

impl Reader<'_> {
    pub async fn list(&self, source: Source<'_>, kind: Kind) -> Result<Vec<Packed>, Failure> {
        let namespace = match source {
            Source::Hub if [kind::BACKUP, kind::BACKUP_LOCATION].contains(&kind) => {
                well_known::SYSTEM_NAMESPACE
            }
            _ => self.request.namespace.as_deref().unwrap_or_default(),
        };
        list(self.server, source, kind, namespace, self.request.timeout).await
    }

    /// Returns the objects of one kind.
    async fn objects(&self, source: Source<'_>, kind: Kind) -> Result<Cluster, Failure> {
        let mut objects = Cluster::default();
        objects.set_pages(kind, self.list(source, kind).await?);
        Ok(objects)
    }

    /// Returns the clusters of the hub's Clusters. One with an unreadable Cluster is not ready.
    pub fn clusters(&self, hub: &Typed) -> Vec<Cluster> {
        let mut all = Vec::new();
        for fleet::Cluster { metadata, status, .. } in hub.clusters.values() {
            let is_ready =
                find_condition(&status.conditions, READY).is_some_and(Condition::is_true);
            let mut cluster = if is_ready {
                Cluster::new(&metadata.name, Target::Cluster)
            } else {
                self.given_up(&metadata.name, "The cluster is not ready.")
            };
            cluster.version = Some(status.kubernetes_version.clone()).filter(|it| !it.is_empty());
            cluster.labels.clone_from(&metadata.labels);
            all.push(cluster);
        }
        all.extend(hub.unreadable.iter().map(|Unreadable { key, cause }| {
            self.given_up(&key.name, &format!("The Cluster on the hub cannot be read: {cause}."))
        }));
        all
    }

    /// Returns the clusters of the bindings or else of the pods, for a user who may not list
    /// Clusters. The role `view` includes no bindings.
    pub async fn placed_clusters(&self) -> Result<Vec<Cluster>, Error> {
        let found = match self.objects(Source::Hub, kind::BINDING).await {
            Err(Failure::DeniedByHub) => self.objects(Source::Fleet, kinds::POD).await,
            bindings => bindings,
        };
        let found = found.map_err(|failure| match (failure, &self.request.namespace) {
            (Failure::DeniedByHub, None) => Error::Denied,
            (Failure::DeniedByHub, Some(name)) => Error::NamespaceDenied(name.clone()),
            (other, _) => Error::Clusters(other),
        })?;
        let targets = found.typed().bindings.values().flat_map(|it| &it.spec.clusters);
        let labels =
            found.all(kinds::POD).iter().filter_map(|it| it.label(well_known::CLUSTER_LABEL));
        let names: BTreeSet<&str> = targets.map(|it| it.name.as_str()).chain(labels).collect();
        Ok(names.into_iter().map(|it| Cluster::new(it, Target::Cluster)).collect())
    }

    /// Adds the requested objects to a cluster or to the hub.
    pub async fn fill(&self, mut cluster: Cluster) -> Cluster {
        let is_hub = cluster.target == Target::Hub;
        let wanted = if is_hub { &self.request.hub_kinds } else { &self.request.kinds };
        let wanted: Vec<Kind> = wanted.iter().copied().filter(|it| *it != kind::CLUSTER).collect();
        if !cluster.ready {
            return cluster;
        }
        let name = cluster.name.clone();
        let timeout = OnceLock::new();
        let is_direct = cluster.own_context().is_some();
        let source = |kind| match (is_hub, is_direct) {
            (true, _) => Source::Hub,
            (_, true) => Source::Direct,
            _ => Source::of(&name, kind),
        };
        let lists: Vec<_> =
            wanted.iter().map(|it| self.list_unless(&timeout, source(*it), *it)).collect();
        let results: Vec<_> = stream::iter(lists).buffered(PARALLEL_KINDS).collect().await;
        let mut failures: BTreeMap<Failure, Vec<Kind>> = BTreeMap::new();
        for (kind, result) in wanted.into_iter().zip(results) {
            match result {
                Ok(pages) => cluster.set_pages(kind, pages),
                Err(failure) => failures.entry(failure).or_default().push(kind),
            }
        }
        if failures.contains_key(&Failure::NoProxy) {
            cluster.route = Route::View;
        }
        for (failure, kinds) in failures {
            let unread = self.unread(&failure, &kinds, is_direct);
            cluster.unread.extend(kinds.into_iter().map(|it| (it, unread.clone())));
        }
        cluster
    }

    /// Returns one reason for all kinds with the same failure, so that a report has it once.
    fn unread(&self, failure: &Failure, kinds: &[Kind], is_direct: bool) -> Unread {
        let request = self.request;
        let mut unread = failure.unread_all(kinds);
        if let Some(fix) = failure.direct_fix().filter(|_| is_direct) {
            fix.clone_into(&mut unread.fix);
        }
        let is_denial = matches!(failure, Failure::DeniedByHub | Failure::DeniedByCluster);
        let denies_all = request.kinds.iter().all(|it| view::has(*it) || kinds.contains(it));
        if request.namespace.is_some() || !is_denial {
            return unread;
        }
        if *failure == Failure::DeniedByCluster && denies_all && !is_direct {
            ADMIT.clone_into(&mut unread.fix);
        } else if request.offers_namespace && kinds.iter().any(|it| it.namespaced) {
            unread.fix += " With -n, it is needed in that namespace only.";
        }
        unread
    }

    /// After one timeout the other kinds fail at once, so that a silent cluster costs only one.
    async fn list_unless(
        &self,
        timeout: &OnceLock<Failure>,
        source: Source<'_>,
        kind: Kind,
    ) -> Result<Vec<Packed>, Failure> {
        if let Some(failure) = timeout.get() {
            return Err(failure.clone());
        }
        let result = self.list(source, kind).await;
        if let Err(failure @ Failure::Timeout(_)) = &result {
            timeout.get_or_init(|| failure.clone());
        }
        result
    }

    /// The fleet view answers for a cluster that has left with empty lists, and without a warning.
    pub async fn mark_departed(&self, clusters: &mut [Cluster]) {
        let Ok(hub) = self.objects(Source::Hub, kind::CLUSTER).await else { return };
        let names: BTreeSet<&str> = hub.objects().map(Object::name).collect();
        for cluster in clusters.iter_mut().filter(|it| !names.contains(&*it.name)) {
            *cluster = self.given_up(&cluster.name, "The cluster has left the fleet meanwhile.");
        }
    }

    /// Returns a cluster that is not ready, with the reason why none of its kinds is read.
    fn given_up(&self, name: &str, reason: &str) -> Cluster {
        let fix = "To see the state of the clusters, run: kubectl get clusters".to_owned();
        let unread = Unread { reason: reason.to_owned(), fix };
        let mut cluster = Cluster::new(name, Target::Cluster);
        cluster.ready = false;
        cluster.unread.extend(self.request.kinds.iter().map(|it| (*it, unread.clone())));
        cluster
    }
}
