//! The obstacles to draining a cluster's nodes.

use std::collections::BTreeMap;

use kogge_api::Kind;
use kogge_model::{Node, ObjectKey, Phase, Pod, ResourceName, Resources, Selector};

use super::plan::{Level, Obstacle};
use crate::{Cluster, Command, Object, kinds, title};

/// `runs_elsewhere` is true for a workload that kogge also places on another cluster.
pub fn obstacles(cluster: &Cluster, runs_elsewhere: &dyn Fn(&ObjectKey) -> bool) -> Vec<Obstacle> {
    let replicas = || single_replicas(cluster, runs_elsewhere);
    let workloads = [kinds::DEPLOYMENT, kinds::STATEFUL_SET];
    [
        assess(cluster, BUDGETS, &[kinds::DISRUPTION_BUDGET], || budgets(cluster)),
        // A kind that is not read is reported by the checks around this one.
        overlapping_budgets(cluster),
        assess(cluster, HEADROOM, &[kinds::NODE, kinds::POD], || headroom(cluster)),
        assess(cluster, UNMANAGED, &[kinds::POD], || unmanaged_pods(cluster)),
        assess(cluster, REPLICAS, &workloads, replicas),
    ]
    .concat()
}

/// The name of a check, and its subject in a sentence.
#[derive(Clone, Copy)]
pub struct Check {
    pub name: &'static str,
    pub subject: &'static str,
}

const BUDGETS: Check = Check { name: "disruption-budget", subject: "Disruption budgets" };
const HEADROOM: Check = Check { name: "drain-headroom", subject: "Capacity for drained pods" };
const UNMANAGED: Check = Check { name: "unmanaged-pod", subject: "Pods without a controller" };
const REPLICAS: Check = Check { name: "single-replica", subject: "Single replicas" };

/// Runs a check if all of its kinds were read.
pub fn assess(
    cluster: &Cluster,
    Check { name, subject }: Check,
    needs: &[Kind],
    check: impl FnOnce() -> Vec<Obstacle>,
) -> Vec<Obstacle> {
    match needs.iter().find_map(|it| cluster.unread.get(it)) {
        Some(unread) => vec![Obstacle::unread(name, subject, unread)],
        None => check(),
    }
}

fn budgets(cluster: &Cluster) -> Vec<Obstacle> {
    let check = |budget: &Object| {
        let key = budget.key();
        let status = &budget["status"];
        let count = |field: &str| status[field].as_i64().unwrap_or(0);
        // Kubernetes expects no pods of a budget whose pods have no controller that it can scale.
        let has_pods = count("expectedPods") > 0 || count("currentHealthy") > 0;
        let obstacle = if status["observedGeneration"].is_null() && !has_pods {
            let message = format!("{} has no status.", title(&key));
            Obstacle::new(
                Level::NotAssessable,
                BUDGETS.name,
                message,
                "Check the controller manager.",
            )
        } else if has_pods && count("disruptionsAllowed") == 0 {
            let healthy = count("currentHealthy");
            let needed = count("desiredHealthy");
            let message = format!(
                "{} allows no eviction, so a drain would not end. Healthy pods: {healthy}, \
                 required: {needed}.",
                title(&key)
            );
            let advice = match count("expectedPods") {
                0 => "Set minAvailable to a number, since no controller counts these pods.",
                _ => "Add a replica, or relax the budget.",
            };
            Obstacle::new(Level::Blocker, BUDGETS.name, message, advice)
        } else {
            return None;
        };
        Some(obstacle.shown_by(cluster, &Command::on("get", &key, &[])))
    };
    cluster.all(kinds::DISRUPTION_BUDGET).iter().filter_map(check).collect()
}

/// Kubernetes refuses to evict a running pod that two budgets select, whatever they allow.
fn overlapping_budgets(cluster: &Cluster) -> Vec<Obstacle> {
    let mut selectors = BTreeMap::<&str, Vec<(ObjectKey, Selector)>>::new();
    for budget in cluster.all(kinds::DISRUPTION_BUDGET) {
        // A missing selector selects no pod, and an empty one all.
        let selector = Some(&budget["spec"]["selector"]).filter(|it| it.is_object());
        let selector = selector.and_then(|it| Selector::from_value(it).ok());
        selectors
            .entry(budget.namespace())
            .or_default()
            .extend(selector.map(|it| (budget.key(), it)));
    }
    let mut pods = BTreeMap::<Vec<&ObjectKey>, ObjectKey>::new();
    for object in cluster.all(kinds::POD) {
        let Some(budgets) = selectors.get(object.namespace()).filter(|it| it.len() > 1) else {
            continue;
        };
        let is_guarded = |it: &Pod| it.node.is_some() && !it.mirror && !it.daemon();
        let pod = Pod::from_value(object).ok().filter(is_guarded);
        let Some(pod) = pod.filter(|_| object["status"]["phase"] == "Running") else { continue };
        let selecting = budgets.iter().filter(|(_, selector)| selector.matches(&pod.labels));
        pods.entry(selecting.map(|(key, _)| key).collect()).or_insert_with(|| object.key());
    }
    let to_obstacle = |(budgets, pod): (Vec<&ObjectKey>, ObjectKey)| {
        let names: Vec<&str> = budgets.iter().map(|it| it.name.as_str()).collect();
        let message = format!(
            "{} has more than one PodDisruptionBudget ({}), so no drain can evict it.",
            title(&pod),
            names.join(", ")
        );
        let advice = "Delete a budget, or narrow its selector.";
        let obstacle = Obstacle::new(Level::Blocker, BUDGETS.name, message, advice);
        obstacle.shown_by(cluster, &Command::on("describe", budgets[0], &[]))
    };
    pods.into_iter().filter(|(selecting, _)| selecting.len() > 1).map(to_obstacle).collect()
}

#[derive(Default)]
struct Load {
    all: Resources,
    /// The requests of the pods that a drain evicts.
    evicted: Resources,
}

fn loads(cluster: &Cluster) -> BTreeMap<String, Load> {
    let mut loads = BTreeMap::<_, Load>::new();
    // A clone frees its parsed JSON at once.
    let pods = cluster.all(kinds::POD).iter().filter_map(|it| Pod::from_value(&it.clone()).ok());
    for pod in pods.filter(|it| it.phase != Phase::Finished) {
        let Some(node) = pod.node.clone() else { continue };
        let load = loads.entry(node).or_default();
        load.all.add(&pod.spec.requests);
        if !pod.daemon() && !pod.mirror {
            load.evicted.add(&pod.spec.requests);
        }
    }
    loads
}

/// Compares each node's pods with the free resources of all other nodes together. It ignores
/// selectors and fragmentation, so it can miss a lack of capacity.
fn headroom(cluster: &Cluster) -> Vec<Obstacle> {
    let loads = loads(cluster);
    let nodes = cluster.all(kinds::NODE).iter().filter_map(|it| Node::from_value(it).ok());
    let nodes: Vec<Node> = nodes.collect();
    let free = |node: &Node| {
        let mut free = Resources::default();
        if node.ready && !node.unschedulable && (!node.control_plane || node.taints.is_empty()) {
            free = node.allocatable.clone();
            loads.get(&node.name).inspect(|it| free.subtract(&it.all));
            free.raise_to(&Resources::default());
        }
        free
    };
    let mut total = Resources::default();
    for node in &nodes {
        total.add(&free(node));
    }
    let check = |node: &Node| {
        let evicted = &loads.get(&node.name)?.evicted;
        let mut others = total.clone();
        others.subtract(&free(node));
        let lacking: ResourceName = others.lacking(evicted).into_iter().next()?;
        let message = format!(
            "The pods of node {} need {} {}, and the other nodes have {} free.",
            node.name,
            lacking.as_str(),
            evicted.quantity(&lacking),
            others.quantity(&lacking),
        );
        let advice = "Add a node before the drain, unless your provider or autoscaler does.";
        let obstacle = Obstacle::new(Level::Warning, HEADROOM.name, message, advice);
        Some(obstacle.shown_by(cluster, &Command::kubectl(["describe", "nodes"])))
    };
    nodes.iter().filter_map(check).collect()
}

fn unmanaged_pods(cluster: &Cluster) -> Vec<Obstacle> {
    let is_evicted = |pod: Pod| pod.phase != Phase::Finished && pod.node.is_some() && !pod.mirror;
    let pods = cluster.all(kinds::POD).iter().filter(|it| it.controller().is_none());
    let to_obstacle = |pod: &Object| {
        let message =
            format!("{} has no controller, so a drain refuses to evict it.", title(&pod.key()));
        let advice = "Delete the pod, or drain with --force. Nothing creates it again.";
        Obstacle::new(Level::Warning, UNMANAGED.name, message, advice)
    };
    pods.filter(|it| Pod::from_value(it).is_ok_and(is_evicted)).map(to_obstacle).collect()
}

fn single_replicas(
    cluster: &Cluster,
    runs_elsewhere: &dyn Fn(&ObjectKey) -> bool,
) -> Vec<Obstacle> {
    let workloads = cluster.all(kinds::DEPLOYMENT).iter().chain(cluster.all(kinds::STATEFUL_SET));
    let singles = workloads.filter(|it| it["spec"]["replicas"] == 1).map(Object::key);
    let to_obstacle = |key: ObjectKey| {
        let message = format!("{} has one replica, so a drain interrupts it.", title(&key));
        Obstacle::new(Level::Warning, REPLICAS.name, message, "Add a replica, or accept the pause.")
    };
    singles.filter(|it| !runs_elsewhere(it)).map(to_obstacle).collect()
}
