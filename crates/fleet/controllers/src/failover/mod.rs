//! Taints failed clusters, moves workloads off them, and reports why others stay.
//!
//! The rules are in the planner (`kogge_placement::failover`). [`decide`] converts its input and
//! output for clusters, and [`moves`] for templates. This file and `clusters` read and write around
//! them. A move is an eviction task in the binding. The placement controller then chooses the new
//! clusters, in one write. [`taint_policy`] adds the taints of ClusterTaintPolicies. `copy` runs
//! the controller for a plan, and `drains` reports the maintenance of clusters.

mod clusters;
mod copy;
mod decide;
mod drains;
mod memory;
mod moves;
pub mod taint_policy;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::future::try_join_all;
use jiff::Timestamp;
use kogge_api::{
    fleet,
    kind::{BINDING, CLUSTER},
    whole_seconds,
    work::{EvictionTask, ResourceBinding},
};
use kogge_client::Error;
use kogge_engine::{
    bindings,
    cache::{Changed, Object},
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, locks};
use kogge_placement::failover::{Change, Fleet, Millis, Moves as Planned, Placed, Settings, plan};
use kogge_state::{
    context::Shared,
    kinds::is_cluster,
    policies::Policies,
    reports::{
        ReportEvent, Reports,
        failover_status::{FailoverStatus, FailoverStatuses},
        peer_health::FleetHealth,
    },
    signals::{Signal, Wakes},
    stateless,
};
use kogge_view::SMALL_FLEET;
use serde_json::{Value, json};
use tokio::time::Instant;

pub use self::{decide::observed_cluster, moves::placed};
use self::{
    memory::{Memory, Subject, without_usage},
    moves::{BindingState, describe, eviction_task},
};
use crate::placement;

/// After a check of all templates, only clusters are assessed for a while: for `REST_FACTOR` times
/// the duration of the check, and at most `MAX_REST`. So thousands of moving templates are checked
/// less often than a few.
const REST_FACTOR: u32 = 4;
const MAX_REST: Duration = Duration::from_millis(500);

/// Each run assesses all clusters. So a large fleet gathers changes first, this long for each cluster.
const GATHER_FOR_EACH: Duration = Duration::from_micros(100);
/// The longest time between two checks while a failed cluster or a move needs them.
const RESYNC: Duration = Duration::from_mins(1);

pub struct FailoverController {
    hub: Shared,
    policies: Policies,
    reports: Reports,
    fleet_health: FleetHealth,
    failover_statuses: FailoverStatuses,
    settings: Settings,
    started: Millis,
    memory: Mutex<Memory>,
}

/// The result of a check of all templates.
struct Round {
    /// The time of the next change that needs no event.
    next_check: Option<Millis>,
    /// Whether any template is affected.
    is_any_affected: bool,
}

/// All clusters are assessed together, under one key.
pub fn key() -> ObjectKey {
    ObjectKey::new(CLUSTER.group, "Fleet", "", "fleet")
}

impl FailoverController {
    pub fn new(
        hub: Shared,
        policies: Policies,
        reports: Reports,
        fleet_health: FleetHealth,
        failover_statuses: FailoverStatuses,
    ) -> Self {
        let settings = Settings::default();
        let memory = Mutex::default();
        let started = (hub.now)().as_millisecond();
        Self { hub, policies, reports, fleet_health, failover_statuses, settings, started, memory }
    }

    fn store_cluster(&self, change: &Changed) -> bool {
        let name = change.key.name.clone();
        let cluster = change
            .object
            .as_ref()
            .and_then(Object::shared)
            // A read-only cluster has nothing to move, and must not make a loss look smaller or larger.
            .filter(|it: &Arc<fleet::Cluster>| !it.spec.is_read_only())
            .map(Arc::unwrap_or_clone)
            .map(without_usage);
        let mut memory = locks::lock(&self.memory);
        let Some(cluster) = cluster else { return memory.clusters.remove(&name).is_some() };
        let before = memory.clusters.insert(name, cluster.clone().into());
        let unversioned = |mut cluster: fleet::Cluster| {
            cluster.metadata.resource_version.clear();
            cluster
        };
        before.map(Arc::unwrap_or_clone).map(unversioned) != Some(unversioned(cluster))
    }

    fn store_binding(&self, change: &Changed) -> bool {
        // Most changes are status updates, which do not affect placement. Only moving templates
        // wait for health.
        if change.is_status_only() {
            let memory = locks::lock(&self.memory);
            let known = || change.templates().iter().filter_map(|it| memory.bindings.get(it));
            if known().all(|it| it.unhealthy.is_none()) {
                return known().any(|it| it.has_tasks);
            }
        }
        let binding =
            change.object.as_ref().and_then(Object::read).map(BindingState::of).unwrap_or_default();
        let now = (self.hub.now)().as_millisecond();
        let mut memory = locks::lock(&self.memory);
        let mut is_affected = binding.has_tasks;
        for template in change.templates() {
            is_affected |= memory.bindings.get(template).is_some_and(|it| it.has_tasks);
            is_affected |= memory.record_health(template, binding.unhealthy.as_ref(), now);
            if change.object.is_some() {
                memory.bindings.insert(template.clone(), binding.clone());
            } else {
                memory.bindings.remove(template);
            }
        }
        is_affected || binding.clusters.iter().any(|it| memory.evicting.contains(it))
    }

    /// The templates that failed clusters affect, that are moving or that are unhealthy.
    fn subjects(&self, evicting: &BTreeSet<String>) -> Vec<Arc<Subject>> {
        let is_affected = |it: &BindingState| {
            it.has_tasks || it.clusters.iter().any(|cluster| evicting.contains(cluster))
        };
        let memory = locks::lock(&self.memory);
        let is_unhealthy = |it: &ObjectKey| memory.unhealthy.contains_key(it);
        let keys = memory
            .bindings
            .iter()
            .filter(|(key, binding)| is_affected(binding) || is_unhealthy(key));
        let keys = keys.map(|(key, _)| key.clone());
        let keys: Vec<ObjectKey> = keys.collect();
        drop(memory);
        let mut before = std::mem::take(&mut locks::lock(&self.memory).read);
        let read = |key: ObjectKey| {
            let known = before.remove(&key);
            Some((key.clone(), self.subject(key, known)?))
        };
        let now: BTreeMap<_, _> = keys.into_iter().filter_map(read).collect();
        let subjects = now.values().map(|(_, subject)| subject.clone()).collect();
        locks::lock(&self.memory).read = now;
        subjects
    }

    fn subject(
        &self,
        key: ObjectKey,
        known: Option<((u64, u64), Arc<Subject>)>,
    ) -> Option<((u64, u64), Arc<Subject>)> {
        let template = self.hub.cache.get(&key)?;
        let binding = self.hub.cache.stored_binding(&key)?;
        let revisions = (template.revision, binding.revision);
        let unhealthy = locks::lock(&self.memory).unhealthy.get(&key).cloned().unwrap_or_default();
        let is_unchanged = |(seen, subject): &((u64, u64), Arc<Subject>)| {
            *seen == revisions && subject.placed.unhealthy == unhealthy
        };
        if let Some(known) = known.filter(is_unchanged) {
            return Some(known);
        }
        let binding: ResourceBinding = binding.read()?;
        let template = template.value();
        let template = stateless::marked(&self.hub, &template);
        let placed = placed(key.to_string(), &template, &binding, unhealthy);
        Some((revisions, Arc::new(Subject { key, binding, placed })))
    }

    fn plan(&self, now: Millis, fleet: &Fleet, subjects: &[Arc<Subject>]) -> Planned {
        let keys: BTreeMap<&str, &ObjectKey> =
            subjects.iter().map(|it| (it.placed.id.as_str(), &it.key)).collect();
        let elsewhere = |placed: &Placed, departed: &BTreeSet<String>| {
            let key = keys.get(placed.id.as_str()).ok_or_else(|| "it was deleted".to_owned())?;
            let seen = placement::observe(&self.hub, &self.policies, &self.reports, key);
            placement::could_leave(&seen, departed).map(drop)
        };
        let mut memory = locks::lock(&self.memory);
        memory.recent.retain(|it| now - it < 1_000);
        let recent = memory.recent.clone();
        drop(memory);
        let placed = subjects.iter().map(|it| &it.placed);
        plan(now, fleet, placed, &recent, &elsewhere, &self.settings)
    }

    /// Returns the tasks that a binding should have, if they differ from its present ones.
    fn tasks(
        &self,
        now: Timestamp,
        subject: &Subject,
        planned: &Planned,
    ) -> Option<Vec<EvictionTask>> {
        let id = &subject.placed.id;
        let mut evictions = planned.evictions.iter().filter(|it| it.id == *id).peekable();
        if evictions.peek().is_none() && subject.placed.tasks.is_empty() {
            return None;
        }
        let mut tasks = subject.binding.spec.graceful_eviction_tasks.clone();
        tasks.retain_mut(|task| {
            let change = planned.changes.get(&(id.clone(), task.from_cluster.clone()));
            match change {
                Some(Change::Purge) => task.purged_at = Some(whole_seconds(now)),
                Some(Change::Restart) => task.purged_at = None,
                Some(Change::Return) => task.returned_at = Some(whole_seconds(now)),
                Some(Change::End) | None => {}
            }
            change != Some(&Change::End)
        });
        for eviction in evictions {
            for (cluster, cause) in &eviction.from {
                let last = self.last_status(subject, cluster);
                tasks.push(eviction_task(now, &subject.binding, cluster, cause, last.as_ref()));
            }
        }
        (tasks != subject.binding.spec.graceful_eviction_tasks).then_some(tasks)
    }

    /// Moves templates off the clusters that they are leaving, as far as allowed now, and publishes
    /// why others stay.
    async fn move_templates(
        &self,
        at: Timestamp,
        fleet: &Fleet,
        evicting: &BTreeSet<String>,
    ) -> Result<Round, Error> {
        let now = at.as_millisecond();
        let begun = Instant::now();
        let subjects = self.subjects(evicting);
        let mut planned = self.plan(now, fleet, &subjects);
        let drains = self.plan_drains(now, fleet, &subjects, &mut planned);
        self.publish(&subjects, &planned);
        let writes = subjects.iter().filter_map(|it| Some((it, self.tasks(at, it, &planned)?)));
        let writes: Vec<_> = writes.collect();
        let ends = planned.changes.values().filter(|it| **it == Change::End).count();
        let moved = planned.evictions.len() + ends;
        let rest = (begun.elapsed() * REST_FACTOR).min(MAX_REST);
        locks::lock(&self.memory).rests_until = Some(Instant::now() + rest);
        locks::lock(&self.memory).recent.extend(std::iter::repeat_n(now, moved));
        let writes = writes.iter().map(|(it, tasks)| self.write_tasks(it, tasks));
        try_join_all(writes).await?;
        self.report_maintenance(fleet, &drains, &planned).await?;
        Ok(Round { next_check: planned.next_check, is_any_affected: !subjects.is_empty() })
    }

    /// The last status of a template on a cluster. If the agent's report is gone, the stored one.
    fn last_status(&self, subject: &Subject, cluster: &str) -> Option<Value> {
        let reported = self.reports.object_on(&subject.key, cluster).and_then(|it| it.status);
        let stored = || {
            let mut items = subject.binding.status.aggregated_status.iter();
            items.find(|it| it.cluster_name == cluster)?.status.clone()
        };
        reported.or_else(stored)
    }

    async fn write_tasks(&self, subject: &Subject, tasks: &[EvictionTask]) -> Result<(), Error> {
        let key = self.hub.cache.binding_key(&subject.key);
        let resource = self.hub.resource(&BINDING.api_version(), &key.kind).await?;
        let list = if tasks.is_empty() { Value::Null } else { json!(tasks) };
        let patch = json!({
            "metadata": {"resourceVersion": subject.binding.metadata.resource_version},
            "spec": {"gracefulEvictionTasks": list},
        });
        match self.hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await {
            // The change that caused the conflict triggers the next run.
            Err(error) if error.is_conflict() || error.is_not_found() => Ok(()),
            other => other.map(|_| {
                self.hub.moves.record(&subject.binding.spec.graceful_eviction_tasks, tasks);
            }),
        }
    }

    /// Publishes the description of each template's moves for its binding's status.
    fn publish(&self, subjects: &[Arc<Subject>], planned: &Planned) {
        let mut all: BTreeMap<ObjectKey, FailoverStatus> = BTreeMap::new();
        for it in subjects {
            let of_it = planned.report.range((it.placed.id.clone(), String::new())..);
            let of_it = of_it.take_while(|((id, _), _)| *id == it.placed.id);
            let statuses: Vec<_> = of_it.map(|((_, at), it)| (at.as_str(), it)).collect();
            if !statuses.is_empty() {
                all.insert(it.key.clone(), describe(&statuses, &it.binding.spec));
            }
        }
        for changed in self.failover_statuses.replace(all) {
            self.reports.notify_placement(&changed);
        }
    }
}

impl Wakes for FailoverController {
    fn woken_by(&self, signal: Signal<'_>) -> Vec<ObjectKey> {
        match signal {
            Signal::Report(ReportEvent::FleetHealth) => vec![key()],
            _ => Vec::new(),
        }
    }
}

impl Controller for FailoverController {
    const NAME: &'static str = "failover";
    const PAUSED_IN_RECOVERY: bool = true;
    const CONCURRENCY: usize = 1;
    /// Each move changes a binding. Moves of the same moment are checked together.
    const DEBOUNCE: Duration = Duration::from_millis(250);

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let has_changed = if is_cluster(&change.key) {
            self.store_cluster(change)
        } else {
            bindings::is_binding(&change.key) && self.store_binding(change)
        };
        if has_changed { vec![key()] } else { Vec::new() }
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        Vec::from_iter((change.key.kind == taint_policy::KIND).then(key))
    }

    async fn reconcile(&self, _: &ObjectKey) -> Result<Requeue, Error> {
        let clusters = self.policies.clusters().len();
        if clusters > SMALL_FLEET {
            tokio::time::sleep(GATHER_FOR_EACH * u32::try_from(clusters).unwrap_or_default()).await;
        }
        let at = (self.hub.now)();
        let (fleet, written) = self.assess_clusters(at).await;
        let evicting = fleet
            .clusters
            .iter()
            .filter(|(_, cluster)| cluster.evicts())
            .map(|(name, _)| name.clone());
        let evicting: BTreeSet<String> = evicting.collect();
        locks::lock(&self.memory).evicting.clone_from(&evicting);
        let rests_until = locks::lock(&self.memory).rests_until;
        let rest = rests_until.map(|it| it.saturating_duration_since(Instant::now()));
        if let Some(rest) = rest.filter(|it| !it.is_zero()) {
            written?;
            return Ok(Some(rest));
        }
        let round = self.move_templates(at, &fleet, &evicting).await?;
        written?;
        let again = [fleet.next_check, round.next_check].into_iter().flatten().min();
        // The duration of this run shortens the wait.
        let after = (self.hub.now)().as_millisecond();
        let wait =
            again.map(|it| Duration::from_millis(u64::try_from(it - after).unwrap_or(0).max(10)));
        let is_active = round.is_any_affected || !evicting.is_empty();
        Ok(wait.map(|it| it.min(RESYNC)).or_else(|| is_active.then_some(RESYNC)))
    }
}
