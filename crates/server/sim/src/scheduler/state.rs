//! The observed nodes, pods and surroundings, and the decision on every pending pod. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::{
    Node, Phase, Pod, json, object,
    well_known::{DEFAULT_STORAGE_CLASS, SELECTED_NODE, ZONE_LABEL},
};
use kogge_scheduling::{ClassId, Snapshot, Surroundings, put};
use serde_json::Value;

use crate::storage::{PROVISIONER, needs_selection};

/// The only scheduler of a simulated cluster.
pub(super) const NAME: &str = "default-scheduler";

#[derive(Debug, Default)]
pub(super) struct State {
    pub nodes: BTreeMap<String, Node>,
    /// Pods that have not finished, by uid.
    pub pods: BTreeMap<String, Arc<Pod>>,
    surroundings: Surroundings,
    /// All claims, by `namespace/name`.
    claims: BTreeMap<String, Claim>,
    classes: BTreeMap<String, Class>,
}

/// The fields of a claim that show whether its volume is about to come.
#[derive(Debug, PartialEq, Eq)]
struct Claim {
    is_bound: bool,
    has_node: bool,
    /// `None` means the default class.
    class: Option<String>,
}

#[derive(Debug, PartialEq, Eq)]
struct Class {
    is_default: bool,
    is_simulated: bool,
    binds_late: bool,
}

/// The decision on a pending pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Binds the pod to the node of this name.
    Bind(String),
    /// Selects a node for these claims. The pod waits for their volumes.
    Select { node: String, claims: BTreeSet<String> },
    /// No node fits, for the reason in this message.
    Unschedulable(String),
}

impl State {
    pub fn upsert_pod(&mut self, pod: &Value) {
        let has_other_scheduler = !matches!(object::text(pod, "/spec/schedulerName"), "" | NAME);
        let it = Pod::read(pod);
        if it.phase != Phase::Finished && (it.node.is_some() || !(has_other_scheduler || it.gated))
        {
            self.pods.insert(it.uid.clone(), Arc::new(it));
        } else {
            self.pods.remove(&it.uid);
        }
    }

    pub fn upsert_node(&mut self, node: &Value) {
        match Node::from_value(node) {
            Ok(it) => drop(self.nodes.insert(it.name.clone(), it)),
            Err(error) => tracing::debug!(%error, "could not parse a node"),
        }
    }

    /// Records an object of the kinds of [`Surroundings`], or its deletion.
    pub fn update(&mut self, mut item: Value, exists: bool) {
        let name = object::name(&item).to_owned();
        match json::text(&item["kind"]) {
            "PersistentVolumeClaim" => {
                let claim = exists.then(|| Claim {
                    is_bound: item["status"]["phase"] == "Bound",
                    has_node: object::annotation(&item, SELECTED_NODE).is_some(),
                    class: item["spec"]["storageClassName"].as_str().map(str::to_owned),
                });
                put(&mut self.claims, format!("{}/{name}", object::namespace(&item)), claim);
            }
            "StorageClass" => {
                let class = Class {
                    is_default: object::annotation(&item, DEFAULT_STORAGE_CLASS) == Some("true"),
                    is_simulated: item["provisioner"] == PROVISIONER,
                    binds_late: item["volumeBindingMode"] == "WaitForFirstConsumer",
                };
                if !class.is_simulated {
                    // No other provisioner runs in a simulated cluster.
                    item["provisioner"] = "kubernetes.io/no-provisioner".into();
                }
                put(&mut self.classes, name, exists.then_some(class));
            }
            _ => {}
        }
        self.surroundings.update(&item, exists);
    }

    /// Removes all objects of a kind of [`Surroundings`], before a new list.
    pub fn clear(&mut self, kind: &str) {
        match kind {
            "PersistentVolumeClaim" => self.claims.clear(),
            "StorageClass" => self.classes.clear(),
            _ => {}
        }
        self.surroundings.clear(kind);
    }

    /// Records the pod's node before the watch reports it. `None` takes that back.
    pub fn assume(&mut self, uid: &str, node: Option<&str>) {
        if let Some(pod) = self.pods.get_mut(uid) {
            Arc::make_mut(pod).node = node.map(str::to_owned);
        }
    }

    /// Decides on every pending pod in the order of priority. Each decision takes the earlier ones
    /// into account.
    pub fn decide(&self) -> Vec<(Arc<Pod>, Decision)> {
        let mut pending: Vec<Arc<Pod>> =
            self.pods.values().filter(|it| it.pending()).cloned().collect();
        if pending.is_empty() {
            return Vec::new();
        }
        pending.sort_by_key(|it| std::cmp::Reverse(it.priority));
        let bound = self.pods.values().filter(|it| it.node.is_some());
        let all: Vec<Arc<Pod>> = pending.iter().chain(bound).cloned().collect();
        let nodes = self.nodes.values().cloned().map(Arc::new);
        let (mut snapshot, classes) = Snapshot::of_cluster(nodes, &all, &self.surroundings);
        let selects =
            needs_selection(self.nodes.values().map(|it| it.labels.contains_key(ZONE_LABEL)));
        let ready = pending.into_iter().zip(classes);
        let ready = ready.filter(|(pod, _)| !self.is_provisioning(pod, selects));
        let decisions = ready.filter_map(|(pod, class)| {
            let decision = self.decide_one(&pod, class, &mut snapshot, selects)?;
            Some((pod, decision))
        });
        decisions.collect()
    }

    fn claim(&self, pod: &Pod, name: &str) -> Option<&Claim> {
        self.claims.get(&format!("{}/{name}", pod.namespace))
    }

    fn class_of(&self, claim: &Claim) -> Option<&Class> {
        match &claim.class {
            Some(name) => self.classes.get(name),
            None => self.classes.values().find(|it| it.is_default),
        }
    }

    /// Whether a simulated volume of the pod will exist in a moment, without a further choice of a
    /// node, and all others can follow. There is no decision until then.
    fn is_provisioning(&self, pod: &Pod, selects: bool) -> bool {
        let claims = || pod.claims.iter().map(|name| self.claim(pod, name));
        let is_simulated = |claim: &Claim| self.class_of(claim).is_some_and(|it| it.is_simulated);
        let binds_late = |claim: &Claim| self.class_of(claim).is_some_and(|it| it.binds_late);
        claims().all(|claim| claim.is_some_and(|it| it.is_bound || is_simulated(it)))
            && claims().flatten().any(|it| !(it.is_bound || (selects && binds_late(it))))
    }

    /// Returns `None` while the pod has its place, and waits for the binding of its claims.
    fn decide_one(
        &self,
        pod: &Pod,
        class: ClassId,
        snapshot: &mut Snapshot,
        selects: bool,
    ) -> Option<Decision> {
        if let Some(error) = &pod.unreadable {
            return Some(Decision::Unschedulable(format!("the pod cannot be read: {error}")));
        }
        let Some(at) = snapshot.choose(class) else {
            return Some(Decision::Unschedulable(snapshot.summary(class)));
        };
        let node = snapshot.node(at).node().name.clone();
        snapshot.bind(at, class, 1);
        let claims = pod.claims.iter().filter_map(|name| Some((name, self.claim(pod, name)?)));
        let mut unbound = claims.filter(|(_, claim)| !claim.is_bound).peekable();
        if unbound.peek().is_none() {
            return Some(Decision::Bind(node));
        }
        let claims: BTreeSet<String> = unbound
            .filter(|(_, claim)| selects && !claim.has_node)
            .map(|(name, _)| name.clone())
            .collect();
        (!claims.is_empty()).then_some(Decision::Select { node, claims })
    }
}
