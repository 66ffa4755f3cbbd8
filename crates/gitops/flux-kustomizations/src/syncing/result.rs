//! The attempts of a sync that waits, and the status that each attempt reports.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Message, ObjectMeta,
    flux::{SyncPart, SyncPhase},
    reason,
};
use kogge_argo::sync::{Next, run};
use kogge_model::{ObjectKey, command, object, text::list};
use kogge_sync::{gate::Request, inventory::Id};

use super::{Run, Stop};
use crate::{
    apply::{Refused, Scope},
    decide::{Attempt, Outcome},
    inventory::entries,
};

/// The time between two attempts after a sync has failed. They only compare the objects.
pub(super) const AFTER_FAILURE: Duration = Duration::from_mins(3);
const MAX_OUT_OF_SYNC: usize = 100;
const MOST_NAMED: usize = 5;

impl Run<'_> {
    pub(super) fn await_earlier_hooks(&self) -> Attempt {
        let sync = &self.hooks.sync;
        let running = sync.hooks.iter().filter(|it| run::is_running(it));
        let names = list(running.filter_map(|it| crate::inventory::key(&it.object)), MOST_NAMED);
        let message = format!("the sync waits for a hook of {}: {names}", sync.revision);
        self.waiting(message, sync.started_at.unwrap_or_default())
    }

    pub(super) async fn await_retry(&mut self, time: Timestamp) -> Result<Attempt, Stop> {
        self.hooks.clean_up().await?;
        let message = self.hooks.sync.message.clone();
        let recheck = Duration::try_from(time.duration_since(self.hooks.now())).ok();
        Ok(Attempt {
            recheck,
            ..Attempt::blocked(self.version.revision, reason::SYNC_FAILED, message)
        })
    }

    pub(super) async fn await_approval(&mut self) -> Result<Attempt, Stop> {
        self.end_repairs().await?;
        self.hooks.clean_up().await?;
        let changed = self.differences().await?;
        let prunes = self.applier().kustomization.spec.prune;
        let pruned = if prunes { self.extraneous() } else { Vec::new() };
        let keys = |ids: &[String]| -> Vec<String> {
            ids.iter().filter_map(|id| Some(Id::parse(id)?.key().to_string())).collect()
        };
        let steps = self.steps.iter().filter(|it| it.at.part <= SyncPart::PostSync);
        let hooks = steps.flat_map(|it| &it.hooks).filter(|_| !self.goes_back).map(|at| {
            let hook = &self.all[*at].value;
            format!("{}{}", ObjectKey::of(hook), object::text(hook, "/metadata/generateName"))
        });
        let parts =
            [("apply", keys(&changed)), ("delete", keys(&pruned)), ("run", hooks.collect())];
        let parts: Vec<String> = parts
            .iter()
            .filter(|(_, names)| !names.is_empty())
            .map(|(verb, names)| format!("{verb} {}", list(names, MOST_NAMED)))
            .collect();
        let effect =
            if parts.is_empty() { "change no object".to_owned() } else { parts.join("; ") };
        let revision = self.version.revision;
        let mut cause = format!("the sync of {revision} waits for an approval, and would {effect}");
        if self.hooks.sync.phase == Some(SyncPhase::Failed) {
            cause.push_str(&format!("; the last sync is incomplete: {}", self.hooks.sync.message));
        }
        let to = &self.applier().to;
        let unapproved_sync = Some(self.with_approval(cause, "start it"));
        let wait = to.admit(Request { unapproved_sync, ..to.version.into() }).err();
        Err(Refused::Waits(wait.expect("the gate holds an unapproved sync")).into())
    }

    pub(super) fn with_approval(&self, cause: String, goal: &str) -> Message {
        let ObjectMeta { name, namespace, .. } = &self.applier().kustomization.metadata;
        Message::from(cause)
            .to(goal, command!("kogge approve kustomization/{} -n {}", name, namespace))
    }

    async fn differences(&mut self) -> Result<Vec<String>, Refused> {
        self.hooks.applier.scope = Scope::Recorded;
        self.applier().differences(self.version.rendered).await
    }

    /// Adds the status of the sync and the inventory to the attempt that ends now.
    pub(super) async fn with_status(mut self, attempt: Attempt) -> Attempt {
        let attempt = match self.settled.take() {
            Some(pruned) => {
                Attempt { outcome: attempt.outcome, recheck: attempt.recheck, ..pruned }
            }
            None => attempt,
        };
        let is_same = self.render.is_of(&self.hooks.sync);
        if is_same {
            self.hooks.sync.digest.clone_from(&self.render.digest);
            self.hooks.sync.inputs.clone_from(&self.render.inputs);
        }
        self.compare(&attempt).await;
        let can_start = match self.hooks.sync.phase {
            _ if !is_same => !self.rules.policy.is_automated,
            Some(SyncPhase::Running) => false,
            Some(SyncPhase::Succeeded) => !self.hooks.sync.out_of_sync.is_empty(),
            _ => true,
        };
        let mut sync = self.hooks.sync;
        sync.approval = if can_start { self.render.next_id(&sync) } else { String::new() };
        let is_recorded = attempt.applied.is_some()
            || self.hooks.inventory != entries(self.hooks.applier.kustomization);
        let inventory = is_recorded.then_some(self.hooks.inventory);
        Attempt { sync: Some(sync), inventory, ..attempt }
    }

    /// Finds the objects that are out of sync. If the cluster does not answer, the last list stays.
    async fn compare(&mut self, attempt: &Attempt) {
        let before = self.applier().kustomization.status.sync.as_ref();
        let is_polling =
            matches!(attempt.outcome, Outcome::Waiting(_)) && before == Some(&self.hooks.sync);
        if is_polling || self.applier().is_untouched {
            return;
        }
        let is_applied = self.rules.policy.self_heals
            && attempt.applied.is_some()
            && self.decide() == Next::Rest;
        let found = if is_applied { Ok(Vec::new()) } else { self.differences().await };
        let Ok(mut ids) = found else { return self.applier().to.check_again() };
        ids.extend(self.extraneous());
        ids.sort();
        ids.truncate(MAX_OUT_OF_SYNC);
        self.hooks.sync.out_of_sync = ids;
    }
}
