//! Reconciles a parent: chooses its clusters, removes instances, and writes its status.
//!
//! The controller of the parent's kind calls this first. So one object never runs for the fleet and
//! gets instances at the same time.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use kogge_api::{
    Condition, Kind, Message, approval::APPROVE_SYNC, condition, flux::INSTANCE_PRESERVED,
    set_condition,
};
use kogge_client::Error;
use kogge_engine::{cache::Changed, events::Event, runner::Requeue};
use kogge_flux_core::{
    context::{Shared, Versions},
    destination::Place,
    leaving, live,
    parents::{has_results, is_asked},
    stages,
};
use kogge_model::{
    ObjectKey, locks, object,
    well_known::{APPROVE_DELETIONS, FLUX_FINALIZER},
};
use kogge_owners::{
    lineage::{has_instances, key_on, parent_of},
    owner::Owner,
};
use kogge_placement::{
    Cluster, Policy,
    instances::{obstacle, selects},
};
use kogge_sync::gate::{self, Change, Standing};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    decide::{Dropped, Observed, Plan, decide},
    departed::delete,
    pace::Pace,
    status, switch,
    triggers::{self, Targets},
};

/// The time for the policies that `kubectl apply` sends after an object.
const SETTLE: Duration = Duration::from_millis(500);
/// The time until a refused write or the end of a recovery is noticed.
const RETRY: Duration = Duration::from_secs(10);

pub struct Parents {
    pub(super) hub: Shared,
    pub(super) kind: Kind,
    /// The objects that wait for their policies, and since when.
    settling: Mutex<BTreeMap<ObjectKey, Instant>>,
    /// The objects that have asked for instances.
    known: Mutex<BTreeSet<ObjectKey>>,
    pace: Mutex<Pace>,
}

/// A parent after all stages and approvals.
pub struct Previewed {
    /// By cluster.
    pub instances: BTreeMap<String, Result<Value, String>>,
    /// The clusters that its policy no longer selects. Their instance may stay until it is taken over.
    pub given_up: BTreeSet<String>,
    /// The clusters whose instance is deleted without a further approval.
    pub removed: Vec<String>,
    /// The message about instances that wait for an approval or a policy.
    pub held: Option<String>,
    /// The explanation of the clusters.
    pub message: String,
}

impl Parents {
    pub fn new(hub: Shared, kind: Kind) -> Self {
        Self {
            hub,
            kind,
            settling: Mutex::default(),
            known: Mutex::default(),
            pace: Mutex::default(),
        }
    }

    pub fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let mut keys =
            triggers::affected_keys(&self.hub, self.kind, &locks::lock(&self.known), change);
        let is_edited = self.kind.matches(&change.key) && !change.is_status_only();
        for key in keys.iter().chain(is_edited.then_some(&change.key)) {
            locks::lock(&self.pace).hurry(key);
        }
        if let Some(parent) = triggers::affected_parent(self.kind, change) {
            let instance = || change.value().cloned().map(Owner::of);
            let takes_turns = locks::lock(&self.pace).limits(&parent);
            if takes_turns && !instance().as_ref().is_some_and(status::counts_as_ready) {
                locks::lock(&self.pace).hurry_if_ready(&parent);
            }
            keys.push(parent);
        }
        keys
    }

    /// Returns `None` if the caller has to run the object itself.
    pub async fn reconcile(&self, key: &ObjectKey) -> Result<Option<Requeue>, Error> {
        if let Some(wait) = locks::lock(&self.pace).wait(key, Instant::now()) {
            return Ok(Some(Some(wait)));
        }
        // A wait for a turn counts as a success, and would reset the back-off of the retries.
        self.run(key).await.inspect_err(|_| locks::lock(&self.pace).hurry(key))
    }

    async fn run(&self, key: &ObjectKey) -> Result<Option<Requeue>, Error> {
        let Some(object) = self.hub.cache.unmanaged(key) else {
            locks::lock(&self.pace).count(key, 0);
            locks::lock(&self.settling).remove(key);
            locks::lock(&self.known).remove(key);
            locks::lock(&self.hub.references).set(key, Vec::new());
            return Ok(None);
        };
        if Place::of(&object) != Place::Hub && !has_instances(&object) {
            return Ok(None);
        }
        if let Some(again) = Box::pin(self.switch(&object)).await? {
            return Ok(Some(again));
        }
        let instances = self.instances(key);
        locks::lock(&self.pace).count(key, instances.len());
        let is_asked =
            has_instances(&object) || !instances.is_empty() || is_asked(&self.hub, &object);
        locks::lock(&self.known).extend(is_asked.then(|| key.clone()));
        let is_parent = is_asked && !has_results(&object);
        if object::is_deleting(&object) {
            return if is_parent {
                self.leave(Owner::of(object), instances).await
            } else {
                Ok(None)
            };
        }
        let is_new =
            object["status"]["conditions"].is_null() || is_parent && !has_instances(&object);
        if let Some(wait) = self.settle(key, is_new) {
            return Ok(Some(Some(wait)));
        }
        if is_parent {
            return self.advance(&Owner::of(object), instances).await.map(Some);
        }
        if object::condition(&object, condition::INSTANCES).is_some() == is_asked {
            return Ok(None);
        }
        self.report_refusal(&Owner::of(object), is_asked).await?;
        Ok(Some(Some(Duration::ZERO)))
    }

    fn settle(&self, key: &ObjectKey, is_new: bool) -> Option<Duration> {
        let mut all = locks::lock(&self.settling);
        if !is_new {
            all.remove(key);
            return None;
        }
        let since = all.entry(key.clone()).or_insert_with(Instant::now);
        Some(SETTLE.saturating_sub(since.elapsed())).filter(|it| !it.is_zero())
    }

    /// The instances on the clusters of the fleet, by cluster.
    pub(super) fn instances(&self, parent: &ObjectKey) -> BTreeMap<String, Owner> {
        let clusters = self.hub.fleet.clusters();
        let all = stages::instances(&self.hub.cache, parent).into_iter().map(Owner::of);
        let own = all.filter_map(|instance| {
            let cluster = instance.instance()?.cluster.to_owned();
            clusters
                .binary_search_by(|it| it.name.cmp(&cluster))
                .is_ok()
                .then_some((cluster, instance))
        });
        own.collect()
    }

    pub(super) async fn advance(
        &self,
        parent: &Owner,
        instances: BTreeMap<String, Owner>,
    ) -> Result<Requeue, Error> {
        let Owner { key, stored, .. } = parent;
        if !parent.is_deleting() {
            self.set_finalizer(parent, true).await?;
        }
        let policy = self.hub.fleet.instance_policy(stored);
        let clusters = self.hub.tenants.limits_of(stored).mark(self.hub.fleet.all_clusters());
        let policy = policy.as_ref();
        let is_recovering = self.hub.recovery.is_active();
        let dropped = &self.dropped(policy, &instances, is_recovering);
        let mut plan = decide(&Observed {
            parent,
            policy,
            clusters: &clusters,
            instances: &instances,
            dropped,
            is_recovering,
        });
        if parent.is_deleting() && !is_recovering {
            self.plan_staged_removal(parent, &instances, &mut plan);
        }
        let written = self.write_all(parent, &mut plan, instances).await?;
        if let Some(policy) = policy {
            self.record_preservation(policy, written.values().flatten().flatten()).await?;
        }
        for cluster in &plan.removed {
            delete(&self.hub, &key_on(cluster, key), false).await?;
            let message = format!("deleted the instance of cluster {cluster}");
            self.hub.events.record(Event::about(stored, false, condition::PRUNED, message));
        }
        for approval in [APPROVE_DELETIONS, APPROVE_SYNC] {
            if parent.annotation(approval).is_some() {
                self.merge(key, &json!({"metadata": {"annotations": {approval: null}}})).await?;
            }
        }
        self.report(parent, &plan, &written).await?;
        let waits = is_recovering || !dropped.is_empty() || written.values().any(Result::is_err);
        Ok(waits.then_some(RETRY))
    }

    fn dropped(
        &self,
        policy: Option<&Policy>,
        instances: &BTreeMap<String, Owner>,
        is_recovering: bool,
    ) -> BTreeMap<String, Dropped> {
        let mut all = BTreeMap::new();
        let Some(policy) = policy else { return all };
        for cluster in self.hub.fleet.clusters().iter() {
            let has_it =
                instances.get(&cluster.name).is_some_and(|instance| !instance.is_deleting());
            if has_it && !selects(policy, cluster, true) {
                let parent = instances.get(&cluster.name).and_then(|it| parent_of(&it.stored));
                let standing = self.hub.fleet.standing(&cluster.name).about(&parent);
                let standing = Standing { is_recovering, ..standing };
                let waits = gate::decide(&standing, Change::Removal).err();
                let taken = leaving::taken_on(&self.hub, &cluster.name);
                all.insert(cluster.name.clone(), Dropped { taken, waits });
            }
        }
        all
    }

    /// Stores `preserveResourcesOnDeletion` in the instances, since the policy may be deleted first.
    pub(super) async fn record_preservation(
        &self,
        policy: &Policy,
        instances: impl Iterator<Item = &Owner>,
    ) -> Result<(), Error> {
        let wanted = preserves(policy).then_some("true");
        let patch = json!({"metadata": {"annotations": {INSTANCE_PRESERVED: wanted}}});
        for instance in instances.filter(|instance| !instance.is_deleting()) {
            if instance.annotation(INSTANCE_PRESERVED) != wanted {
                self.merge(&instance.key, &patch).await?;
            }
        }
        Ok(())
    }

    pub fn preview(&self, parent: &Value, versions: Versions) -> Previewed {
        let policy = self.hub.fleet.instance_policy(parent);
        let clusters = self.hub.tenants.limits_of(parent).mark(self.hub.fleet.clusters());
        let policy = policy.as_ref();
        let parent = &Owner::of(parent.clone());
        let instances = &self.instances(&parent.key);
        let dropped = &self.dropped(policy, instances, false);
        let seen = Observed {
            parent,
            policy,
            clusters: &clusters,
            instances,
            dropped,
            is_recovering: false,
        };
        let mut approved = parent.clone();
        approved.metadata.annotations.insert(APPROVE_DELETIONS.to_owned(), "true".to_owned());
        let plan = decide(&seen);
        let later = decide(&Observed { parent: &approved, ..seen });
        let mut targets = Targets::of_parent(&self.hub);
        // A tainted cluster keeps the objects of a former owner until this one can take them over.
        let follows = |cluster: &Cluster| {
            policy.is_some_and(|it| obstacle(it, cluster).is_some())
                && leaving::is_any_on(&self.hub, &cluster.name)
        };
        let selected =
            clusters.iter().filter(|it| later.clusters.contains(&it.name) || follows(it));
        let all = selected.filter_map(|cluster| {
            let staged = match versions {
                Versions::Newest => None,
                Versions::Staged => self.hub.fleet.staged(&parent.stored, cluster),
            };
            let manifest = if staged.as_ref().is_some_and(|it| it.parent.is_none()) {
                // Only its removal takes a parent off a cluster, and no undo does.
                let stays = !parent.is_deleting() || staged.is_some_and(|it| !it.is_absent);
                let stored = instances.get(&cluster.name).filter(|it| stays && !it.is_deleting());
                Ok(stored?.stored.clone())
            } else {
                self.manifest(parent, cluster, staged, &mut targets)
            };
            Some((cluster.name.clone(), manifest))
        });
        Previewed {
            instances: all.collect(),
            given_up: dropped.keys().cloned().collect(),
            removed: plan.removed,
            held: plan.refusal.or(plan.held.map(Into::into)),
            message: plan.later.unwrap_or(plan.message),
        }
    }

    pub(super) async fn merge(&self, key: &ObjectKey, patch: &Value) -> Result<Value, Error> {
        let resource = self.kind.resource();
        let written =
            self.hub.client.merge(&resource, &key.namespace, &key.name, None, patch).await?;
        self.hub.revisions.reached(&written).await;
        Ok(written)
    }

    async fn report(
        &self,
        parent: &Owner,
        plan: &Plan,
        instances: &status::Instances,
    ) -> Result<(), Error> {
        let key = &parent.key;
        let status = status::of(parent, plan, instances, (self.hub.now)());
        let ready = object::condition_in(&status, condition::READY);
        locks::lock(&self.pace).set_ready(key, ready.is_some_and(|it| it["status"] == "True"));
        let Some(written) = live::write_status(&self.hub, key, status).await? else {
            return Ok(());
        };
        let now = object::condition_in(&written, condition::READY);
        let now = now.filter(|ready| ready["status"] != "Unknown");
        if let Some(now) = now.filter(|ready| ready["reason"] != parent.ready_reason()) {
            let [reason, message] =
                ["/reason", "/message"].map(|it| object::text(now, it).to_owned());
            let event = Event::about(&parent.stored, now["status"] != "True", reason, message);
            self.hub
                .events
                .record(event.with_revision(object::text(&written, "/lastAttemptedRevision")));
        }
        Ok(())
    }

    /// Sets or removes the condition of an object that stays with the fleet.
    async fn report_refusal(&self, owner: &Owner, is_asked: bool) -> Result<(), Error> {
        const RUNS_FOR_FLEET: &str = "RunsForFleet";
        let Owner { key, stored, .. } = owner;
        let mut conditions = owner.status.conditions.clone();
        conditions.retain(|it| it.kind != condition::INSTANCES);
        if is_asked {
            let message = Message::from("it has no instances, since its objects run as templates")
                .to("hand them over", switch::command(key));
            let refusal = Condition::new(condition::INSTANCES, false, RUNS_FOR_FLEET, &message);
            set_condition(&mut conditions, refusal, (self.hub.now)());
            self.hub.events.record(Event::about(stored, true, RUNS_FOR_FLEET, message.text));
        }
        let status = json!({"conditions": conditions});
        if let Some(written) = self.hub.patch_status(&self.kind.api_version(), key, &status).await?
        {
            self.hub.revisions.reached(&written).await;
        }
        Ok(())
    }

    pub(super) async fn set_finalizer(&self, parent: &Owner, holds: bool) -> Result<(), Error> {
        let Owner { key, metadata, .. } = parent;
        let mut all = metadata.finalizers.clone();
        if all.iter().any(|it| it == FLUX_FINALIZER) == holds {
            return Ok(());
        }
        all.retain(|it| it != FLUX_FINALIZER);
        all.extend(holds.then(|| FLUX_FINALIZER.to_owned()));
        let version = &metadata.resource_version;
        self.merge(key, &json!({"metadata": {"finalizers": all, "resourceVersion": version}}))
            .await
            .map(drop)
    }
}

fn preserves(policy: &Policy) -> bool {
    policy.spec.preserve_resources_on_deletion == Some(true)
}
