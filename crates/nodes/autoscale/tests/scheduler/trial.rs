//! One random cluster on the control plane. Each try of the scheduler is compared with
//! `Snapshot::fits` on all nodes.
//!
//! The planner gets the objects as the API server returns them, with two changes. Their times come
//! from a virtual clock, so that a seed repeats. Pods with a node are ready, as if a kubelet ran.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::{SignedDuration, Timestamp};
use kogge_autoscale::{Memory, Objects, Observed, Plan, Spec, decide};
use kogge_model::{Node, Phase, Pod, object};
use kogge_scheduling::Snapshot;
use serde_json::{Value, json};

use crate::{
    cases::Random,
    control_plane::{Attempt, ControlPlane},
    extender::Keep,
    totals::Totals,
};

/// The error describes a disagreement between kogge and the scheduler.
pub type Judged<T = ()> = Result<T, String>;

#[derive(Clone)]
pub struct Replica {
    /// The pod as its controller creates it.
    pub template: Value,
    pub stored: Value,
    pub pod: Arc<Pod>,
}

pub struct Trial<'a> {
    pub plane: &'a mut ControlPlane,
    pub totals: &'a mut Totals,
    pub random: Random,
    /// A kind that the planner does not get.
    pub hidden_kind: Option<&'a str>,
    pub now: Timestamp,
    pub groups: BTreeMap<String, Value>,
    pub volume_limits: BTreeMap<String, u64>,
    pub nodes: BTreeMap<String, (Value, Arc<Node>)>,
    /// The pods with a node.
    pub running: Vec<Replica>,
    /// The pods that the scheduler has refused. They are deleted, so that it does not try again.
    pub waiting: Vec<Replica>,
    /// The stored objects besides nodes and pods.
    pub others: Vec<Value>,
    objects: Objects,
    memory: Memory,
    seed: u64,
    names: usize,
}

impl<'a> Trial<'a> {
    pub fn new(plane: &'a mut ControlPlane, totals: &'a mut Totals, seed: u64) -> Self {
        Self {
            plane,
            totals,
            random: Random(seed),
            hidden_kind: None,
            now: Timestamp::constant(1_800_000_000, 0),
            groups: BTreeMap::new(),
            volume_limits: BTreeMap::new(),
            nodes: BTreeMap::new(),
            running: Vec::new(),
            waiting: Vec::new(),
            others: Vec::new(),
            objects: Objects::default(),
            memory: Memory::default(),
            seed,
            names: 0,
        }
    }

    /// Passes an object to the planner.
    pub fn record(&mut self, object: &Value) {
        if self.hidden_kind != object["kind"].as_str() {
            self.objects.update(object, true);
        }
    }

    pub fn create(&mut self, object: &Value) {
        let stored = self.plane.create(object);
        self.record(&stored);
        self.others.push(stored);
    }

    /// Deletes all objects of the cluster.
    pub fn clear(self) {
        let pods = self.running.iter();
        let nodes = self.nodes.values();
        self.plane
            .delete(pods.map(|it| &it.stored).chain(nodes.map(|it| &it.0)).chain(&self.others));
    }

    /// Returns a name that the control plane has not had yet.
    pub fn new_name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}-{}-{:03}", self.seed, self.names)
    }

    pub fn named(&mut self, template: &Value) -> Value {
        let mut pod = template.clone();
        pod["metadata"]["name"] = self.new_name(object::name(template)).into();
        pod
    }

    pub fn replica(&self, template: &Value, stored: Value) -> Replica {
        let mut pod = Pod { created: self.now, ..Pod::from_value(&stored).unwrap() };
        pod.deleted_at = pod.deleted_at.map(|_| self.now + SignedDuration::from_hours(24));
        if pod.node.is_some() {
            pod.phase = Phase::Running;
            pod.ready = true;
        }
        Replica { template: template.clone(), stored, pod: pod.into() }
    }

    /// Returns the replicas in the order of their numbers in a plan.
    pub fn replicas(&self) -> impl Iterator<Item = &Replica> {
        self.running.iter().chain(&self.waiting)
    }

    pub fn decide(&mut self, scales_down: bool) -> Plan {
        let spec = json!({"scaleDownUnneededWorkloads": scales_down, "scaleDownUnneededTime": "0s",
            "minAvailable": 0, "minPods": 0, "maxAvailable": 100, "maxPods": 1000,
            "expander": if self.seed.is_multiple_of(3) { "LeastWaste" } else { "Price" }});
        let mut objects = self.objects.clone();
        for group in self.groups.values() {
            objects.update(group, true);
        }
        let plan = decide(&Observed {
            now: self.now,
            autoscalers: [("all".to_owned(), Spec::read(&spec).unwrap())].into(),
            nodes: self.nodes.values().map(|it| it.1.clone()).collect(),
            pods: self.replicas().map(|it| it.pod.clone()).collect(),
            objects: objects.into(),
            memory: self.memory.clone(),
            ..Observed::default()
        });
        self.memory = plan.memory.clone();
        plan
    }

    /// Lets the scheduler try a new pod. Returns the nodes that passed its filters.
    pub fn schedule(&mut self, template: &Value, keep: Keep) -> Judged<BTreeSet<String>> {
        // The scheduler would wait a second for a new volume. So the test binds such a pod itself.
        let late_claim = self.unbound_claim(template);
        let keep = match keep {
            Keep::All if late_claim.is_some() => Keep::Random(self.random.below(u64::MAX)),
            keep => keep,
        };
        let pod = self.named(template);
        let attempt = self.plane.schedule(&pod, late_claim.map_or(keep.clone(), |_| Keep::Nothing));
        let replica = self.replica(template, attempt.pod.clone());
        let compared = self.compare(&replica.pod, &attempt);
        match late_claim.zip(keep.of(&attempt.passed).pop()) {
            Some((claim, node)) => {
                self.provision(claim, &node);
                self.run_on(&node, template);
            }
            None if replica.pod.node.is_some() => self.running.push(replica),
            None => self.waiting.push(replica),
        }
        compared.map(|()| attempt.passed)
    }

    /// Creates a pod on a node, without the scheduler.
    pub fn run_on(&mut self, node: &str, template: &Value) {
        let mut pod = self.named(template);
        pod["spec"]["nodeName"] = node.into();
        let stored = self.plane.create(&pod);
        self.running.push(self.replica(template, stored));
    }

    /// Deletes the running pods that match, and returns them.
    pub fn delete_pods(&mut self, mut matches: impl FnMut(&Pod) -> bool) -> Vec<Replica> {
        let deleted: Vec<Replica> = self.running.extract_if(.., |it| matches(&it.pod)).collect();
        self.plane.delete(deleted.iter().map(|it| &it.stored));
        deleted
    }

    fn compare(&mut self, pod: &Pod, attempt: &Attempt) -> Judged {
        let mut pods: Vec<Arc<Pod>> = self.running.iter().map(|it| it.pod.clone()).collect();
        pods.push(Pod { node: None, ..pod.clone() }.into());
        let nodes = self.nodes.values().map(|it| it.1.clone());
        let (snapshot, classes) = Snapshot::of_cluster(nodes, &pods, self.objects.surroundings());
        let class = classes[self.running.len()];
        let results = self.nodes.keys().zip(0..).map(|(name, at)| (name, snapshot.fits(class, at)));
        let results: BTreeMap<_, _> = results.collect();
        self.totals.count_attempt(results.values().copied());
        let fitting: Vec<_> = results.iter().filter(|it| it.1.is_ok()).map(|it| *it.0).collect();
        if fitting.iter().copied().eq(&attempt.passed) {
            return Ok(());
        }
        Err(format!(
            "the filters differ for pod {}\n  kube-scheduler: {:?} {}\n  kogge: {fitting:?} {results:?}",
            pod.name,
            attempt.passed,
            attempt.message()
        ))
    }

    /// Returns the nodes with their pods, and each different pod once.
    pub fn describe(&self) -> String {
        let mut text = String::new();
        for (name, (node, _)) in &self.nodes {
            let pods = self.running.iter().filter(|it| it.pod.node.as_ref() == Some(name));
            let pods = pods.map(|it| (&it.pod.name, it.pod.labels.get("track"), it.pod.deleting()));
            text += &format!("  node {} {}", node["metadata"]["labels"], node["spec"]);
            text += &format!(" {}\n", node["status"]["allocatable"]);
            for (name, track, is_deleting) in pods {
                let state = if is_deleting { " terminating" } else { "" };
                text += &format!("    {name} {}{state}\n", track.map_or("", String::as_str));
            }
        }
        let line = |it: &Replica| {
            let labels = &it.template["metadata"]["labels"];
            let spec = &it.template["spec"];
            format!("  pod {} {labels} {spec}\n", it.pod.namespace)
        };
        text.extend(self.replicas().map(line).collect::<BTreeSet<_>>());
        text
    }
}
