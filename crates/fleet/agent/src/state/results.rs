//! Results of steps.

use kogge_model::ObjectKey;
use kogge_sync::cluster_fields::Scaler;
use tokio::time::Instant;

use super::{State, events::report_status};
use crate::{
    effects::{ApplyResult, EffectResult, FailureKind},
    heal_backoff::HealBackoff,
    link::{Outcome, Report},
    tracked_object::{Applied, Content, Live, Meta, TrackedObject},
};

impl State {
    pub fn on_result(&mut self, key: &ObjectKey, done: EffectResult) {
        self.verifying.remove(key);
        let Some(tracked) = self.objects.get_mut(key) else { return };
        tracked.in_flight = false;
        tracked.in_conflict = done.is_conflict();
        if has_latest_change(tracked, &done) {
            tracked.request = None;
        }
        let mut generation = 0;
        let mut scaled = false;
        let report = match done {
            EffectResult::Applied(done) => {
                generation = done.meta.generation;
                scaled = done.scaler != Scaler::None || done.keeps_replicas;
                self.on_apply_result(key, done).map(|hash| (hash, Outcome::Applied))
            }
            EffectResult::Ensured { hash } => {
                tracked.applied =
                    Some(Applied { hash: hash.clone(), fields: None, scaler: Scaler::None });
                tracked.succeeded();
                Some((hash, Outcome::Applied))
            }
            EffectResult::Conflict { hash, message } => {
                // Nothing was repaired: the other object stays.
                tracked.pending_repair = None;
                tracked.failed(Instant::now());
                Some((hash, Outcome::Conflict(message)))
            }
            EffectResult::Failed { hash, message, fault } => {
                tracked.failed(Instant::now());
                tracked.obstacle = tracked.desired.is_none().then(|| message.as_str().into());
                let is_reported = is_reported(fault, tracked.failures);
                if fault == FailureKind::NotFound {
                    self.recheck_namespace(key);
                }
                is_reported.then_some((hash, Outcome::Failed(message)))
            }
            EffectResult::Deleted { uid } => {
                tracked.mark_deleting(&uid);
                tracked.succeeded();
                None
            }
            EffectResult::Left { meta } => {
                tracked.is_spared = meta.content == Content::Custom;
                let version = meta.version;
                tracked.observe(Live::Present(meta), version);
                tracked.succeeded();
                None
            }
            EffectResult::InUse { message } => {
                // The search is expensive, so its retries start after seconds.
                tracked.failures = tracked.failures.max(4);
                tracked.obstacle = Some(message.as_str().into());
                tracked.failed(Instant::now());
                Some((String::new(), Outcome::Conflict(message)))
            }
        };
        if let Some((hash, outcome)) = report {
            let key = key.clone();
            self.link.report(Report::Applied { key, hash, generation, outcome, scaled });
        }
        if let Some(at) = self.objects.get(key).and_then(|it| it.retry_at) {
            self.retries.insert((at, key.clone()));
        }
        self.enqueue(key);
    }

    /// Returns the hash of the work if the hub needs a report.
    fn on_apply_result(&mut self, key: &ObjectKey, done: ApplyResult) -> Option<String> {
        let ApplyResult { hash, meta, scaler, overruled, other_ports, status, .. } = done;
        let tracked = self.objects.get_mut(key)?;
        let now = Applied { hash: hash.clone(), fields: meta.fields.clone(), scaler };
        let before = tracked.applied.replace(now);
        let is_new = before.as_ref().is_none_or(|it| it.hash != hash);
        let is_changed = is_new || before.is_some_and(|it| it.scaler != scaler);
        let Meta { generation, replicas, version, .. } = meta;
        let is_latest = tracked.newest <= version;
        tracked.observe(Live::Present(meta), version);
        if is_latest && tracked.desired.is_some() {
            report_status(&*self.link, key, tracked, generation, replicas, status.as_ref());
        }
        let is_younger =
            generation < std::mem::replace(&mut tracked.applied_generation, generation);
        let is_reported = is_changed || is_younger || tracked.failures > 0 || done.keeps_replicas;
        tracked.is_overruled = !overruled.is_empty();
        tracked.succeeded();
        if done.kept_everything {
            tracked.pending_repair = None;
            tracked.contest = None;
            tracked.heal_backoff = HealBackoff::default();
        }
        self.report_repair(key);
        if is_new {
            self.report_overruled(key, &overruled);
            self.report_ports(key, &other_ports);
        }
        is_reported.then_some(hash)
    }

    /// The agent does not watch a namespace that somebody else created. A failed apply inside it
    /// shows that the namespace is gone.
    fn recheck_namespace(&mut self, of: &ObjectKey) {
        let key = ObjectKey::new("", "Namespace", "", &of.namespace);
        let Some(namespace) = self.objects.get_mut(&key) else { return };
        if namespace.live == Live::Absent && !namespace.in_flight {
            namespace.applied = None;
            self.enqueue(&key);
        }
    }
}

fn is_reported(fault: FailureKind, failures: u32) -> bool {
    match fault {
        // A missing namespace or kind usually appears within moments, so the first three failures
        // are not reported.
        FailureKind::NotFound => failures > 3,
        // The cluster did not refuse the object. The retry uses a new connection.
        FailureKind::Aborted => false,
        FailureKind::Refused | FailureKind::Other => true,
    }
}

/// Whether the cluster has the desired state after a step. The hub may have changed it meanwhile.
fn has_latest_change(tracked: &TrackedObject, done: &EffectResult) -> bool {
    match done {
        EffectResult::Applied(ApplyResult { hash, .. }) | EffectResult::Ensured { hash } => {
            tracked.desired.as_ref().is_some_and(|it| it.hash == *hash)
        }
        EffectResult::Deleted { .. } | EffectResult::Left { .. } => tracked.desired.is_none(),
        _ => false,
    }
}
