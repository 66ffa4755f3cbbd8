//! Runs an agent for every cluster that the hub dials, and updates the status of every Cluster.
//!
//! Reading order: [`decide`] holds the rules, this file observes, and `apply` writes.

mod apply;
mod credentials;
mod decide;
mod duplicates;
mod endpoint;
mod link;
mod notices;
mod pause;
mod read_only;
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
use kogge_agent::link::ClusterState;
use kogge_api::{
    fleet::{Cluster, SyncMode},
    kind::CLUSTER,
};
use kogge_client::{Client, Error};
use kogge_engine::{
    cache::{Changed, Object},
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks};
use kogge_owners::left::Left;
use kogge_state::{
    adopt::{self, ADOPTED},
    context::Shared,
    departures::Departure,
    kinds::{cluster_key, is_cluster},
    reports::{ReportEvent, Reports},
    signals::{Signal, Wakes},
};
use kogge_view::access::Connection;
use serde_json::Value;
use tokio::{sync::watch, task::JoinSet};

pub use self::credentials::{member_client, reviewing_client};
pub use self::{
    credentials::{Access, access, secret_key},
    endpoint::missing_record,
};
use self::{
    credentials::{Missing, Unrecorded},
    decide::{Observed, decide},
    duplicates::Duplicates,
    silence::time_until_silent,
};

const DELETED: &str = "Deleted";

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
            None => Err(Missing { reason: DELETED, message: kogge_api::Message::default() }),
        };
        let find = |it: &ObjectKey| self.hub.cache.value(it);
        let unrecorded = cluster.as_ref().and_then(|it| Unrecorded::of(it, find));
        let deleted = locks::lock(&self.deleted).get(&key.name).cloned();
        let state = self.reports.cluster(&key.name);
        let has_rights = cluster.as_ref().and_then(|it| self.has_rights(it, state.as_ref()));
        let has_objects = has_rights == Some(false)
            && cluster.as_ref().is_some_and(|it| !it.spec.is_read_only())
            && !self.hub.objects_on(&key.name).is_empty();
        let running = locks::lock(&self.running);
        Observed {
            has_rights,
            has_objects,
            now: (self.hub.now)(),
            deleted: deleted.and_then(|it| serde_json::from_value(it).ok()),
            original: locks::lock(&self.duplicates).original_of(&key.name),
            cluster,
            access,
            unrecorded,
            running: running.get(&key.name).map(|it| it.access.clone()),
            state,
            held: self.reports.held_deletions(&key.name),
            notices: self.reports.notices(&key.name),
            omissions: self.reports.omissions(&key.name),
            left: self.left_on(&key.name),
            last_contact: self.reports.last_contact(&key.name),
            relay: self.reports.relay(&key.name).or_else(|| self.hub.connectors.relay(&key.name)),
            hub_started: self.hub_started(),
            recovering: self.hub.recovery.get().map(|it| it.message()),
            was_removed: self.hub.departures.of(&key.name, (self.hub.now)()) == Departure::Left,
            reapplied,
        }
    }

    fn has_rights(&self, cluster: &Cluster, state: Option<&ClusterState>) -> Option<bool> {
        if cluster.spec.sync_mode == SyncMode::Pull {
            return Some(!state?.is_read_only);
        }
        let secret = self.hub.cache.value(&secret_key(cluster.spec.secret_ref.as_ref()?))?;
        Some(!kogge_api::fleet::is_read_only_token(&secret))
    }

    fn left_on(&self, cluster: &str) -> Vec<Left> {
        let mut all = Left::all(&self.hub.cache);
        all.retain(|left| left.clusters(&self.hub.cache).iter().any(|it| it == cluster));
        all
    }

    /// Lets users reach a cluster with the client of its running agent.
    fn connect_api(&self, cluster: &str) {
        if let Some(it) = locks::lock(&self.running).get_mut(cluster)
            && !it.connection.as_ref().is_some_and(Connection::is_current)
        {
            it.connection = self.hub.apis.get(cluster).map(|api| api.connect(it.client.clone()));
        }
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
        if Left::is_record(key) {
            return match change.last_value().and_then(Left::of_record).and_then(|it| it.cluster) {
                Some(cluster) => vec![CLUSTER.key("", &cluster)],
                // The binding of a deleted template no longer names its clusters.
                None => self
                    .hub
                    .cache
                    .keys(|(group, kind)| group == CLUSTER.group && kind == CLUSTER.name),
            };
        }
        locks::lock(&self.secrets).referrers(key).cloned().collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        renewal::renew(&self.hub, key).await;
        let seen = self.observe(key);
        let dialling = seen.cluster.as_ref().filter(|it| it.spec.sync_mode == SyncMode::Pull);
        let summary = dialling.and_then(|it| it.status.agent.as_ref());
        self.hub.connectors.watch_agent(&key.name, summary, &self.reports, self.hub.now);
        if let Some(cluster) = &seen.cluster {
            self.reports.declare_capacity(cluster);
        }
        let mut plan = decide(&seen);
        let fleet = self.hub.apis.count();
        let delay = locks::lock(&self.usage).delay(&key.name, fleet, &seen, &mut plan);
        self.apply(key, seen.cluster.as_ref(), plan).await?;
        self.connect_api(&key.name);
        Ok(Some(time_until_silent(&seen).into_iter().chain(delay).min().unwrap_or(RESYNC)))
    }
}
