//! The observed nodes, pods and claims, and the decision on every pending pod. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::{Node, Phase, Pod, object};
use kogge_scheduling::{ClassId, Snapshot, Surroundings};
use serde_json::Value;

use crate::storage::{DEFAULT, PROVISIONER};

/// The only scheduler of a simulated cluster.
pub(super) const NAME: &str = "default-scheduler";

#[derive(Debug, Default)]
pub(super) struct State {
    pub nodes: BTreeMap<String, Node>,
    /// Pods that have not finished, by uid.
    pub pods: BTreeMap<String, Arc<Pod>>,
    /// Claims by namespace and name.
    pub claims: BTreeMap<(String, String), Claim>,
    /// Storage classes with the binding mode `WaitForFirstConsumer`.
    pub late_binding: BTreeSet<String>,
    /// Storage classes with simulated volumes, which exist as soon as a pod needs them.
    pub simulated: BTreeSet<String>,
    /// The class of claims without a class.
    pub default_class: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    bound: bool,
    /// `None` means the default class.
    class: Option<String>,
}

/// The decision on a pending pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// Binds the pod to the node of this name.
    Bind(String),
    /// No node fits, for the reason in this message.
    Unschedulable(String),
}

impl State {
    pub fn upsert_pod(&mut self, pod: &Value) {
        let has_other_scheduler = !matches!(object::text(pod, "/spec/schedulerName"), "" | NAME);
        let gated = pod["spec"]["schedulingGates"].as_array().is_some_and(|it| !it.is_empty());
        match Pod::from_value(pod) {
            Ok(it)
                if it.phase != Phase::Finished
                    && (it.node.is_some() || !(has_other_scheduler || gated)) =>
            {
                self.pods.insert(it.uid.clone(), Arc::new(it));
            }
            _ => drop(self.pods.remove(object::uid(pod))),
        }
    }

    pub fn upsert_node(&mut self, node: &Value) {
        match Node::from_value(node) {
            Ok(it) => drop(self.nodes.insert(it.name.clone(), it)),
            Err(error) => tracing::debug!(%error, "could not parse a node"),
        }
    }

    pub fn upsert_claim(&mut self, claim: &Value) {
        let bound = object::text(claim, "/status/phase") == "Bound";
        let class = claim["spec"]["storageClassName"].as_str().map(str::to_owned);
        self.claims.insert(key(claim), Claim { bound, class });
    }

    pub fn remove_claim(&mut self, claim: &Value) {
        self.claims.remove(&key(claim));
    }

    pub fn upsert_class(&mut self, class: &Value) {
        let name = object::name(class).to_owned();
        self.remove_class(&name);
        if object::annotation(class, DEFAULT) == Some("true") {
            self.default_class = Some(name.clone());
        }
        if class["provisioner"] == PROVISIONER {
            self.simulated.insert(name.clone());
        }
        if class["volumeBindingMode"] == "WaitForFirstConsumer" {
            self.late_binding.insert(name);
        }
    }

    pub fn remove_classes(&mut self) {
        self.late_binding.clear();
        self.simulated.clear();
        self.default_class = None;
    }

    pub fn remove_class(&mut self, name: &str) {
        self.late_binding.remove(name);
        self.simulated.remove(name);
        self.default_class.take_if(|it| it == name);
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
        // The claims are checked before the snapshot sees a pod.
        let bare = |pod: &Arc<Pod>| Arc::new(Pod { claims: Vec::new(), ..(**pod).clone() });
        let bound = self.pods.values().filter(|it| it.node.is_some());
        let all: Vec<Arc<Pod>> = pending.iter().chain(bound).map(bare).collect();
        let nodes = self.nodes.values().cloned().map(Arc::new);
        let (mut snapshot, classes) = Snapshot::of_cluster(nodes, &all, &Surroundings::default());
        let ready = pending.into_iter().zip(classes).filter(|it| !self.is_provisioning(&it.0));
        let decisions = ready.map(|(pod, class)| {
            let decision = self.decide_one(&pod, class, &mut snapshot);
            (pod, decision)
        });
        decisions.collect()
    }

    fn class_of<'a>(&'a self, claim: &'a Claim) -> &'a str {
        claim.class.as_ref().or(self.default_class.as_ref()).map_or("", String::as_str)
    }

    /// Whether the pod only lacks simulated volumes. They will exist in a moment, so there is no
    /// decision yet.
    fn is_provisioning(&self, pod: &Pod) -> bool {
        let find = |claim: &String| self.claims.get(&(pod.namespace.clone(), claim.clone()));
        let will_be_bound = |it: &Claim| it.bound || self.simulated.contains(self.class_of(it));
        pod.claims.iter().all(|it| find(it).is_some_and(will_be_bound))
            && pod.claims.iter().filter_map(find).any(|it| !it.bound)
    }

    /// Returns kube-scheduler's message for a pod that must wait for its claims. Claims with late
    /// binding and another provisioner stay unbound, since nothing provisions their volumes here.
    fn unbound_claims(&self, pod: &Pod) -> Option<String> {
        let nodes = self.nodes.len();
        let prefix = format!("0/{nodes} nodes are available: ");
        let find = |claim: &String| self.claims.get(&(pod.namespace.clone(), claim.clone()));
        if let Some(missing) = pod.claims.iter().find(|it| find(it).is_none()) {
            return Some(format!("{prefix}persistentvolumeclaim {missing:?} not found."));
        }
        let unbound = || pod.claims.iter().filter_map(find).filter(|it| !it.bound);
        if unbound().any(|it| !self.late_binding.contains(self.class_of(it))) {
            return Some(prefix + "pod has unbound immediate PersistentVolumeClaims.");
        }
        unbound().next().map(|_| {
            format!("{prefix}{nodes} node(s) didn't find available persistent volumes to bind.")
        })
    }

    fn decide_one(&self, pod: &Pod, class: ClassId, snapshot: &mut Snapshot) -> Decision {
        if let Some(message) = self.unbound_claims(pod) {
            return Decision::Unschedulable(message);
        }
        match snapshot.choose(class) {
            Some(at) => {
                let node = snapshot.node(at).node().name.clone();
                snapshot.bind(at, class, 1);
                Decision::Bind(node)
            }
            None => Decision::Unschedulable(snapshot.summary(class)),
        }
    }
}

fn key(claim: &Value) -> (String, String) {
    (object::namespace(claim).to_owned(), object::name(claim).to_owned())
}
