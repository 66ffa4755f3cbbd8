//! The state that Flux's controllers share, and their questions to the fleet.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Deref,
    sync::{Arc, Mutex},
};

use futures::future::BoxFuture;
use kogge_api::{
    flux::{Artifact, InstanceStage},
    policy::Placement,
};
use kogge_client::Client;
use kogge_engine::{Engine, links::Links};
use kogge_health::FleetRules;
use kogge_model::ObjectKey;
use kogge_owners::{kinds, tenancy::Tenants};
use kogge_placement::{Cluster, Policy, overrides::OverridePolicy};
use kogge_sync::{
    gate::{Standing, Wait},
    live::{Sight, Watchlist},
};
use serde_json::Value;

use crate::{
    checks::Checks, clients::Clients, creations::Creations, requests::Requests, restored::Restored,
};

/// By cluster: an object as it is there, or the reason why its status does not count yet.
pub type Copies = Vec<(String, Result<Value, String>)>;

/// A parent in the revision of one cluster's stage.
#[derive(Clone, Default)]
pub struct Staged {
    /// `None` if the revision lacks the parent.
    pub parent: Option<Value>,
    /// The hub has the revision, and it lacks the parent.
    pub is_absent: bool,
    pub stage: InstanceStage,
    pub overrides: Vec<OverridePolicy>,
    /// The gate's answer, if the hub has a newer version of the parent, its overrides or its sources.
    pub wait: Option<Wait>,
}

/// The objects that a user's rollout runs on some stage, or that its undo would restore.
pub struct StagedObjects {
    pub rollout: ObjectKey,
    pub objects: BTreeSet<ObjectKey>,
    /// The definitions of its checks.
    pub checks: Vec<ObjectKey>,
}

/// A cluster that gets a change only after another stage, or after an approval.
pub struct LaterStage {
    pub cluster: String,
    pub stage: String,
    pub rollout: ObjectKey,
}

/// The state of a template's present version on its clusters.
#[derive(Default)]
pub struct Delivery {
    /// The gate's answer for a cluster that lacks this version.
    pub wait: Option<Wait>,
    /// The reason why the version is not healthy on a cluster that the gate does not hold.
    pub unready: Option<String>,
    /// The version is healthy on its first stage, as far as the gate has let it in. Other clusters wait.
    pub is_left_to_gate: bool,
    /// Its pods have a fault, or its rollout has ended without it.
    pub is_failing: bool,
    /// A rollout has taken this version back.
    pub is_undone: bool,
}

/// An object of the hub on one cluster.
pub struct Placed {
    /// The templates that need it there. It is among them if a policy selects it.
    pub needed_by: Vec<ObjectKey>,
    /// The cluster has applied the version that it should have.
    pub is_applied: bool,
    pub is_overridden: bool,
}

/// The user's rollout of a template or a parent.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct InRollout {
    pub rollout: ObjectKey,
    /// All clusters have its newest revision.
    pub is_complete: bool,
    pub has_approval: bool,
}

/// The versions of parents and of their sources that a plan renders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Versions {
    /// The versions on the hub, which all clusters get in the end.
    Newest,
    /// The versions that a staged rollout gives each cluster now.
    Staged,
}

/// The policies and the clusters of a hub.
pub trait Fleet: Send + Sync {
    fn clusters(&self) -> Arc<Vec<Cluster>>;

    /// The read-only clusters too, to explain their absence.
    fn all_clusters(&self) -> Arc<Vec<Cluster>>;

    /// The facts that keep changes off a cluster now.
    fn standing(&self, cluster: &str) -> Standing;

    /// The placement that a new object would get, if a policy selects it.
    fn placement(&self, object: &Value) -> Option<Placement>;

    /// The policy that makes instances of a Kustomization or a HelmRelease.
    fn instance_policy(&self, object: &Value) -> Option<Policy>;

    /// The override policies that may change an object.
    fn overrides(&self, key: &ObjectKey) -> Vec<OverridePolicy>;

    /// The version of a parent that a cluster gets, if a staged rollout selects the parent.
    fn staged(&self, parent: &Value, cluster: &Cluster) -> Option<Staged>;

    /// A placed object as the revision of a cluster's stage has it.
    fn staged_template(&self, key: &ObjectKey, cluster: &str) -> Option<Value>;

    /// Whether a user's rollout has an object among its [`StagedObjects`].
    fn is_in_stages(&self, key: &ObjectKey) -> bool;

    fn staged_objects(&self) -> Vec<StagedObjects>;

    /// The clusters that would not get a change of these templates at once.
    fn later_stages(&self, templates: &[Value]) -> Vec<LaterStage>;

    fn delivery(&self, template: &Value) -> Delivery;

    /// The artifacts of a source that staged rollouts run, or need for an undo.
    fn staged_artifacts(&self, source: &ObjectKey) -> Vec<Artifact>;

    /// Marks the coming deletion of a template as one that its return to Git cancels.
    fn announce_removal(&self, key: &ObjectKey, uid: &str);

    /// A client that impersonates `user` on a cluster, or else has the rights of its agent.
    fn client(&self, cluster: &str, user: Option<String>) -> Client;

    /// The reason why requests to a cluster would fail.
    fn outage<'a>(&'a self, cluster: &'a str) -> BoxFuture<'a, Option<String>>;

    /// The same fleet after the policies among these objects are written.
    fn with_policies(&self, objects: &[&Value]) -> Box<dyn Fleet>;

    fn health_rules(&self) -> FleetRules;

    /// The copies of a template. Empty if the template's own status covers all its clusters.
    fn copies(&self, key: &ObjectKey, template: &Value) -> Copies;

    /// Replaces the objects of an instance that its agent watches. `None` ends that.
    fn watch(&self, cluster: &str, instance: &ObjectKey, list: Option<Watchlist>);

    /// The agent's answer to [`Self::watch`].
    fn sight(&self, cluster: &str, instance: &ObjectKey) -> Sight;

    fn placed_on(&self, key: &ObjectKey, cluster: &str) -> Option<Placed>;

    /// Whether a user's rollout has given the cluster another version, for which the agent has not answered yet.
    fn is_arriving(&self, key: &ObjectKey, cluster: &str) -> bool;

    /// By cluster.
    fn placed(&self, key: &ObjectKey) -> BTreeMap<String, Placed> {
        let on = |it: &Cluster| Some((it.name.clone(), self.placed_on(key, &it.name)?));
        self.clusters().iter().filter_map(on).collect()
    }

    /// The objects that clusters get because of a template: itself, its namespace and its dependencies.
    fn placed_for(&self, template: &ObjectKey) -> BTreeSet<ObjectKey>;

    fn rollout_of(&self, object: &Value) -> Option<InRollout>;

    /// The reachable clusters that still run an object.
    fn running_on(&self, key: &ObjectKey) -> Vec<String>;
}

/// The [`Engine`], with the state that only Flux's controllers need.
pub struct Context {
    engine: Engine,
    pub tenants: Tenants,
    pub fleet: Box<dyn Fleet>,
    pub creations: Creations,
    pub clients: Clients,
    pub restored: Restored,
    pub removals: Requests,
    pub checks: Checks,
    /// For each writer of instances, the objects whose existence decides on their references.
    pub references: Mutex<Links>,
    /// For each instance that is not healthy, the message of its last event about that.
    pub(crate) announced: Mutex<BTreeMap<ObjectKey, String>>,
}

pub type Shared = Arc<Context>;

impl Context {
    pub fn new(engine: Engine, tenants: Tenants, fleet: Box<dyn Fleet>) -> Arc<Self> {
        let (creations, clients, restored, checks, references, announced) = Default::default();
        Arc::new(Self {
            engine,
            tenants,
            fleet,
            creations,
            clients,
            restored,
            removals: Requests::default(),
            checks,
            references,
            announced,
        })
    }

    pub fn is_left_to_clusters(&self, key: &ObjectKey) -> bool {
        kinds::is_left_to_clusters(&self.cache, key)
    }
}

impl Deref for Context {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.engine
    }
}
