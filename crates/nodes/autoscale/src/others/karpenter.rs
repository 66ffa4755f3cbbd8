//! Reads the rest of the limits of Karpenter's NodePools.

use std::sync::Arc;

use kogge_api::condition::READY;
use kogge_model::{Node, Resource, ResourceName, Resources, Taint, object};
use serde_json::Value;

const POOL_LABEL: &str = "karpenter.sh/nodepool";

/// The label of a node that is ready, has its devices, and has lost its startup taints.
const INITIALIZED_LABEL: &str = "karpenter.sh/initialized";

/// The further CPUs of a pool without such a limit, and those of each node below a limit of nodes.
const POOL_MILLI_CPU: i64 = 1_000_000;
const NODE_MILLI_CPU: i64 = 16_000;

/// The memory and the pods for each CPU of a pool that does not limit them.
const MEMORY_PER_CPU: i64 = 8 << 30;
const PODS_PER_CPU: i64 = 14;

pub fn node_pools() -> Resource {
    Resource::new("karpenter.sh", "v1", "NodePool", "nodepools", false)
}

pub(super) struct NodePool {
    /// Devices count only if the pool has a limit for them.
    pub rest: Resources,
    pub taints: Vec<Taint>,
    pub can_grow: bool,
    pub coming: u32,
}

impl NodePool {
    /// `None` for a pool that adds no nodes for pods: a static, unready or unreadable one.
    pub fn read(pool: &Value, nodes: &[Arc<Node>]) -> Option<Self> {
        let is_ready = object::condition(pool, READY).is_some_and(|it| it["status"] == "True");
        if !is_ready || object::is_deleting(pool) || !pool["spec"]["replicas"].is_null() {
            return None;
        }
        let used = Resources::from_value(&pool["status"]["resources"]).ok()?;
        let mut rest = Resources::from_value(&pool["spec"]["limits"]).ok()?;
        rest.subtract(&used);
        rest.raise_to(&Resources::default());
        let limit =
            |name: &ResourceName| pool["spec"]["limits"].get(name.as_str()).map(|_| rest.get(name));
        let count = ResourceName::of("nodes");
        let by_nodes = limit(&count).map(|it| it.saturating_mul(NODE_MILLI_CPU));
        let cpu = limit(&ResourceName::Cpu).into_iter().chain(by_nodes).min();
        let cpu = cpu.unwrap_or(POOL_MILLI_CPU);
        let or_by_cpu = |name: ResourceName, each: i64| {
            let amount = limit(&name).unwrap_or((cpu / 1000).saturating_mul(each));
            (name, amount)
        };
        let amounts = [
            (ResourceName::Cpu, cpu),
            or_by_cpu(ResourceName::Memory, MEMORY_PER_CPU),
            or_by_cpu(ResourceName::EphemeralStorage, MEMORY_PER_CPU),
            or_by_cpu(ResourceName::Pods, PODS_PER_CPU),
        ];
        for (name, amount) in &amounts {
            rest.set(name, *amount);
        }
        rest.set(&count, 0);
        let name = object::name(pool);
        let own =
            nodes.iter().filter(|node| node.labels.get(POOL_LABEL).is_some_and(|it| it == name));
        let ready = own.filter(|it| it.labels.contains_key(INITIALIZED_LABEL)).count();
        let ready = i64::try_from(ready).ok()?;
        let taints = object::items(pool, "/spec/template/spec/taints").iter();
        Some(Self {
            rest,
            taints: taints.map(Taint::from_value).collect::<Result<_, _>>().ok()?,
            can_grow: amounts.iter().all(|(_, amount)| *amount > 0),
            coming: u32::try_from(used.get(&count) - ready).unwrap_or(0),
        })
    }
}
