//! Removes the objects of an Application wave by wave, from the highest down.
//!
//! An operator in an early wave has to outlive the objects with its finalizer. No record is needed: the
//! inventory keeps the objects that are being deleted for as long as others wait for them.

use std::time::Duration;

use kogge_api::flux::InventoryEntry;
use kogge_model::{ObjectKey, json::time, object};
use kogge_sync::{gate::Change, removal::LONGEST_WAIT};
use serde_json::Value;

use crate::{
    apply::Applier,
    decide::{Attempt, Outcome},
    inventory,
    prune::Pruned,
    pruning::is_own,
    sandbox::Setting,
};

/// The deletions that wait for a higher wave.
#[derive(Debug, PartialEq)]
pub(crate) struct Postponed {
    pub entries: Vec<InventoryEntry>,
    /// An object of that wave.
    pub awaited: ObjectKey,
}

impl Postponed {
    /// The time between two checks.
    pub const PAUSE: Duration = Duration::from_secs(2);

    pub fn attempt(&self, revision: &str) -> Attempt {
        let message = format!("the removal of the next wave waits until {} is gone", self.awaited);
        Attempt { recheck: Some(Self::PAUSE), ..Attempt::of(revision, Outcome::Waiting(message)) }
    }
}

impl Applier<'_> {
    fn goes_by_waves(&self) -> bool {
        // A plan shows all deletions, and an undo passes a freeze only in one attempt.
        super::options_of(self.kustomization).is_some()
            && matches!(self.controller.setting, Setting::Hub)
            && self.to.version != Change::Undo
    }

    fn live(&self, entry: &InventoryEntry) -> Option<Value> {
        self.to.value(&inventory::key(entry)?)
    }

    /// Takes the objects that are being deleted already out of a plan, so that no guard counts them again.
    pub(crate) fn skip_ending(&self, plan: &mut Pruned) {
        if self.goes_by_waves() {
            plan.delete.retain(|it| !self.live(it).is_some_and(|live| object::is_deleting(&live)));
        }
    }

    /// Leaves only the deletions of the highest wave in a plan. `departed` has all objects that go.
    pub(crate) fn postpone_lower_waves(&self, plan: &mut Pruned, departed: &[InventoryEntry]) {
        if !self.goes_by_waves() {
            return;
        }
        let now = (self.hub.now)();
        let is_ending = |live: Value| {
            let since = time(&live["metadata"]["deletionTimestamp"]);
            since.is_some_and(|it| it + LONGEST_WAIT > now) && is_own(&self.to, &live, self.me)
        };
        let ending = departed.iter().filter(|it| self.live(it).is_some_and(is_ending));
        let going: Vec<InventoryEntry> = ending.chain(&plan.delete).cloned().collect();
        // A Namespace or a definition goes with the last wave, since it stays while it has content.
        let wave = |entry: &InventoryEntry| {
            inventory::key(entry).filter(|it| !it.is_namespace() && !it.is_definition())?;
            self.live(entry).map(|it| kogge_argo::sync::wave(&it))
        };
        let Some(first) = going.iter().max_by_key(|it| wave(it)) else { return };
        let highest = wave(first);
        if plan.delete.iter().filter_map(wave).all(|it| Some(it) == highest) {
            return;
        }
        let entries = plan.delete.extract_if(.., |it| wave(it) != highest).collect();
        plan.postponed = inventory::key(first).map(|awaited| Postponed { entries, awaited });
        plan.keep.extend(going);
        plan.keep.sort();
        plan.keep.dedup();
    }
}
