//! The namespaces in which the agent applies and deletes nothing: those whose data is being restored, and
//! those that are ahead of a restored hub.

use std::collections::BTreeSet;

use kogge_model::ObjectKey;
use kogge_sync::gate::{self, Held, Hold, Request, Wait};

use super::State;

impl State {
    pub(super) fn wait_of(&self, key: &ObjectKey) -> Option<Wait> {
        match self.standing.hold_of(key) {
            Some(message) => Some(Wait::NotAccepted(message.clone())),
            None => gate::decide(&self.standing, Request::repair_in(&key.namespace)).err(),
        }
    }

    pub(super) fn set_paused(&mut self, paused: BTreeSet<String>) {
        let changed = &self.standing.paused ^ &paused;
        self.standing.paused = paused;
        self.forget_applies(&changed);
    }

    /// A hold ends only with a complete set. Before that the agent may still have the works of the backup.
    pub(super) fn update_held(&mut self) {
        let before = self.standing.ahead.pop().map(|it| it.held.namespaces).unwrap_or_default();
        let namespaces =
            if self.pass.is_some() { &before | &self.ahead } else { self.ahead.clone() };
        let changed = &before ^ &namespaces;
        if !namespaces.is_empty() {
            let message = format!(
                "{} may run a newer release than the restored hub would give it, so this namespace gets \
                 no changes there until its rollout reaches the cluster again",
                self.standing.cluster
            );
            let held = Held { namespaces, ..Held::default() };
            self.standing.ahead.push(Hold { held, message: message.into() });
        }
        self.forget_applies(&changed);
    }

    /// During a pause no object counts as applied, so that no failover takes its unready pods for a fault.
    /// After it the agent applies all again, since a restore may have changed any of them.
    fn forget_applies(&mut self, namespaces: &BTreeSet<String>) {
        if namespaces.is_empty() {
            return;
        }
        for (key, tracked) in &mut self.objects {
            if namespaces.contains(&key.namespace) && !tracked.has_finished {
                tracked.applied = None;
            }
        }
        self.enqueue_all();
    }
}
