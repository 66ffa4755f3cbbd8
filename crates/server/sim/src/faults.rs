//! Faults that tests and users inject into a running simulator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::sync::watch;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct State {
    /// Nodes whose kubelet has stopped.
    pub dead: BTreeSet<String>,
    /// Groups that get no more nodes.
    pub out_of_stock: BTreeSet<String>,
    /// Time that new nodes take to appear, by group.
    pub node_delay: BTreeMap<String, Duration>,
}

/// The injected faults. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Faults(Arc<watch::Sender<State>>);

impl Faults {
    /// Stops the node's kubelet: it renews no lease, and starts and stops no pods. `false` starts
    /// it again.
    pub fn set_node_dead(&self, node: &str, is_dead: bool) {
        self.0.send_modify(|it| set_contains(&mut it.dead, node, is_dead));
    }

    /// Stops the group from getting new nodes. Its existing nodes stay.
    pub fn set_out_of_stock(&self, group: &str, is_out: bool) {
        self.0.send_modify(|it| set_contains(&mut it.out_of_stock, group, is_out));
    }

    /// Delays new nodes of the group by this time.
    pub fn delay_nodes(&self, group: &str, delay: Duration) {
        self.0.send_modify(|it| {
            it.node_delay.insert(group.to_owned(), delay);
        });
    }

    pub(crate) fn state(&self) -> State {
        self.0.borrow().clone()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<State> {
        self.0.subscribe()
    }
}

fn set_contains(set: &mut BTreeSet<String>, name: &str, contains: bool) {
    if contains {
        set.insert(name.to_owned());
    } else {
        set.remove(name);
    }
}
