//! A hub in memory that places and renders objects, and reaches no cluster.
//!
//! It has the API server, the admission and the controllers of a real hub, so its works are those
//! that a real one would send. A plan makes its change in a copy of the running hub. Takeovers and
//! drills start from a copy of an empty one.
//!
//! The copy shares the bytes of objects with its origin, and logs each change. Its controllers run
//! only when they are called, and only in the `scope` of these changes: `place` updates the
//! bindings, `render` the works, and `sources` applies Git.

mod applications;
pub mod place;
pub(crate) mod render;
pub(crate) mod scope;
mod sources;

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
    sync::Arc,
};

use futures::{FutureExt as _, StreamExt as _};
use kogge_admission::{HubAdmission, Started};
use kogge_agent::link::Work;
use kogge_apiserver::{ApiServer, Change, Changes, User};
use kogge_client::{Client, Error};
use kogge_controllers::quota::QuotaController;
use kogge_engine::{
    Engine, bindings,
    cache::{Cache, Changed, Object, cached},
    runner::Controller as _,
};
use kogge_model::ObjectKey;
use kogge_placement::trust::Exclusion;
use kogge_state::{
    HubState,
    context::{Context, Shared},
    departures::Departures,
    reports::placement_status::PlacementStatuses,
    templates,
    works::Works,
};
use kogge_store::{HistoryError, Revision};
use kogge_view::access::ClusterApis;
use serde_json::Value;

use self::{place::Placer, scope::Scope};

pub struct Sandbox {
    pub state: HubState,
    pub(crate) log: Vec<Changed>,
    /// The first version of each changed object. `None` for a new one.
    pub(crate) originals: BTreeMap<ObjectKey, Option<Object>>,
    /// The objects of the caller's files, also the unchanged ones.
    pub applied: BTreeSet<ObjectKey>,
    pub scope: Scope,
    /// A change of a policy or a cluster has not reached placement yet.
    pub(crate) has_new_rules: bool,
    /// Deleted templates that a staged rollout still runs, until the scope reaches them.
    staged_deletions: BTreeSet<ObjectKey>,
    /// The templates whose binding the API server has refused, each with the reason.
    pub unplaced: BTreeMap<ObjectKey, String>,
    /// The placer of [`Sandbox::place`]. It handles each change of the log once.
    placer: Option<Placer>,
    origin: HubState,
    statuses: PlacementStatuses,
    copied_at: Revision,
    changes: Changes,
}

impl Sandbox {
    pub async fn copy(live: &HubState) -> Result<Self, HistoryError> {
        let cache = Cache::default();
        let policies = live.policies.fork();
        let started = Started::copy_of(&live.hub);
        let admission = HubAdmission::new(policies.clone(), cache.clone(), started.clone());
        let server = live.hub.server.fork(vec![Arc::new(admission)]).await?;
        let copied_at = server.store().revision();
        let mut changes = server.changes(None)?;
        while let Some(Change::Object(change)) = changes.next().await {
            if let Some((key, object)) = cached(change) {
                cache.update(&key, object);
            }
        }
        policies.read(&cache);
        let rollouts = live.hub.rollouts.all();
        let staged = rollouts.iter().flat_map(|it| it.objects());
        let staged_deletions = staged.filter(|it| cache.get(it).is_none()).cloned().collect();
        let hub = context(&live.hub, server, cache);
        hub.revisions.advance(copied_at);
        started.set(&hub);
        Ok(Self {
            state: HubState { hub, policies, reports: live.reports.fork() },
            log: Vec::new(),
            originals: BTreeMap::new(),
            applied: BTreeSet::new(),
            scope: Scope::default(),
            has_new_rules: false,
            staged_deletions,
            unplaced: BTreeMap::new(),
            placer: None,
            origin: live.clone(),
            statuses: PlacementStatuses::default(),
            copied_at,
            changes,
        })
    }

    /// Runs a task that writes to the copy. The cache follows meanwhile, since controllers wait for
    /// it. It has all writes at the end.
    pub async fn run<T>(&mut self, task: impl Future<Output = T>) -> T {
        let mut task = pin!(task);
        let result = loop {
            tokio::select! {
                biased;
                Some(change) = self.changes.next() => self.record(change),
                result = &mut task => break result,
            }
        };
        while let Some(Some(change)) = self.changes.next().now_or_never() {
            self.record(change);
        }
        // Most tasks never wait, and the time limit of the plan needs a turn.
        tokio::task::yield_now().await;
        result
    }

    /// Returns a client with every right. Its writes belong into a task for [`Sandbox::run`].
    pub fn client(&self) -> Client {
        let user = User::system("system:kogge:sandbox");
        kogge_client::from_service(self.state.hub.server.local(user))
    }

    /// Places and renders all objects that were written until now.
    pub async fn settle(&mut self) -> Result<(), Error> {
        self.place().await?;
        render::render(self).await?;
        let HubState { hub, policies, reports } = self.state.clone();
        let quotas = QuotaController::new(hub, policies, reports);
        for key in place::affected(&quotas, &self.log) {
            self.run(quotas.reconcile(&key)).await?;
        }
        Ok(())
    }

    async fn place(&mut self) -> Result<(), Error> {
        let mut placer = self.placer.take().unwrap_or_else(|| Placer::new(self));
        placer.settle(self).await?;
        self.placer = Some(placer);
        Ok(())
    }

    pub fn works(&self, cluster: &str) -> Vec<Arc<Work>> {
        self.state.hub.works.of_cluster(cluster)
    }

    /// The fields of a template and of its policy that have no effect.
    pub fn unsupported(&self, template: &ObjectKey) -> Vec<String> {
        self.statuses.get(template).map(|it| it.unsupported).unwrap_or_default()
    }

    /// Adds the defaults of the object's kind. An invalid object stays as it is.
    pub fn with_defaults(&self, object: Value) -> Value {
        self.state.hub.written.with_defaults(&object).unwrap_or(object)
    }

    /// The templates in the scope, without the deleted ones.
    pub fn templates(&self) -> Vec<ObjectKey> {
        templates::all(&self.state.hub.cache).into_iter().filter(|it| self.scope.has(it)).collect()
    }

    /// Returns each staged deletion in the scope once. The next revision would carry it out.
    pub(crate) fn take_staged_deletions(&mut self) -> Vec<ObjectKey> {
        self.staged_deletions.extract_if(.., |it| self.scope.has(it)).collect()
    }

    pub fn is_new(&self, key: &ObjectKey) -> bool {
        self.originals.get(key).is_some_and(Option::is_none)
    }

    /// Whether a binding or a template in the scope has changed on the hub since the copy was made.
    pub(crate) fn is_outdated(&self, live: &HubState) -> bool {
        let Ok(mut changes) = live.hub.server.changes(Some(self.copied_at)) else {
            return true;
        };
        while let Some(Some(Change::Object(change))) = changes.next().now_or_never() {
            let previous = change.previous.clone().map(|bytes| Object::new(bytes, 0));
            if let Some((key, object)) = cached(change)
                && self.scope.has(&key)
                && (bindings::may_be_placed(&key) || bindings::is_binding(&key))
                && !Changed::new(key, object, previous).is_status_only()
            {
                return true;
            }
        }
        false
    }

    fn record(&mut self, change: Change) {
        let Change::Object(change) = change else { return };
        let revision = change.revision;
        if let Some((key, object)) = cached(change) {
            self.update(key, object);
        }
        self.state.hub.revisions.advance(revision);
    }

    fn update(&mut self, key: ObjectKey, object: Option<Object>) {
        let cache = &self.state.hub.cache;
        let previous = cache.update(&key, object.clone());
        self.has_new_rules |= self.state.policies.refresh(cache, &key);
        self.originals.entry(key.clone()).or_insert_with(|| previous.clone());
        self.scope.add(&key);
        let change = Changed::new(key, object, previous);
        if bindings::is_binding(&change.key) {
            change.templates().iter().for_each(|it| self.scope.add(it));
        }
        self.log.push(change);
    }
}

/// The copy shares no state that its controllers could change. They only read the recovery. It has
/// no rollouts, so each cluster gets the final state at once.
fn context(live: &Context, server: ApiServer, cache: Cache) -> Shared {
    let (engine, _) = Engine::new(server, cache, live.recovery.clone(), live.now);
    let tenants = live.tenants.fork(&engine);
    let works = Works::new(String::new(), false);
    Context::new(
        engine,
        tenants,
        works,
        Departures::default(),
        ClusterApis::new(Arc::new(|_, namespace| Some(Exclusion::Reserved(namespace.to_owned())))),
    )
}
