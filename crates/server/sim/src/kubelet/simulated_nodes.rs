//! The simulated nodes and their addresses, shared between `nodes` and the kubelet.

use std::{collections::BTreeMap, sync::Arc};

use tokio::sync::watch;

use crate::Faults;

/// The address of each simulated node, by name. Clones share the same nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct SimulatedNodes(Arc<watch::Sender<BTreeMap<String, String>>>);

impl SimulatedNodes {
    /// Replaces all nodes. Watchers are notified only if a node is new.
    pub fn set(&self, nodes: BTreeMap<String, String>) {
        self.0.send_if_modified(|known| {
            let has_new = nodes.keys().any(|it| !known.contains_key(it));
            *known = nodes;
            has_new
        });
    }

    /// Adds a node that is about to be created. Watchers are not notified, since no pod can be on
    /// it yet.
    pub fn add(&self, name: &str, address: &str) {
        self.0.send_if_modified(|known| {
            known.insert(name.to_owned(), address.to_owned());
            false
        });
    }

    pub fn address(&self, name: &str) -> Option<String> {
        self.0.borrow().get(name).cloned()
    }

    /// Whether the node is simulated and its kubelet runs.
    pub fn is_running(&self, name: &str, faults: &Faults) -> bool {
        self.0.borrow().contains_key(name) && !faults.state().dead.contains(name)
    }

    pub fn watch(&self) -> watch::Receiver<BTreeMap<String, String>> {
        self.0.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchers_are_notified_only_of_new_nodes() {
        let simulated = SimulatedNodes::default();
        let watcher = simulated.watch();
        let nodes = |names: &[&str]| {
            names.iter().map(|it| ((*it).to_owned(), "172.16.0.1".to_owned())).collect()
        };
        simulated.add("a", "172.16.0.1");
        simulated.set(nodes(&["a"]));
        assert!(!watcher.has_changed().unwrap());
        simulated.set(nodes(&[]));
        assert!(!watcher.has_changed().unwrap());
        simulated.set(nodes(&["b"]));
        assert!(watcher.has_changed().unwrap());
        assert_eq!(simulated.address("b").as_deref(), Some("172.16.0.1"));
    }
}
