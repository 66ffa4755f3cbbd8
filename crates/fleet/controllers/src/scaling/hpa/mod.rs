//! Scales templates by the metrics of their pods on all clusters. See docs/guide/autoscale-pods.md.
//!
//! Reading order: `observe` finds the clusters, and `read` gets `pods` and each `metric` from them.
//! `decide` combines the `proposal` of each metric with the `history`. This file writes the result.

mod decide;
mod history;
pub mod metric;
mod observe;
mod pods;
mod proposal;
mod read;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use kogge_api::{
    Condition, condition, find_condition, reason,
    scaling::{FederatedHpa, HPA_KIND, ScaleTarget},
};
use kogge_apiserver::schema::builtin_defaults;
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_model::{ObjectKey, Selector, locks, object};
use kogge_state::context::Shared;
use serde_json::{Value, json};

pub use self::decide::NO_EXTERNAL;
use self::{
    decide::{Observed, Plan, decide},
    history::History,
    observe::obstacle,
    proposal::Workload,
};
use super::{active, changed_key, target::Target, write_status};

const AMBIGUOUS_SELECTOR: &str = "AmbiguousSelector";
const FAILED_GET_SCALE_TARGET_REF: &str = "FailedGetScaleTargetRef";

/// The time between two decisions, as in Karmada.
const PERIOD: Duration = Duration::from_secs(15);

/// A new autoscaler often precedes its target or the pods. So its first rounds retry sooner.
const EARLY_ROUNDS: u32 = 10;
const EARLY_PERIOD: Duration = Duration::from_secs(2);

pub struct HpaController {
    hub: Shared,
    memories: Mutex<BTreeMap<ObjectKey, Memory>>,
}

/// The state of an autoscaler between its rounds.
#[derive(Default)]
struct Memory {
    uid: String,
    target: ScaleTarget,
    selector: Option<Selector>,
    history: History,
    rounds: u32,
}

/// A FederatedHPA has the defaults of a HorizontalPodAutoscaler.
pub fn set_defaults(hpa: &mut Value) {
    builtin_defaults::apply("autoscaling/v2", "HorizontalPodAutoscaler", hpa);
}

impl HpaController {
    pub fn new(hub: Shared) -> Self {
        Self { hub, memories: Mutex::default() }
    }

    /// Another autoscaler of the same name, or another target, starts with an empty memory.
    fn with_memory<T>(
        &self,
        key: &ObjectKey,
        hpa: &FederatedHpa,
        access: impl FnOnce(&mut Memory) -> T,
    ) -> T {
        let mut all = locks::lock(&self.memories);
        let memory = all.entry(key.clone()).or_default();
        if memory.uid != hpa.metadata.uid || memory.target != hpa.spec.scale_target_ref {
            let uid = hpa.metadata.uid.clone();
            let target = hpa.spec.scale_target_ref.clone();
            let history = History::new(hpa.status.last_scale_time);
            *memory = Memory { uid, target, history, selector: None, rounds: 0 };
        }
        access(memory)
    }

    /// Returns the workload, and the target with the resource version of its replicas.
    async fn observe(
        &self,
        key: &ObjectKey,
        hpa: &FederatedHpa,
    ) -> Result<(Workload, (Target<'_>, String)), Condition> {
        let unreadable =
            |why: String| obstacle(condition::ABLE_TO_SCALE, reason::FAILED_GET_SCALE, why);
        let target = Target::find(&self.hub, &key.namespace, &hpa.spec.scale_target_ref);
        let target = target.map_err(|why| {
            self.with_memory(key, hpa, |it| it.selector = None);
            obstacle(condition::ABLE_TO_SCALE, FAILED_GET_SCALE_TARGET_REF, why)
        })?;
        let scale = target.scale().await.map_err(unreadable)?;
        let selector = scale["status"]["selector"].as_str().and_then(|it| Selector::parse(it).ok());
        self.with_memory(key, hpa, |it| it.selector = selector);
        let mut workload = observe::workload(&self.hub, hpa, &target.key, &scale).await?;
        if let Some(other) = self.competitor(key, hpa, &workload) {
            let message = format!("FederatedHPA {other} scales the same pods; delete one of them");
            return Err(obstacle(condition::SCALING_ACTIVE, AMBIGUOUS_SELECTOR, message));
        }
        // The template may have changed while the clusters answered.
        let scale = target.scale().await.map_err(unreadable)?;
        workload.replicas = observe::replicas(&scale).unwrap_or(0);
        Ok((workload, (target, object::resource_version(&scale).to_owned())))
    }

    /// The name of another autoscaler that has the same target, or selects one of its pods.
    fn competitor(&self, key: &ObjectKey, hpa: &FederatedHpa, own: &Workload) -> Option<String> {
        let pods = || own.shares.iter().flat_map(|it| &it.reading).flat_map(|it| &it.pods);
        let competes = |other: &Memory| {
            other.target == hpa.spec.scale_target_ref
                || other
                    .selector
                    .as_ref()
                    .is_some_and(|it| pods().any(|pod| it.matches(&pod.labels)))
        };
        let all = locks::lock(&self.memories);
        let mut others =
            all.iter().filter(|(other, _)| other.namespace == key.namespace && *other != key);
        others.find(|&(_, memory)| competes(memory)).map(|(other, _)| other.name.clone())
    }

    /// Records an event for each condition that reports a new problem.
    fn warn(&self, stored: &Value, before: &[Condition], now: &[Condition]) {
        let is_new = |it: &&Condition| before.iter().all(|old| old.reason != it.reason);
        let problems =
            now.iter().filter(|it| it.kind != condition::SCALING_LIMITED && !it.is_true());
        let mut problems: Vec<&Condition> = problems.filter(is_new).collect();
        problems.dedup_by(|one, other| one.reason == other.reason);
        for Condition { reason, message, .. } in problems {
            self.hub.events.record(Event::about(stored, true, reason.clone(), message.clone()));
        }
    }

    async fn run(
        &self,
        key: &ObjectKey,
        stored: &Value,
        hpa: &FederatedHpa,
    ) -> Result<Duration, Error> {
        let (workload, target) = match self.observe(key, hpa).await {
            Ok((workload, target)) => (Ok(workload), Some(target)),
            Err(condition) => (Err(condition), None),
        };
        let is_same = |it: Value| object::resource_version(&it) == hpa.metadata.resource_version;
        if !self.hub.cache.value(key).is_some_and(is_same) || self.hub.recovery.is_active() {
            return Ok(EARLY_PERIOD);
        }
        let history = self.with_memory(key, hpa, |it| it.history.clone());
        let mut plan = decide(Observed { hpa, workload, history, now: (self.hub.now)() });
        if let Some((target, version)) = target {
            apply(&mut plan, stored, &target, &version).await?;
        }
        let Plan { status, history, .. } = plan;
        let rounds = self.with_memory(key, hpa, |memory| {
            memory.history = history;
            memory.rounds = memory.rounds.saturating_add(1);
            memory.rounds
        });
        write_status(&self.hub, key, &json!(status)).await?;
        self.warn(stored, &hpa.status.conditions, &status.conditions);
        let is_active = find_condition(&status.conditions, condition::SCALING_ACTIVE)
            .is_some_and(Condition::is_true);
        Ok(if is_active || rounds > EARLY_ROUNDS { PERIOD } else { EARLY_PERIOD })
    }
}

async fn apply(
    plan: &mut Plan<'_>,
    stored: &Value,
    target: &Target<'_>,
    version: &str,
) -> Result<(), Error> {
    let Some(reason) = &plan.rescale else { return Ok(()) };
    let replicas = plan.status.desired_replicas;
    let patch = json!({"metadata": {"resourceVersion": version}, "spec": {"replicas": replicas}});
    let result = match target.patch(&patch).await {
        // The next round tries again, so the condition can name a webhook that is down.
        Err(error) if !error.is_conflict() => Err(error.fault.to_string()),
        result => result?,
    };
    if result.is_ok() {
        target.record_rescale(stored, format!("set replicas to {replicas}, since {reason}"));
    }
    plan.finish(result);
    Ok(())
}

impl Controller for HpaController {
    const NAME: &'static str = "hpa";
    const PAUSED_IN_RECOVERY: bool = true;
    /// Rounds that wait for a slow cluster must leave capacity for the others.
    const CONCURRENCY: usize = 128;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        changed_key(change, HPA_KIND)
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if let Some(mut stored) = self.hub.cache.value(key) {
            // An older release stored objects without defaults.
            set_defaults(&mut stored);
            if let Some(hpa) = active::<FederatedHpa>(&self.hub, &stored) {
                return self.run(key, &stored, &hpa).await.map(Some);
            }
        }
        locks::lock(&self.memories).remove(key);
        Ok(None)
    }
}
