//! The capacity of a cluster for further pods, and the pods that will get no node on it.

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    nodes::{FreeCapacity, WorkloadPods},
    reason,
};
use kogge_model::{Node, ObjectKey, Pod, Resources, object};

use crate::{
    input::Observed,
    others::Others,
    plan::{Plan, takes_any_pod},
};

/// The age from which a pod without a node counts as waiting. The scheduler and a request for a
/// larger share of the budget need some seconds.
const WAITING_TIME: SignedDuration = SignedDuration::from_secs(20);

/// The pods of a workload are counted while one is younger than this, since the hub has reserved
/// their capacity until it sees them.
const COUNTED_TIME: SignedDuration = SignedDuration::from_secs(30);

/// The part of a plan that placement needs. The default is that of a cluster without an autoscaler.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    growth: Vec<FreeCapacity>,
    /// The reasons of the pods that get no node, by their uid. `None` if no autoscaler scales.
    refused: Option<BTreeMap<String, Arc<str>>>,
}

impl Outlook {
    pub fn of(observed: &Observed, plan: &Plan) -> Self {
        let mut refused = BTreeMap::new();
        for verdict in &plan.verdicts {
            if let Some((reason::NOT_TRIGGER_SCALE_UP, message)) = &verdict.event {
                let uids = verdict.pods.iter().map(|it| observed.pods[*it].uid.clone());
                refused.extend(uids.map(|uid| (uid, message.clone())));
            }
        }
        let growth = plan.outcomes.values().flat_map(|it| it.growth.iter().cloned());
        let scales = observed.autoscalers.values().any(|it| !it.only_reports);
        Self { growth: FreeCapacity::merge(growth), refused: scales.then_some(refused) }
    }
}

/// A cluster at one moment.
pub struct Situation<'a> {
    pub now: Timestamp,
    pub nodes: Vec<&'a Node>,
    pub pods: Vec<&'a Pod>,
    /// `None` until the agent has its autoscalers from the hub, and their first plan.
    pub outlook: Option<&'a Outlook>,
    pub others: &'a Others,
}

impl Situation<'_> {
    /// Returns the free resources of the present, coming and possible nodes that take any pod,
    /// without the space of the pods that are about to get one.
    pub fn free_capacity(&self) -> Vec<FreeCapacity> {
        let mut used: BTreeMap<&str, Resources> = BTreeMap::new();
        let mut pending: BTreeMap<&Resources, u32> = BTreeMap::new();
        for pod in &self.pods {
            if let Some(node) = &pod.node {
                used.entry(node).or_default().add(&pod.spec.requests);
            } else if pod.pending() && !pod.gated && !pod.daemon() && self.cause(pod).is_none() {
                *pending.entry(&pod.spec.requests).or_default() += 1;
            }
        }
        let present = self.nodes.iter().filter(|it| it.ready && takes_any_pod(it)).map(|node| {
            let mut free = node.allocatable.clone();
            if let Some(used) = used.get(node.name.as_str()) {
                free.subtract(used);
            }
            // An overcommitted node has no free resources, not a negative amount.
            free.raise_to(&Resources::default());
            FreeCapacity { free, nodes: 1, unpaid: false, price: None }
        });
        let own = self.outlook.into_iter().flat_map(|it| it.growth.iter().cloned());
        let mut all = FreeCapacity::merge(present.chain(own).chain(self.others.capacity()));
        for (requests, pods) in pending.into_iter().rev() {
            FreeCapacity::occupy(&mut all, requests, pods);
        }
        all
    }

    /// Counts the pods of the workloads that have a waiting or a young one, the waiting ones first.
    pub fn workloads(&self, is_wanted: impl Fn(&ObjectKey) -> bool) -> Vec<WorkloadPods> {
        let pods = || self.pods.iter().filter(|it| !it.deleting());
        let is_listed = |pod: &&&Pod| pod.pending() || self.age(pod) < COUNTED_TIME;
        let mut all: BTreeMap<_, Vec<&Pod>> =
            pods().filter(is_listed).map(|it| (workload(it), Vec::new())).collect();
        all.retain(|name, _| is_wanted(&key(*name)));
        if all.is_empty() {
            return Vec::new();
        }
        for pod in pods() {
            all.entry(workload(pod)).and_modify(|it| it.push(pod));
        }
        let mut counted: Vec<_> = all.iter().map(|(name, pods)| self.count(*name, pods)).collect();
        counted.sort_by_key(|it| it.waiting == 0);
        counted
    }

    fn count(&self, name: Workload<'_>, pods: &[&Pod]) -> WorkloadPods {
        let causes: Vec<_> = pods.iter().filter_map(|it| self.cause(it)).collect();
        let count = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        let cause = causes.first().map(ToString::to_string).unwrap_or_default();
        WorkloadPods {
            key: key(name),
            pods: count(pods.len()),
            waiting: count(causes.len()),
            rolling: pods.iter().any(|it| it.owner != pods[0].owner),
            cause,
        }
    }

    /// Returns why a pod will get no node. `None` if it has one, or may still get one.
    fn cause(&self, pod: &Pod) -> Option<Arc<str>> {
        let waits = pod.pending() && pod.unschedulable && !pod.gated && pod.nominated.is_none();
        if !waits || self.age(pod) < WAITING_TIME || self.others.serving(pod, self.now).is_some() {
            return None;
        }
        match (&self.outlook?.refused, self.others.names().first()) {
            (Some(refused), _) => refused.get(&pod.uid).cloned(),
            (None, Some(other)) => Some(format!("no node fits, and {other} adds none").into()),
            (None, None) => Some("no node fits, and the cluster has no autoscaler".into()),
        }
    }

    fn age(&self, pod: &Pod) -> SignedDuration {
        self.now.duration_since(pod.created)
    }
}

/// A namespace, a kind and a name.
type Workload<'a> = (&'a str, &'a str, &'a str);

/// Returns the controller of a pod, or the Deployment of that. A pod without one is its own.
fn workload(pod: &Pod) -> Workload<'_> {
    let (kind, name) = pod.workload();
    (&pod.namespace, kind, name)
}

fn key((namespace, kind, name): Workload<'_>) -> ObjectKey {
    let group = object::workload_group(kind).unwrap_or("apps");
    ObjectKey::new(group, kind, namespace, name)
}
