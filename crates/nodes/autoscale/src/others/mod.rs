//! The node autoscalers that run on a cluster besides kogge's, and the nodes that they may add.
//!
//! `status` reads the ConfigMap of cluster-autoscaler, which GKE and AKS write too. `karpenter`
//! reads NodePools. Both are estimates, so a pod is left to another autoscaler for a limited time.

mod karpenter;
mod status;

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kogge_api::nodes::FreeCapacity;
use kogge_model::{Node, Pod, ResourceName, Resources, Taint};
use serde_json::Value;

pub use self::{
    karpenter::node_pools,
    status::{STATUS_CONFIG_MAP, scaled_groups},
};
use crate::plan::takes_any_pod;

/// A node has the first of these taints while cluster-autoscaler removes it, and the others while it
/// starts, fails or is cordoned.
const PASSING_TAINTS: [&str; 2] = ["ToBeDeletedByClusterAutoscaler", "node.kubernetes.io/"];

/// The time in which another autoscaler delivers a node that it has requested.
const DELIVERY_TIME: SignedDuration = SignedDuration::from_mins(5);

/// The time in which the status shows a request. cluster-autoscaler runs every ten seconds.
const REQUEST_TIME: SignedDuration = SignedDuration::from_secs(40);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Others {
    pools: Vec<Pool>,
    /// No node takes an ordinary pod. Without a guess, such a cluster would never get a pod, and never grow.
    lacks_nodes: bool,
}

/// A node group of cluster-autoscaler, or a NodePool.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pool {
    autoscaler: &'static str,
    /// Empty for a NodePool.
    id: String,
    shape: Shape,
    /// Requested nodes that are not ready yet.
    coming: u32,
    /// Nodes that it may still request.
    growth: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Shape {
    /// The group has no node that shows its size.
    Unknown,
    Like(Arc<Node>),
    /// Karpenter chooses the size, so the rest of its limits stands for one large node.
    Any {
        rest: Resources,
        taints: Vec<Taint>,
    },
}

impl Others {
    /// `statuses` has the ConfigMaps [`STATUS_CONFIG_MAP`], and `pools` the objects of [`node_pools`].
    pub fn read(statuses: &[Value], pools: &[Value], nodes: &[Arc<Node>], now: Timestamp) -> Self {
        let groups = statuses.iter().flat_map(|it| status::groups(it, now));
        let groups = groups.map(|group| Pool {
            autoscaler: "cluster-autoscaler",
            shape: group.sample(nodes).map_or(Shape::Unknown, Shape::Like),
            coming: group.coming,
            growth: group.growth,
            id: group.id,
        });
        let pools = pools.iter().filter_map(|it| karpenter::NodePool::read(it, nodes));
        let pools = pools.map(|pool| Pool {
            autoscaler: "Karpenter",
            id: String::new(),
            growth: pool.can_grow.into(),
            coming: pool.coming,
            shape: Shape::Any { rest: pool.rest, taints: pool.taints },
        });
        let lacks_nodes = !nodes.iter().any(|it| it.ready && takes_any_pod(it));
        Self { pools: groups.chain(pools).collect(), lacks_nodes }
    }

    /// Gives each group that has scaled to zero the shape of its last node.
    #[must_use]
    pub fn remembering(mut self, before: &Self) -> Self {
        for pool in self.pools.iter_mut().filter(|it| it.shape == Shape::Unknown) {
            let earlier = before.pools.iter().find(|it| it.id == pool.id).map(|it| &it.shape);
            if let Some(Shape::Like(last)) = earlier {
                let mut node = Node { unschedulable: false, ..Node::clone(last) };
                node.taints
                    .retain(|taint| !PASSING_TAINTS.iter().any(|it| taint.key.starts_with(it)));
                pool.shape = Shape::Like(node.into());
            }
        }
        self
    }

    pub fn names(&self) -> Vec<&'static str> {
        let mut names: Vec<_> = self.pools.iter().map(|it| it.autoscaler).collect();
        names.dedup();
        names
    }

    /// Returns the autoscaler that is expected to add a node for a waiting pod.
    pub(crate) fn serving(&self, pod: &Pod, now: Timestamp) -> Option<&'static str> {
        let age = now.duration_since(pod.created);
        let suits = |pool: &&Pool| match &pool.shape {
            Shape::Unknown => true,
            Shape::Like(node) => {
                node.allocatable.covers(&pod.spec.requests)
                    && pod.spec.selects(node)
                    && pod.spec.untolerated(&node.taints).is_none()
            }
            Shape::Any { taints, .. } => pod.spec.untolerated(taints).is_none(),
        };
        let is_busy = |pool: &&Pool| {
            (pool.growth > 0 && age < REQUEST_TIME) || (pool.coming > 0 && age < DELIVERY_TIME)
        };
        self.pools.iter().filter(is_busy).find(suits).map(|it| it.autoscaler)
    }

    /// Returns the coming and possible nodes that take any pod.
    pub(crate) fn capacity(&self) -> impl Iterator<Item = FreeCapacity> {
        let nodes = |pool: &Pool| {
            let (free, taints, coming) = match &pool.shape {
                Shape::Unknown if self.lacks_nodes => (small_node(), &[][..], pool.coming),
                Shape::Unknown => return None,
                Shape::Like(node) => (node.allocatable.clone(), &node.taints[..], pool.coming),
                Shape::Any { rest, taints } => (rest.clone(), &taints[..], 0),
            };
            let entry =
                |(nodes, unpaid)| FreeCapacity { free: free.clone(), nodes, unpaid, price: None };
            let is_open = kogge_model::PodSpec::default().untolerated(taints).is_none();
            is_open.then(|| [(coming, false), (pool.growth, true)].map(entry))
        };
        self.pools.iter().filter_map(nodes).flatten()
    }
}

/// About the size of the default nodes of GKE and AKS.
fn small_node() -> Resources {
    let mut size = Resources::new(2_000, 4 << 30);
    size.set(&ResourceName::Pods, 30);
    size
}
