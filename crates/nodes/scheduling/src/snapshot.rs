//! Nodes with their pods at one moment. A clone shares all nodes until it changes them.

use kogge_model::{Node, Phase, Pod, Resources};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A node with its pods.
#[derive(Debug, Clone)]
pub struct NodeInfo {
    pub node: Arc<Node>,
    /// Without finished pods.
    pub pods: Vec<Arc<Pod>>,
    /// Free resources. Negative if the node is overcommitted.
    pub free: Resources,
}

/// All nodes. A clone copies one pointer for each node.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// In the order given. Other functions refer to a node by its index here.
    pub nodes: Vec<Arc<NodeInfo>>,
    /// Whether any pod has an anti-affinity. If not, the search for such pods is skipped.
    pub(crate) has_anti_affinity: bool,
}

impl Snapshot {
    /// Creates a snapshot of `nodes` with the `pods` that are bound to them.
    pub fn new(nodes: Vec<Node>, pods: &[Arc<Pod>]) -> Self {
        let mut all = Self::default();
        for node in nodes {
            all.add_node(Arc::new(node));
        }
        let at: BTreeMap<String, usize> =
            all.nodes.iter().enumerate().map(|(i, p)| (p.node.name.clone(), i)).collect();
        for pod in pods.iter().filter(|p| p.phase != Phase::Finished) {
            if let Some(at) = pod.node.as_ref().and_then(|n| at.get(n)) {
                all.bind(*at, pod.clone());
            }
        }
        all
    }

    /// Adds an empty node at the end.
    pub fn add_node(&mut self, node: Arc<Node>) {
        let free = node.allocatable.clone();
        self.nodes.push(Arc::new(NodeInfo { node, pods: Vec::new(), free }));
    }

    /// Places `pod` on the node at index `at` without any check.
    pub fn bind(&mut self, at: usize, pod: Arc<Pod>) {
        self.has_anti_affinity |= !pod.spec.pod_anti_affinity.is_empty();
        let info = Arc::make_mut(&mut self.nodes[at]);
        info.free.subtract(&pod.spec.requests);
        info.pods.push(pod);
    }
}
