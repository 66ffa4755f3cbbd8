//! The desired state of a cluster, built from the hub's messages. No IO.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::fleet::AgentTimes;
use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::link::{Data, Desired, Propagation, Work};

/// Applies messages as the agent does: a new work counts at once. Works that a new set lacks are
/// removed when that set is complete.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct DesiredSet {
    pub hub: String,
    works: BTreeMap<ObjectKey, Arc<Work>>,
    autoscalers: BTreeMap<String, Value>,
    times: Option<AgentTimes>,
    /// The namespaces that are ahead by the hub's last message.
    ahead: BTreeSet<String>,
    /// Deleted objects whose pods stay. The agent may restart before it has deleted them.
    orphaning: BTreeSet<ObjectKey>,
    /// The keys of a new set that is not complete yet.
    pass: Option<BTreeSet<ObjectKey>>,
    /// The set has been complete at least once. Until then it is neither stored nor sent.
    complete: bool,
    /// The number of changes to store.
    changes: u64,
}

/// The content of the file.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StoredSet {
    hub: String,
    works: Vec<Arc<Work>>,
    autoscalers: BTreeMap<String, Value>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    times: Option<AgentTimes>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    orphaning: BTreeSet<ObjectKey>,
}

impl DesiredSet {
    pub fn new(hub: &str) -> Self {
        Self { hub: hub.to_owned(), ..Self::default() }
    }

    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Sorted by key.
    pub fn works(&self) -> Vec<Arc<Work>> {
        self.works.values().cloned().collect()
    }

    pub fn apply(&mut self, desired: &Desired) {
        self.changes += u64::from(self.update(desired));
    }

    /// Returns whether there is a change to store.
    fn update(&mut self, desired: &Desired) -> bool {
        match desired {
            Desired::Begin { .. } => self.pass = Some(BTreeSet::new()),
            Desired::Remove { key, propagation: Propagation::Orphan, .. } => {
                self.pass.iter_mut().for_each(|it| it.extend([key.clone()]));
                self.works.remove(key);
                return self.orphaning.insert(key.clone()) && self.complete;
            }
            Desired::Put(work) => {
                self.orphaning.remove(&work.key);
                if let Some(pass) = &mut self.pass {
                    pass.insert(work.key.clone());
                }
                let before = self.works.insert(work.key.clone(), work.clone());
                return self.complete && before.as_ref() != Some(work);
            }
            Desired::Remove { key, .. } | Desired::Release { key, .. } => {
                if let Some(pass) = &mut self.pass {
                    pass.remove(key);
                }
                return self.works.remove(key).is_some() && self.complete;
            }
            Desired::Complete => {
                if let Some(pass) = self.pass.take() {
                    self.works.retain(|key, _| pass.contains(key));
                    self.orphaning.retain(|key| pass.contains(key));
                }
                if let Some(times) = &mut self.times {
                    times.ahead.clone_from(&self.ahead);
                }
                self.complete = true;
                return true;
            }
            Desired::Autoscalers(all) => {
                let is_new = self.autoscalers != *all;
                self.autoscalers.clone_from(all);
                return self.complete && is_new;
            }
            // An agent that restarts without its hub must not scale again.
            Desired::ReadOnly { .. } => {
                return !std::mem::take(&mut self.autoscalers).is_empty() && self.complete;
            }
            Desired::Times(times) => {
                self.ahead.clone_from(&times.ahead);
                let mut times = times.clone();
                // Until the new set is complete, a held namespace may still have the works of a backup.
                if let Some(before) = self.times.as_ref().filter(|_| self.pass.is_some()) {
                    times.ahead.extend(before.ahead.iter().cloned());
                }
                return self.times.replace(times.clone()) != Some(times) && self.complete;
            }
            Desired::DeletionsApproved
            | Desired::Cause { .. }
            | Desired::Watch { .. }
            | Desired::Sharing(_) => {}
        }
        false
    }

    /// The messages from which an agent builds this set. Empty if the set has never been complete.
    pub fn messages(&self) -> Vec<Desired> {
        if !self.complete {
            return Vec::new();
        }
        let mut messages = vec![Desired::Begin { hub: self.hub.clone() }];
        messages.extend(self.times.clone().map(Desired::Times));
        messages.extend(self.works.values().cloned().map(Desired::Put));
        let asked = true;
        let propagation = Propagation::Orphan;
        let data = Data::Deleted;
        let keys = self.orphaning.iter().cloned();
        messages.extend(keys.map(|key| Desired::Remove { key, asked, propagation, data }));
        messages.push(Desired::Autoscalers(self.autoscalers.clone()));
        messages.push(Desired::Complete);
        messages
    }

    /// The content for the file. `None` if the set has never been complete.
    pub fn to_stored(&self) -> Option<StoredSet> {
        self.complete.then(|| StoredSet {
            hub: self.hub.clone(),
            works: self.works(),
            autoscalers: self.autoscalers.clone(),
            times: self.times.clone(),
            orphaning: self.orphaning.clone(),
        })
    }
}

impl From<StoredSet> for DesiredSet {
    fn from(stored: StoredSet) -> Self {
        Self {
            hub: stored.hub,
            works: stored.works.into_iter().map(|it| (it.key.clone(), it)).collect(),
            autoscalers: stored.autoscalers,
            ahead: stored.times.as_ref().map(|it| it.ahead.clone()).unwrap_or_default(),
            times: stored.times,
            orphaning: stored.orphaning,
            pass: None,
            complete: true,
            changes: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_hold_ends_only_with_a_complete_set() {
        let held = AgentTimes::default().with_ahead(["shop".to_owned()].into());
        let begin = Desired::Begin { hub: "hub".to_owned() };
        let free = Desired::Times(AgentTimes::default());
        let mut set = DesiredSet::new("hub");
        for message in [&begin, &Desired::Times(held.clone()), &Desired::Complete, &begin, &free] {
            set.apply(message);
        }
        assert!(set.messages().contains(&Desired::Times(held)));
        set.apply(&Desired::Complete);
        assert!(set.messages().contains(&free));
    }
}
