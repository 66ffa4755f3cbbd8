//! The faults of workloads' pods, by cluster.
//!
//! An agent sends all its faults with the state of its cluster. So none is left over after a lost
//! report, a restart of the agent, or its return to an older release.

use std::collections::BTreeMap;

use kogge_agent::link::ClusterState;
use kogge_model::ObjectKey;
use kogge_sync::fault::Fault;

#[derive(Default)]
pub(super) struct ClusterFaults(BTreeMap<String, BTreeMap<ObjectKey, Fault>>);

impl ClusterFaults {
    /// Moves the faults out of a cluster's state. Returns the workloads whose fault has changed.
    pub fn take_from(&mut self, cluster: &str, state: &mut ClusterState) -> Vec<ObjectKey> {
        let faults = std::mem::take(&mut state.faults);
        // An agent that has just started has not listed its pods and workloads yet.
        let has_listed_pods = state.free_capacity.is_some() || state.cuts.lacks_capacity;
        if !has_listed_pods || state.owned.is_none() {
            return Vec::new();
        }
        let after: BTreeMap<_, _> = faults.into_iter().map(|it| (it.key, it.fault)).collect();
        let before = self.0.remove(cluster).unwrap_or_default();
        let ended = before.keys().filter(|it| !after.contains_key(*it));
        let new = after
            .iter()
            .filter(|(key, fault)| before.get(*key) != Some(*fault))
            .map(|(key, _)| key);
        let changed = ended.chain(new).cloned().collect();
        self.0.insert(cluster.to_owned(), after);
        changed
    }

    pub fn get(&self, cluster: &str, workload: &ObjectKey) -> Option<Fault> {
        self.0.get(cluster)?.get(workload).cloned()
    }

    pub fn forget(&mut self, cluster: &str) {
        self.0.remove(cluster);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the state of an agent that has listed everything, with these fields added.
    fn state(fields: &Value) -> ClusterState {
        let listed =
            ClusterState { free_capacity: Some(Vec::new()), owned: Some(1), ..Default::default() };
        let mut state = json!(listed);
        assert_eq!(state.get("faults"), None, "as older agents send it");
        state.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        serde_json::from_value(state).unwrap()
    }

    #[test]
    fn fault_outlasts_the_start_of_an_agent_and_ends_with_its_next_complete_report() {
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        let faulty = json!({"faults": [{"key": web, "fault": {"reason": "OOMKilled", "later": 1}}],
            "ofLaterRelease": true});
        let mut faults = ClusterFaults::default();
        let mut record = |fields: &Value| {
            let changed = faults.take_from("eu", &mut state(fields));
            (changed.len(), faults.get("eu", &web).is_some())
        };
        assert_eq!(record(&faulty), (1, true));
        assert_eq!(record(&faulty), (0, true));
        assert_eq!(record(&json!({"owned": null})), (0, true));
        assert_eq!(record(&json!({})), (1, false));
    }
}
