//! Runs an agent for every cluster that the hub dials, and updates the status of every Cluster.
//!
//! Reading order: [`decide`] holds the rules, this file does the reading and
//! writing around them.

mod credentials;
mod decide;
mod duplicates;
mod endpoint;
mod link;
mod notices;
mod pause;
mod recovery;
mod renewal;
mod route;
mod silence;
mod token;
mod usage;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    fleet::{Cluster, ClusterStatus, SyncMode},
    kind::CLUSTER,
};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_engine::{
    cache::{Changed, Object},
    events::Event,
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_model::{
    Interned, ObjectKey, Resource, locks, object,
    well_known::{APPROVE_DELETIONS, KUBE_SYSTEM},
};
use kogge_protocol::endpoint::ENDPOINT;
use kogge_state::{
    adopt::{self, ADOPTED},
    connectors::{self, ClusterConnector},
    context::Shared,
    departures::Departure,
    kinds::{cluster_key, is_cluster},
    reports::{ReportEvent, Reports},
    signals::{Signal, Wakes},
};
use kogge_view::access::Connection;
use serde_json::{Value, json};
use tokio::{sync::watch, task::JoinSet};

pub use self::credentials::member_client;
pub use self::{
    credentials::{Access, access, secret_key},
    endpoint::missing_record,
};
use self::{
    credentials::{Missing, Unrecorded},
    decide::{Effect, Observed, Plan, decide},
    duplicates::Duplicates,
    silence::time_until_silent,
};
use crate::cluster::link::ClusterLink;

/// A cluster that does not answer must not delay the others.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const RESYNC: Duration = Duration::from_mins(5);

/// A hub whose start does not end must not show its clusters as ready for ever.
const LONGEST_START: SignedDuration = SignedDuration::from_mins(10);

pub struct ClusterController {
    hub: Shared,
    reports: Reports,
    running: Mutex<BTreeMap<String, Running>>,
    duplicates: Mutex<Duplicates>,
    /// The Secret of each Cluster.
    secrets: Mutex<Links>,
    usage: Mutex<usage::UsagePace>,
    /// The last state of deleted Clusters, until their deletion has been handled.
    deleted: Mutex<BTreeMap<String, Value>>,
    created: Timestamp,
    /// The time since which the hub accepts the reports of agents.
    accepts_since: OnceLock<Timestamp>,
}

struct Running {
    access: Access,
    client: Client,
    connection: Option<Connection>,
    /// Dropped to stop the agent.
    _stop: watch::Sender<()>,
    _maintenance: JoinSet<()>,
}

impl ClusterController {
    pub fn new(hub: Shared, reports: Reports) -> Self {
        let created = (hub.now)();
        Self {
            hub,
            reports,
            created,
            accepts_since: OnceLock::new(),
            running: Mutex::default(),
            duplicates: Mutex::default(),
            secrets: Mutex::default(),
            usage: Mutex::default(),
            deleted: Mutex::default(),
        }
    }

    /// A hub that is starting refuses reports, so that time is no silence of an agent.
    fn hub_started(&self) -> Timestamp {
        let now = (self.hub.now)();
        let is_starting = !self.hub.works.is_all_rendered()
            && !self.hub.recovery.is_active()
            && now.duration_since(self.created) < LONGEST_START;
        if is_starting { now } else { *self.accepts_since.get_or_init(|| now) }
    }

    fn observe(&self, key: &ObjectKey) -> Observed {
        let stored = self.hub.cache.get(key);
        let cluster: Option<Cluster> =
            stored.as_ref().and_then(Object::shared).map(Arc::unwrap_or_clone);
        let is_adopted =
            cluster.as_ref().is_some_and(|it| it.metadata.annotations.contains_key(ADOPTED));
        let reapplied = is_adopted && stored.is_some_and(|it| adopt::is_reapplied(&it.value()));
        let access = match &cluster {
            Some(cluster) => access(cluster, |it| self.hub.cache.value(it)),
            None => Err(Missing { reason: "Deleted", message: String::new() }),
        };
        let find = |it: &ObjectKey| self.hub.cache.value(it);
        let unrecorded = cluster.as_ref().and_then(|it| Unrecorded::of(it, find));
        let deleted = locks::lock(&self.deleted).get(&key.name).cloned();
        let running = locks::lock(&self.running);
        Observed {
            now: (self.hub.now)(),
            deleted: deleted.and_then(|it| serde_json::from_value(it).ok()),
            original: locks::lock(&self.duplicates).original_of(&key.name),
            cluster,
            access,
            unrecorded,
            running: running.get(&key.name).map(|it| it.access.clone()),
            state: self.reports.cluster(&key.name),
            held: self.reports.held_deletions(&key.name),
            notices: self.reports.notices(&key.name),
            last_contact: self.reports.last_contact(&key.name),
            relay: self.reports.relay(&key.name).or_else(|| self.hub.connectors.relay(&key.name)),
            hub_started: self.hub_started(),
            recovering: self.hub.recovery.get().map(|it| it.message()),
            was_removed: self.hub.departures.of(&key.name, (self.hub.now)()) == Departure::Left,
            reapplied,
        }
    }

    async fn apply(
        &self,
        key: &ObjectKey,
        stored: Option<&Cluster>,
        plan: Plan,
    ) -> Result<(), Error> {
        for effect in plan.effects {
            match effect {
                Effect::StopAgent => {
                    locks::lock(&self.running).remove(&key.name);
                    self.hub.connectors.remove(&key.name);
                    self.reports.forget_cluster(&key.name);
                }
                Effect::DiscardReports => self.reports.forget_cluster(&key.name),
                Effect::ForgetDeleted(uid) => {
                    let mut deleted = locks::lock(&self.deleted);
                    deleted.retain(|_, it| object::uid(it) != uid);
                }
                Effect::RecordEndpoint(it) => self.record_endpoint(&it).await?,
                Effect::StartAgent(access) => self.start(key, access).await?,
                Effect::ApproveDeletions => {
                    self.hub.works.approve_deletions(&key.name);
                    self.reports.release_deletions(&key.name);
                }
                Effect::RemoveApproval => {
                    let none = json!({"metadata": {"annotations": {APPROVE_DELETIONS: null}}});
                    self.patch(key, &none).await?;
                }
                Effect::EndAdoption => {
                    self.patch(key, &json!({"metadata": {"annotations": {ADOPTED: null}}})).await?;
                }
                Effect::DeleteAdopted(uid) => self.delete_adopted(key, uid).await?,
                Effect::SetId(id) => self.set_id(key, &id).await?,
                Effect::RemoveSecret(secret) => self.remove_secret(&secret).await?,
                Effect::RecordEvent { warning, reason, message } => {
                    let object = self.hub.cache.value(key);
                    let object =
                        object.or_else(|| locks::lock(&self.deleted).get(&key.name).cloned());
                    if let Some(object) = object {
                        self.hub.events.record(Event::about(&object, warning, reason, message));
                    }
                }
                Effect::RenewConnections => {
                    let running = locks::lock(&self.running);
                    if let Some(it) = running.get(&key.name) {
                        it.client.reconnect();
                    }
                }
                Effect::SetStatus(status) => self.set_status(stored, &status).await?,
            }
        }
        Ok(())
    }

    /// Writes only over the observed version, since the failover controller has conditions in the
    /// same list.
    async fn set_status(
        &self,
        stored: Option<&Cluster>,
        status: &ClusterStatus,
    ) -> Result<(), Error> {
        let Some(Cluster { metadata, status: before, .. }) = stored else { return Ok(()) };
        let mut status = status.clone();
        // The kinds are most of a status. The patch leaves out an empty list.
        if status.api_enablements == before.api_enablements {
            status.api_enablements = Interned::default();
        }
        let version = json!({"resourceVersion": metadata.resource_version});
        let clusters = CLUSTER.resource();
        let mut patch = json!({"metadata": version, "status": status});
        // Only a null removes a list that has become empty.
        for list in ["otherAutoscalers", "pausedNamespaces"] {
            if patch["status"].get(list).is_none() {
                patch["status"][list] = json!(null);
            }
        }
        match self.hub.client.merge(&clusters, "", &metadata.name, Some("status"), &patch).await {
            // The change that caused the conflict triggers the next run.
            Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
            written => written.map(drop),
        }
    }

    /// Fails if the Secret has changed since it was read, since it may hold other credentials.
    async fn record_endpoint(&self, unrecorded: &Unrecorded) -> Result<(), Error> {
        let patch = json!({"metadata": {
            "resourceVersion": unrecorded.resource_version,
            "annotations": {ENDPOINT: unrecorded.record.text()},
        }});
        let namespace = &unrecorded.secret.namespace;
        let name = &unrecorded.secret.name;
        self.hub.client.merge(&Resource::secrets(), namespace, name, None, &patch).await.map(drop)
    }

    async fn start(&self, key: &ObjectKey, access: Access) -> Result<(), Error> {
        let cluster = key.name.as_str();
        // A relay could impersonate a server that TLS does not authenticate.
        let connector = access
            .is_proven()
            .then(|| self.hub.connectors.create(cluster, access.server(), access.proxy()))
            .flatten();
        let client = match access.connect(connector.clone().map(ClusterConnector::dial)).await {
            Ok(client) => client,
            Err(error) => {
                self.reports.record_unusable(cluster, "NoClient", error.to_string());
                return Ok(());
            }
        };
        if self.identify(key, &client).await? {
            // The written id triggers the next run.
            return Ok(());
        }
        let (stop, stopped) = watch::channel(());
        let link = ClusterLink::new(cluster, self.hub.clone(), self.reports.clone());
        let config = kogge_agent::Config {
            cluster: cluster.to_owned(),
            client: client.clone(),
            link: Arc::new(link),
            now: self.hub.now,
        };
        tokio::spawn(kogge_agent::run(config, stopped));
        tracing::info!(target: "kogge_hub::controllers::cluster", cluster, server = access.server(), "agent started");
        if let Some(connector) = &connector {
            self.hub.connectors.set(cluster, connector.clone());
        }
        let maintenance = connector.map(|it| connectors::maintain(it, self.reports.clone()));
        let running = Running {
            access,
            client,
            connection: None,
            _stop: stop,
            _maintenance: maintenance.into_iter().collect(),
        };
        locks::lock(&self.running).insert(cluster.to_owned(), running);
        Ok(())
    }

    /// Lets users reach a cluster with the client of its running agent.
    fn connect_api(&self, cluster: &str) {
        if let Some(it) = locks::lock(&self.running).get_mut(cluster)
            && !it.connection.as_ref().is_some_and(Connection::is_current)
        {
            it.connection = self.hub.apis.get(cluster).map(|api| api.connect(it.client.clone()));
        }
    }

    /// Writes a missing `spec.id` before an agent changes the cluster, which may have joined under
    /// another name. Returns whether it wrote the id.
    async fn identify(&self, key: &ObjectKey, client: &Client) -> Result<bool, Error> {
        if self.hub.cache.read(key).is_some_and(|it: Cluster| !it.spec.id.is_empty()) {
            return Ok(false);
        }
        let namespaces = Resource::namespaces();
        let request = client.get(&namespaces, "", KUBE_SYSTEM);
        // The agent cannot change a cluster that does not answer. It starts anyway and reports the
        // cause.
        let Ok(Ok(found)) = tokio::time::timeout(REQUEST_TIMEOUT, request).await else {
            return Ok(false);
        };
        self.set_id(key, object::uid(&found)).await?;
        Ok(true)
    }

    async fn set_id(&self, key: &ObjectKey, id: &str) -> Result<(), Error> {
        self.patch(key, &json!({"spec": {"id": id}})).await
    }

    async fn patch(&self, key: &ObjectKey, patch: &Value) -> Result<(), Error> {
        self.hub.client.merge(&CLUSTER.resource(), "", &key.name, None, patch).await.map(|_| ())
    }

    /// Deletes an adopted Cluster that had been removed. Its agent then learns that it has left.
    async fn delete_adopted(&self, key: &ObjectKey, uid: String) -> Result<(), Error> {
        let options = DeleteOptions { uid: Some(uid), ..DeleteOptions::default() };
        match self.hub.client.delete(&CLUSTER.resource(), "", &key.name, &options).await {
            // The Cluster is already deleted, or another Cluster has its name.
            Err(error) if error.is_not_found() || error.is_conflict() => Ok(()),
            Err(error) => Err(error),
            Ok(()) => {
                tracing::warn!(
                    target: "kogge_hub::controllers::cluster", cluster = key.name,
                    "deleted an adopted cluster that had been removed from the fleet"
                );
                Ok(())
            }
        }
    }

    async fn remove_secret(&self, key: &ObjectKey) -> Result<(), Error> {
        self.hub.delete(&Resource::secrets(), &key.namespace, &key.name).await
    }
}

impl Wakes for ClusterController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::Cluster(name)) => vec![cluster_key(name)],
            Signal::Hold => {
                self.hub.cache.keys(|(group, kind)| group == CLUSTER.group && kind == CLUSTER.name)
            }
            _ => Vec::new(),
        }
    }
}

impl Controller for ClusterController {
    const NAME: &'static str = "cluster";

    /// Updates the APIs, the Secrets, the duplicates and the deleted Clusters.
    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        if !is_cluster(&change.key) {
            return Vec::new();
        }
        let name = &change.key.name;
        if let (None, Some(previous)) = (&change.object, &change.previous) {
            locks::lock(&self.deleted).insert(name.clone(), previous.value());
        }
        let cluster = change.object.as_ref().and_then(Object::shared::<Cluster>);
        self.hub.apis.update(name, cluster.as_deref());
        let secret = cluster.as_ref().and_then(|it| it.spec.secret_ref.as_ref()).map(secret_key);
        locks::lock(&self.secrets).set(&change.key, Vec::from_iter(secret));
        let others = locks::lock(&self.duplicates).update(name, cluster.as_deref());
        others.iter().map(|it| cluster_key(it)).collect()
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        if is_cluster(key) {
            return vec![key.clone()];
        }
        locks::lock(&self.secrets).referrers(key).cloned().collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        renewal::renew(&self.hub, key).await;
        let seen = self.observe(key);
        let dialling = seen.cluster.as_ref().filter(|it| it.spec.sync_mode == SyncMode::Pull);
        let summary = dialling.and_then(|it| it.status.agent.as_ref());
        self.hub.connectors.watch_agent(&key.name, summary, &self.reports, self.hub.now);
        let mut plan = decide(&seen);
        let fleet = self.hub.apis.count();
        let delay = locks::lock(&self.usage).delay(&key.name, fleet, &seen, &mut plan);
        self.apply(key, seen.cluster.as_ref(), plan).await?;
        self.connect_api(&key.name);
        Ok(Some(time_until_silent(&seen).into_iter().chain(delay).min().unwrap_or(RESYNC)))
    }
}
