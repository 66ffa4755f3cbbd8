//! Node groups, and the requested nodes that are starting or did not arrive. No IO.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{condition, nodes::NodeGroup};
use kogge_autoscale::{Group, Observed, Plan, selects};
use kogge_client::{Fault, watch::WatchEvent};
use kogge_model::{
    Labels, Node, Pod, ResourceName,
    backoff::Backoff,
    object,
    well_known::{ARCH_LABEL, HOSTNAME_LABEL, NODE_GROUP_LABEL, OS_LABEL},
};
use serde_json::{Value, json};

use crate::{link::FreeCapacity, view::takes_any_pod};

/// Time for a requested node to become ready. The default of the upstream autoscaler.
const PROVISION_TIME: SignedDuration = SignedDuration::from_mins(15);

/// Time after which an unready node counts as lost. The default of the upstream autoscaler.
const UNREADY_TIME: SignedDuration = SignedDuration::from_mins(20);

/// Pods per node if the template has no limit. The kubelet's default.
const MAX_PODS: i64 = 110;

/// The times for which a group gets no new nodes after it has failed.
const RETRY: Backoff = Backoff::new(Duration::from_mins(5), Duration::from_mins(30));

/// Counts a node as ready only when the controller manager has removed its taint `not-ready`. Until
/// then no pod fits on a new node, so it would seem unneeded, and another one would be requested.
pub(super) fn wait_for_taints(nodes: &mut [Node]) {
    for node in nodes {
        node.ready &= node.taints.iter().all(|it| it.key != "node.kubernetes.io/not-ready");
    }
}

/// The node groups of the cluster.
#[derive(Default)]
pub(super) struct Groups {
    /// `None` until the first list has arrived.
    known: Option<BTreeMap<String, Value>>,
    /// The error if kogge may not list them.
    forbidden: Option<String>,
}

/// State that lasts from one round to the next.
#[derive(Default)]
pub(super) struct History {
    /// Groups with fewer nodes than desired, and the start of that state.
    short_since: BTreeMap<String, Timestamp>,
    /// The groups that have failed, each with the pause before it gets new nodes.
    backoff: BTreeMap<String, Pause>,
    /// The time when each node appeared. `None` after the node was ready once.
    starting: BTreeMap<String, Option<Timestamp>>,
    /// Nodes that are not ready, and the start of that state.
    unready_since: BTreeMap<String, Timestamp>,
}

struct Pause {
    until: Timestamp,
    wait: Duration,
    backoff: Backoff,
}

/// The sources of nodes in one round.
#[derive(Debug, Default)]
pub(super) struct Supply {
    pub groups: Vec<Group>,
    /// Requested nodes that are not ready yet.
    pub coming: Vec<Node>,
    pub failed: Vec<FailedRequest>,
}

/// A group that did not provide the requested nodes, and its new size.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct FailedRequest {
    pub group: String,
    pub to: usize,
}

impl Groups {
    pub fn update(&mut self, cluster: &str, event: WatchEvent) {
        match event {
            WatchEvent::Reset { items, .. } => self.reset(items),
            WatchEvent::Applied(group) => self.put(group),
            WatchEvent::Deleted(group) => self.remove(object::name(&group)),
            // A cluster that does not serve the kind has no groups.
            WatchEvent::Broken(error) if matches!(error.fault, Fault::NotFound(_)) => {
                self.reset(Vec::new());
            }
            WatchEvent::Broken(error) => {
                tracing::debug!(cluster, error = error.chain(), "the watch of node groups failed");
                if matches!(error.fault, Fault::Forbidden(_) | Fault::Unauthorized(_)) {
                    self.forbidden = Some(error.chain());
                }
            }
        }
    }

    /// The error if kogge may not list the groups.
    pub fn forbidden(&self) -> Option<&str> {
        self.forbidden.as_deref()
    }

    pub fn reset(&mut self, groups: Vec<Value>) {
        self.forbidden = None;
        self.known = Some(BTreeMap::new());
        for group in groups {
            self.put(group);
        }
    }

    pub fn put(&mut self, group: Value) {
        let name = object::name(&group).to_owned();
        self.known.get_or_insert_default().insert(name, group);
    }

    fn remove(&mut self, name: &str) {
        self.known.get_or_insert_default().remove(name);
    }

    pub fn get(&self, name: &str) -> Option<&Value> {
        self.known.as_ref()?.get(name)
    }

    /// `None` until the groups are listed.
    pub fn supply(&self, nodes: &[Node], now: Timestamp, history: &mut History) -> Option<Supply> {
        let known = self.known.as_ref()?;
        history.short_since.retain(|name, _| known.contains_key(name));
        history.backoff.retain(|name, it| known.contains_key(name) && now < it.until + it.wait);
        history.record_nodes(nodes, now);
        let mut supply = Supply::default();
        for value in known.values() {
            match read(value) {
                Ok((group, out_of_stock)) => {
                    supply_of(group, out_of_stock, nodes, now, history, &mut supply);
                }
                Err(message) => {
                    let name = object::name(value);
                    tracing::warn!(group = name, error = message, "could not parse a node group");
                }
            }
        }
        for node in nodes.iter().filter(|it| history.is_starting(it, now)) {
            supply.coming.extend(when_ready(node, &supply.groups));
        }
        Some(supply)
    }
}

impl History {
    fn record_nodes(&mut self, nodes: &[Node], now: Timestamp) {
        let before = std::mem::take(&mut self.starting);
        for node in nodes {
            let known = before.get(&node.name).copied();
            let since = if node.ready { None } else { known.unwrap_or(Some(now)) };
            self.starting.insert(node.name.clone(), since);
        }
        let before = std::mem::take(&mut self.unready_since);
        for node in nodes.iter().filter(|it| !it.ready) {
            let since = before.get(&node.name).copied().unwrap_or(now);
            self.unready_since.insert(node.name.clone(), since);
        }
    }

    /// Nodes that have been unready for too long.
    pub fn long_unready(&self, now: Timestamp) -> BTreeSet<String> {
        let all = self.unready_since.iter();
        let long = all.filter(|(_, since)| UNREADY_TIME <= now.duration_since(**since));
        long.map(|(name, _)| name.clone()).collect()
    }

    /// Whether the node has appeared, but its kubelet has never reported it as ready.
    fn is_starting(&self, node: &Node, now: Timestamp) -> bool {
        let since = self.starting.get(&node.name).copied().flatten();
        !node.lost && since.is_some_and(|it| now.duration_since(it) < PROVISION_TIME)
    }

    fn fail(&mut self, group: &str, now: Timestamp) {
        let mut backoff = self.backoff.get(group).map_or(RETRY, |before| before.backoff);
        let wait = backoff.next_wait();
        self.backoff.insert(group.to_owned(), Pause { until: now + wait, wait, backoff });
        self.short_since.remove(group);
    }
}

fn supply_of(
    mut group: Group,
    out_of_stock: bool,
    nodes: &[Node],
    now: Timestamp,
    history: &mut History,
    supply: &mut Supply,
) {
    let registered =
        nodes.iter().filter(|it| it.labels.get(NODE_GROUP_LABEL) == Some(&group.name)).count();
    if group.target <= registered {
        history.short_since.remove(&group.name);
    } else {
        let since = *history.short_since.entry(group.name.clone()).or_insert(now);
        if out_of_stock || PROVISION_TIME <= now.duration_since(since) {
            history.fail(&group.name, now);
            group.target = registered.max(group.min);
            supply.failed.push(FailedRequest { group: group.name.clone(), to: group.target });
        } else {
            let missing = registered..group.target;
            let names = missing.map(|n| format!("{}-coming-{n}", group.name));
            supply.coming.extend(names.map(|name| Node { name, ..group.template.clone() }));
        }
    }
    group.backoff = history.backoff.get(&group.name).is_some_and(|it| now < it.until);
    supply.groups.push(group);
}

/// Returns a starting node as it will be when it is ready. Without resources of its own it gets
/// those of its group's template.
fn when_ready(node: &Node, groups: &[Group]) -> Option<Node> {
    if node.allocatable.get(&ResourceName::Cpu) != 0 {
        let lasting = |key: &str| !key.starts_with("node.kubernetes.io/");
        let taints = node.taints.iter().filter(|it| lasting(&it.key)).cloned().collect();
        return Some(Node { ready: true, taints, ..node.clone() });
    }
    let group = node.labels.get(NODE_GROUP_LABEL)?;
    let template = groups.iter().find(|it| it.name == *group)?.template.clone();
    Some(Node { name: node.name.clone(), annotations: node.annotations.clone(), ..template })
}

/// Parses a group. The flag is set if its provider has no more nodes.
fn read(value: &Value) -> Result<(Group, bool), String> {
    let it: NodeGroup = serde_json::from_value(value.clone()).map_err(|error| error.to_string())?;
    let (name, spec) = (it.metadata.name, it.spec);
    let mut labels = json!({
        // True for nearly all nodes. The template may override them.
        OS_LABEL: "linux", ARCH_LABEL: "amd64",
        NODE_GROUP_LABEL: name, HOSTNAME_LABEL: name,
    });
    for (key, value) in &spec.template.labels {
        labels[key] = value.as_str().into();
    }
    let template = json!({
        "metadata": {"name": name, "labels": labels},
        "spec": {"taints": spec.template.taints},
        "status": {"allocatable": spec.template.capacity,
            "conditions": [{"type": condition::READY, "status": "True"}]},
    });
    let mut template = Node::from_value(&template).map_err(|error| error.to_string())?;
    if template.allocatable.get(&ResourceName::Pods) == 0 {
        template.allocatable.set(&ResourceName::Pods, MAX_PODS);
    }
    let size = |of: u32| usize::try_from(of).unwrap_or(usize::MAX);
    let group = Group {
        template,
        min: size(spec.min_size),
        max: size(spec.max_size),
        target: size(spec.desired_size.unwrap_or(spec.min_size)),
        price: spec.price.as_deref().map_or(u64::MAX, millionths),
        backoff: false,
        name,
    };
    let conditions = &it.status.conditions;
    Ok((group, conditions.iter().any(|it| it.kind == "OutOfStock" && it.is_true())))
}

/// Converts a decimal number to millionths. The schema has validated it.
fn millionths(decimal: &str) -> u64 {
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
    let fraction: String = fraction.chars().chain("000000".chars()).take(6).collect();
    let whole: u64 = whole.parse().unwrap_or(u64::MAX);
    whole.saturating_mul(1_000_000).saturating_add(fraction.parse().unwrap_or(0))
}

/// The nodes and pending pods of each autoscaler. If several select the same, the first by name
/// gets it.
#[derive(Default)]
pub(super) struct Assignments {
    nodes: Vec<(String, Labels)>,
    pods: Vec<Arc<Pod>>,
}

impl Assignments {
    pub fn assign(&mut self, autoscaler: &str, selector: Labels, plan: &Plan) {
        self.nodes.push((autoscaler.to_owned(), selector));
        self.pods.extend(plan.served.iter().cloned());
    }

    /// The autoscaler that manages a node, or the future nodes of a template.
    pub fn owner(&self, node: &Node) -> Option<&str> {
        self.nodes.iter().find(|it| selects(&it.1, node)).map(|it| it.0.as_str())
    }

    /// Removes the nodes, groups and pods of other autoscalers. Returns a reason to report if the
    /// nodes overlap.
    pub fn exclude(&self, observed: &mut Observed) -> Option<(&'static str, String)> {
        let selector = &observed.spec.node_selector;
        let mut selected = observed.nodes.iter().filter(|it| selects(selector, it));
        let reason = selected.find_map(|it| self.owner(it)).map(|other| {
            let text = format!("nodes that it selects are managed by autoscaler {other}");
            ("Overlap", text)
        });
        observed.nodes.retain(|it| self.owner(it).is_none());
        observed.coming.retain(|it| self.owner(it).is_none());
        observed.groups.retain(|it| self.owner(&it.template).is_none());
        let served: BTreeSet<*const Pod> = self.pods.iter().map(Arc::as_ptr).collect();
        observed.pods.retain(|it| !served.contains(&Arc::as_ptr(it)));
        reason
    }
}

/// Returns the capacity of the nodes that an autoscaler may still add.
pub(super) fn growth(observed: &Observed, plan: &Plan) -> Vec<FreeCapacity> {
    let most = observed.spec.max_available.unwrap_or(usize::MAX);
    let mut remaining = most.saturating_sub(plan.status.new_node_count);
    let mut capacity = Vec::new();
    let selector = &observed.spec.node_selector;
    let usable =
        |it: &&Group| !it.backoff && takes_any_pod(&it.template) && selects(selector, &it.template);
    for group in observed.groups.iter().filter(usable) {
        let nodes = group.max.saturating_sub(group.target).min(remaining);
        remaining -= nodes;
        if 0 < nodes {
            let nodes = u32::try_from(nodes).unwrap_or(u32::MAX);
            capacity.push(FreeCapacity { free: group.template.allocatable.clone(), nodes });
        }
    }
    capacity
}
