//! Reads a snapshot: first the fleet's clusters, then their objects and those of the hub.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kogge_api::{Condition, Kind, Unreadable, condition::READY, find_condition, fleet, kind};
use kogge_checks::{Cluster, Object, Packed, Route, Rule, Snapshot, Target, Typed, Unread, kinds};
use kogge_client::Client;
use kogge_model::{glob::matches, text, well_known};

use crate::list::{Failure, Source, list};
use crate::view;

/// The product of these two numbers is the most requests that the hub gets at once.
const PARALLEL_CLUSTERS: usize = 8;
const PARALLEL_KINDS: usize = 4;

/// The fix for a cluster that denies every kind.
const ADMIT: &str = "A new cluster gives the hub's users no rights. To admit the hub's \
    administrators, run this with the cluster's own kubeconfig: kubectl create clusterrolebinding \
    fleet-admins --clusterrole=cluster-admin --group=kogge:cluster-admins";

/// The contents of a snapshot.
#[derive(Debug, Clone)]
pub struct Request {
    /// The kinds to read from each cluster.
    pub kinds: BTreeSet<Kind>,
    pub hub_kinds: BTreeSet<Kind>,
    /// Names of clusters, in which `*` stands for any text. Without names, all are read.
    pub clusters: Vec<String>,
    pub namespace: Option<String>,
    /// Whether a fix may suggest `-n`.
    pub offers_namespace: bool,
    /// The time limit for each response.
    pub timeout: Duration,
}

/// The reason why nothing could be read. Faults of one cluster or kind are part of the snapshot.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("could not list the clusters")]
    Clusters(#[source] Failure),
    #[error("you may not list the clusters; select a namespace of yours with -n")]
    Denied,
    #[error("you may list neither the clusters nor the pods of namespace {0}")]
    NamespaceDenied(String),
    #[error("no cluster matches {pattern:?}{hint}; {known}")]
    NoSuchCluster { pattern: String, hint: String, known: String },
}

impl Default for Request {
    fn default() -> Self {
        Self {
            kinds: BTreeSet::new(),
            hub_kinds: BTreeSet::new(),
            clusters: Vec::new(),
            namespace: None,
            offers_namespace: false,
            timeout: Duration::from_secs(30),
        }
    }
}

impl Request {
    /// Returns a request for the kinds of the rules, and for those that a report needs to find the
    /// workload and the commit of a finding.
    pub fn for_rules(rules: &[&Rule]) -> Self {
        let of = |target| -> BTreeSet<Kind> {
            let rules = rules.iter().filter(|it| it.targets.contains(&target));
            rules.flat_map(|it| it.needs.iter().chain(it.uses)).copied().collect()
        };
        let mut kinds = of(Target::Cluster);
        let mut hub_kinds = of(Target::Hub);
        hub_kinds.extend([kind::HELM_RELEASE, kind::KUSTOMIZATION]);
        // Only the hub's Backups show whether a PVC has a copy.
        hub_kinds.extend(kinds.contains(&kinds::VOLUME_CLAIM).then_some(kind::BACKUP));
        if [kinds::POD, kinds::REPLICA_SET, kinds::JOB].iter().any(|it| kinds.contains(it)) {
            kinds.extend(kinds::WORKLOADS.into_iter().chain([kinds::REPLICA_SET]));
            hub_kinds.extend(kinds::WORKLOADS);
        }
        Self { kinds, hub_kinds, offers_namespace: true, ..Self::default() }
    }
}

/// Reads a snapshot with the rights of the client's user.
pub async fn read(hub: &Client, request: &Request, now: Timestamp) -> Result<Snapshot, Error> {
    let reader = Reader { hub, request };
    let mut own = Cluster::new("hub", Target::Hub);
    let mut unlisted = None;
    let all = match reader.list(Source::Hub, kind::CLUSTER).await {
        Ok(pages) => {
            own.set_pages(kind::CLUSTER, pages);
            reader.clusters(own.typed())
        }
        Err(denied @ Failure::DeniedByHub) => {
            own.unread.insert(kind::CLUSTER, denied.unread(kind::CLUSTER));
            let is_named = !request.clusters.is_empty() && !request.clusters.concat().contains('*');
            unlisted = (!is_named).then(only_placed_clusters);
            reader.placed_clusters().await?
        }
        Err(failure) => return Err(Error::Clusters(failure)),
    };
    let reads: Vec<_> =
        select(all, &request.clusters)?.into_iter().map(|it| reader.fill(it)).collect();
    let clusters = stream::iter(reads).buffer_unordered(PARALLEL_CLUSTERS).collect::<Vec<_>>();
    let (mut clusters, own) = futures::join!(clusters, reader.fill(own));
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    reader.mark_departed(&mut clusters).await;
    let namespace = request.namespace.clone();
    Ok(Snapshot { now, clusters, hub: Some(own), namespace, unlisted, ..Snapshot::default() })
}

fn only_placed_clusters() -> Unread {
    Unread {
        reason: "You may not list Clusters, so only those with objects that you can see \
                 were read."
            .to_owned(),
        fix: "Name the clusters with --cluster, or ask an admin for that right.".to_owned(),
    }
}

fn select(mut all: Vec<Cluster>, patterns: &[String]) -> Result<Vec<Cluster>, Error> {
    let names: Vec<&str> = all.iter().map(|it| &*it.name).collect();
    if let Some(pattern) = patterns.iter().find(|it| !names.iter().any(|name| matches(it, name))) {
        let known = if names.is_empty() { "no cluster".to_owned() } else { text::list(&names, 10) };
        let known = format!("you can read {known}");
        let hint = text::suggestion(pattern, names.into_iter());
        return Err(Error::NoSuchCluster { pattern: pattern.clone(), hint, known });
    }
    all.retain(|cluster| {
        patterns.is_empty() || patterns.iter().any(|it| matches(it, &cluster.name))
    });
    Ok(all)
}

struct Reader<'a> {
    hub: &'a Client,
    request: &'a Request,
}

impl Reader<'_> {
    async fn list(&self, source: Source<'_>, kind: Kind) -> Result<Vec<Packed>, Failure> {
        let namespace = match source {
            Source::Hub if [kind::BACKUP, kind::BACKUP_LOCATION].contains(&kind) => {
                well_known::SYSTEM_NAMESPACE
            }
            _ => self.request.namespace.as_deref().unwrap_or_default(),
        };
        list(self.hub, source, kind, namespace, self.request.timeout).await
    }

    /// Returns the objects of one kind.
    async fn objects(&self, source: Source<'_>, kind: Kind) -> Result<Cluster, Failure> {
        let mut objects = Cluster::default();
        objects.set_pages(kind, self.list(source, kind).await?);
        Ok(objects)
    }

    /// Returns the clusters of the hub's Clusters. One with an unreadable Cluster is not ready.
    fn clusters(&self, hub: &Typed) -> Vec<Cluster> {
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
    async fn placed_clusters(&self) -> Result<Vec<Cluster>, Error> {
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
    async fn fill(&self, mut cluster: Cluster) -> Cluster {
        let is_hub = cluster.target == Target::Hub;
        let wanted = if is_hub { &self.request.hub_kinds } else { &self.request.kinds };
        let wanted: Vec<Kind> = wanted.iter().copied().filter(|it| *it != kind::CLUSTER).collect();
        if !cluster.ready {
            return cluster;
        }
        let name = cluster.name.clone();
        let timeout = OnceLock::new();
        let source = |kind| if is_hub { Source::Hub } else { Source::of(&name, kind) };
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
            let unread = self.unread(&failure, &kinds);
            cluster.unread.extend(kinds.into_iter().map(|it| (it, unread.clone())));
        }
        cluster
    }

    /// Returns one reason for all kinds with the same failure, so that a report has it once.
    fn unread(&self, failure: &Failure, kinds: &[Kind]) -> Unread {
        let request = self.request;
        let mut unread = failure.unread_all(kinds);
        let is_denial = matches!(failure, Failure::DeniedByHub | Failure::DeniedByCluster);
        let denies_all = request.kinds.iter().all(|it| view::has(*it) || kinds.contains(it));
        if request.namespace.is_some() || !is_denial {
            return unread;
        }
        if *failure == Failure::DeniedByCluster && denies_all {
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
    async fn mark_departed(&self, clusters: &mut [Cluster]) {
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
