//! Access to the API of every cluster, whether the hub dials it or its agent has opened a tunnel.
//!
//! Reading order: [`ClusterApis`] lists the clusters, `cluster` sends requests to one, `headers`
//! sets the caller's identity, and `proxy` serves `/clusters/NAME/`. `impersonated` has the
//! clients of backups and restores. `read_only` has the rules for clusters that kogge may not change.

mod cluster;
mod headers;
mod impersonated;
pub mod proxy;
mod read_only;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
};

use kogge_api::{
    ConditionStatus, condition, find_condition,
    fleet::{self, Cluster},
    reason,
};
use kogge_placement::trust::Exclusion;
use tokio::{sync::watch, task::JoinSet};

use self::cluster::Facts;
pub use self::{
    cluster::{ClusterApi, Connection, Exclusions},
    read_only::Authorizer,
};
use crate::SMALL_FLEET;

/// Reasons of a `Ready` condition that is not true, although the cluster may answer.
const MAY_ANSWER: [&str; 2] = [reason::CONNECTING, reason::CLUSTER_NOT_READY];

pub(crate) type ByName = BTreeMap<String, Arc<ClusterApi>>;

/// The APIs of all Clusters. Cheap to clone.
#[derive(Clone)]
pub struct ClusterApis {
    clusters: watch::Sender<ByName>,
    rules: Arc<Rules>,
}

/// The hub's answers about the users of all clusters.
struct Rules {
    exclusions: Exclusions,
    authorizer: OnceLock<Box<Authorizer>>,
}

impl Rules {
    fn new(exclusions: Exclusions) -> Arc<Self> {
        Arc::new(Self { exclusions, authorizer: OnceLock::new() })
    }

    /// Allows nothing until the hub has started.
    fn authorizer(&self) -> &Authorizer {
        match self.authorizer.get() {
            Some(it) => it.as_ref(),
            None => &|_, _| false,
        }
    }

    fn withholds(&self, cluster: &str, namespace: &str) -> bool {
        (self.exclusions)(cluster, namespace).is_some_and(|it| it != Exclusion::ReadOnly)
    }
}

impl ClusterApis {
    /// ServiceAccounts of reserved namespaces are never impersonated.
    pub fn new(exclusions: Exclusions) -> Self {
        Self { clusters: watch::Sender::default(), rules: Rules::new(exclusions) }
    }

    /// Sets the RBAC that decides who reads a read-only cluster.
    pub fn authorize_by(&self, authorizer: Box<Authorizer>) {
        self.rules.authorizer.get_or_init(|| authorizer);
    }

    /// The number of clusters in the fleet.
    pub fn count(&self) -> usize {
        self.clusters.borrow().len()
    }

    pub fn get(&self, name: &str) -> Option<Arc<ClusterApi>> {
        self.clusters.borrow().get(name).cloned()
    }

    pub fn all(&self) -> Vec<Arc<ClusterApi>> {
        self.clusters.borrow().values().cloned().collect()
    }

    /// Whether a role in a namespace shows nothing of a cluster: the namespace is reserved there, or
    /// nobody has accepted the cluster.
    pub fn withholds(&self, cluster: &str, namespace: &str) -> bool {
        self.rules.withholds(cluster, namespace)
    }

    /// The clusters that a role in a namespace shows. `None` if it shows all, also those that have left.
    pub fn shown_to(&self, namespace: &str) -> Option<Vec<String>> {
        let all = self.all();
        let open = all.iter().filter(|it| !self.withholds(&it.name, namespace));
        let open: Vec<String> = open.map(|it| it.name.clone()).collect();
        (open.len() < all.len() || self.withholds("", namespace)).then_some(open)
    }

    /// Changes when a cluster joins or leaves.
    pub fn subscribe(&self) -> watch::Receiver<ByName> {
        self.clusters.subscribe()
    }

    /// Runs a task from `start` for each cluster, while it is in the fleet. Calls `on_left` with the
    /// cluster's name after its task has stopped. Never returns.
    pub async fn run_for_each<Task>(
        &self,
        start: impl Fn(Arc<ClusterApi>) -> Task,
        on_left: impl Fn(&str),
    ) where
        Task: Future<Output = ()> + Send + 'static,
    {
        let mut tasks: BTreeMap<String, (Arc<ClusterApi>, JoinSet<()>)> = BTreeMap::new();
        let mut clusters = self.subscribe();
        clusters.mark_changed();
        while clusters.changed().await.is_ok() {
            let current = clusters.borrow_and_update().clone();
            let has_left = |api: &Arc<ClusterApi>| {
                current.get(&api.name).is_none_or(|it| !Arc::ptr_eq(it, api))
            };
            let left: Vec<_> = tasks.extract_if(.., |_, (api, _)| has_left(api)).collect();
            for (name, (_, mut task)) in left {
                task.shutdown().await;
                on_left(&name);
            }
            for (name, api) in current {
                tasks
                    .entry(name)
                    .or_insert_with(|| (api.clone(), JoinSet::from_iter([start(api)])));
            }
            if tasks.len() > SMALL_FLEET {
                // Each pass visits all clusters, and they often join in numbers.
                tokio::time::sleep(std::time::Duration::from_millis(500)).await;
            }
        }
    }

    /// Records a Cluster and its state, or its deletion.
    pub fn update(&self, name: &str, cluster: Option<&Cluster>) {
        self.clusters.send_if_modified(|all| {
            let before = all.len();
            if let Some(cluster) = cluster {
                let new = || Arc::new(ClusterApi::new(name, self.rules.clone()));
                let api = all.entry(name.to_owned()).or_insert_with(new);
                api.set_facts(facts(cluster));
            } else if let Some(api) = all.remove(name) {
                api.close();
            }
            all.len() != before
        });
    }
}

fn facts(cluster: &Cluster) -> Facts {
    let condition = |kind| find_condition(&cluster.status.conditions, kind);
    let unready = condition(condition::READY).filter(|it| it.status != ConditionStatus::True);
    let outage = unready.filter(|it| !MAY_ANSWER.contains(&it.reason.as_str()));
    let read_only = fleet::read_only(cluster).map(|it| it.text);
    Facts {
        outage: outage.map(|it| it.message.clone()),
        // With all rights, the account would show more than in either mode.
        lends_account: read_only.is_some() && !fleet::awaits_acceptance(cluster),
        read_only,
        is_relayed: condition(condition::CONNECTED)
            .is_some_and(|it| it.reason == reason::THROUGH_MEMBER),
    }
}
