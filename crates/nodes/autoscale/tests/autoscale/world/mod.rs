//! A cluster in virtual time: an unkind cloud, controllers, a scheduler, and the autoscaler.
//!
//! Each tick checks that no pod loses its node without an eviction, and that no bound is passed.

mod cluster;
mod deployments;

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::nodes::{FreeCapacity, WorkloadPods};
use kogge_autoscale::{
    DRAINING_ANNOTATION, Effect, Memory, Objects, Observed, Outcome, Plan, Spec, UNNEEDED_TAINT,
    WAS_CORDONED, decide,
    fleet::{Outlook, Situation},
    has_to_move,
    others::Others,
};
use kogge_cloud::{Behaviour, Cloud};
use kogge_model::{Node, Pod, Taint, json, object};
use serde_json::{Value, json};

use crate::cases::Random;

pub const TICK: SignedDuration = SignedDuration::from_secs(10);
const START: Timestamp = Timestamp::constant(1_800_000_000, 0);

pub struct Group {
    pub object: Value,
    pub behaviour: Behaviour,
    /// A merge patch that makes its real nodes differ from its template.
    pub surprise: Value,
    cloud: Cloud,
}

pub struct World {
    pub now: Timestamp,
    pub autoscalers: BTreeMap<String, Spec>,
    pub groups: BTreeMap<String, Group>,
    pub nodes: BTreeMap<String, Arc<Node>>,
    pub pods: Vec<Arc<Pod>>,
    /// The largest number of ready pods that may be missing, by app.
    pub budgets: BTreeMap<String, usize>,
    /// The `minAvailable` of budgets that ask for one pod, by app.
    pub min_available: BTreeMap<String, Value>,
    /// The apps whose evictions a webhook refuses.
    pub unevictable: Vec<String>,
    /// The apps whose new pods do not become ready.
    pub crashing: Vec<String>,
    /// The apps whose ReplicaSets may create no pod.
    pub refused: Vec<String>,
    /// Merge patches for the Deployments, by app.
    pub deployments: BTreeMap<String, Value>,
    /// The apps whose last ready pod was evicted.
    pub outages: Vec<String>,
    /// With it the scheduler picks any node that fits.
    pub random: Option<Random>,
    pub others: Arc<Others>,
    pub memory: Memory,
    pub plan: Plan,
    /// The applied effects.
    pub log: Vec<Effect>,
    /// The reasons of all plans.
    pub reasons: Vec<(&'static str, String)>,
    objects: Arc<Objects>,
    workloads: Vec<(Pod, usize)>,
    created: usize,
}

impl World {
    /// The groups have their first nodes at once, and are slow from then on.
    pub fn new(spec: &Value, groups: &[Value]) -> Self {
        let mut world = Self {
            now: START,
            autoscalers: [("all".to_owned(), Spec::read(spec).unwrap())].into(),
            groups: BTreeMap::new(),
            nodes: BTreeMap::new(),
            pods: Vec::new(),
            budgets: BTreeMap::new(),
            min_available: BTreeMap::new(),
            unevictable: Vec::new(),
            crashing: Vec::new(),
            refused: Vec::new(),
            deployments: BTreeMap::new(),
            outages: Vec::new(),
            random: None,
            others: Arc::default(),
            memory: Memory::default(),
            plan: Plan::default(),
            log: Vec::new(),
            reasons: Vec::new(),
            objects: Arc::default(),
            workloads: Vec::new(),
            created: 0,
        };
        for (object, seed) in groups.iter().zip(0..) {
            let mut cloud = Cloud::new(seed, 0);
            (1..=object["spec"]["desiredSize"].as_u64().unwrap()).for_each(|it| cloud.adopt(it));
            let group = Group {
                object: object.clone(),
                behaviour: Behaviour::slow(),
                surprise: json!({}),
                cloud,
            };
            world.groups.insert(object::name(object).to_owned(), group);
        }
        world.run_clouds();
        world.now += SignedDuration::from_hours(2);
        world
    }

    pub fn add(&mut self, objects: &[Value]) {
        for object in objects {
            Arc::make_mut(&mut self.objects).update(object, true);
        }
    }

    /// Sets the replicas of the workload of this pod.
    pub fn deploy(&mut self, pod: &Value, replicas: usize) {
        let pod = deployments::template(pod);
        self.workloads.retain(|it| it.0.name != pod.name);
        self.workloads.push((pod, replicas));
    }

    /// Starts one more replica on this node.
    pub fn run_on(&mut self, node: &str, pod: &Value) {
        let read = deployments::template(pod);
        self.deploy(pod, self.replicas(&read.name).count() + 1);
        self.create(&read, Some(node));
        Arc::make_mut(self.pods.last_mut().unwrap()).ready = true;
    }

    pub fn group(&mut self, name: &str) -> &mut Group {
        self.groups.get_mut(name).unwrap()
    }

    pub fn node(&mut self, name: &str) -> &mut Node {
        Arc::make_mut(self.nodes.get_mut(name).unwrap())
    }

    pub fn run(&mut self, minutes: i64) {
        for _ in 0..minutes * 60 / TICK.as_secs() {
            self.tick(usize::MAX);
        }
    }

    /// Lets time pass, and runs a round. The agent restarts after the first `steps` of its writes.
    pub fn tick(&mut self, steps: usize) {
        self.now += TICK;
        self.run_clouds();
        self.run_controllers();
        self.round(steps);
    }

    pub fn observe(&self) -> Observed {
        let mut objects = (*self.objects).clone();
        let groups = self.groups.values().map(|it| it.object.clone());
        for object in groups.chain(self.budget_objects()).chain(self.deployment_objects()) {
            objects.update(&object, true);
        }
        let nodes = self.nodes.values().cloned().collect();
        let pods = self.pods.clone();
        let autoscalers = self.autoscalers.clone();
        let memory = self.memory.clone();
        let objects = objects.into();
        let others = self.others.clone();
        Observed { now: self.now, autoscalers, nodes, pods, objects, others, memory }
    }

    pub fn round(&mut self, steps: usize) {
        self.plan = decide(&self.observe());
        if steps == usize::MAX {
            self.memory = self.plan.memory.clone();
        } else if steps > 0 {
            self.memory = serde_json::from_str(&json!(self.plan.memory).to_string()).unwrap();
        }
        for (_, effect) in self.plan.effects.clone().into_iter().take(steps.saturating_sub(1)) {
            if self.apply(&effect).is_some() {
                self.log.push(effect);
            }
        }
        for (name, outcome) in &self.plan.outcomes {
            let status = outcome.status;
            assert!(status.up == 0 || status.down == 0, "{outcome:?}");
            let most = self.autoscalers[name].max_available.unwrap_or(usize::MAX);
            assert!(status.up == 0 || status.current + status.up <= most, "{outcome:?}");
            self.reasons.extend(
                outcome
                    .reasons
                    .iter()
                    .filter(|it| !self.reasons.contains(it))
                    .cloned()
                    .collect::<Vec<_>>(),
            );
        }
    }

    /// Returns `None` if the cluster refuses the effect.
    fn apply(&mut self, effect: &Effect) -> Option<()> {
        match effect {
            Effect::Grow { group, from, to } => self.resize(group, *from, *to)?,
            Effect::Shrink { group, from, to, instances, node } => {
                let is_busy = |it: &Arc<Pod>| it.node == *node && has_to_move(it) && !it.deleting();
                assert!(node.is_none() || !self.pods.iter().any(is_busy), "{node:?} has pods");
                self.resize(group, *from, *to)?;
                self.group(group).object["spec"]["removeInstances"] = json!(instances);
            }
            Effect::Cordon { node, was_cordoned } => {
                let node = self.node(node);
                let mark = if *was_cordoned { WAS_CORDONED } else { "true" };
                node.annotations.insert(DRAINING_ANNOTATION.to_owned(), mark.to_owned());
                node.unschedulable = true;
            }
            Effect::Uncordon { node, stays_cordoned } => {
                self.node(node).annotations.remove(DRAINING_ANNOTATION);
                self.node(node).unschedulable = *stays_cordoned;
            }
            Effect::Taint { node, is_unneeded } => {
                let taint = json!({"key": UNNEEDED_TAINT, "effect": "PreferNoSchedule"});
                let taints = &mut self.node(node).taints;
                taints.retain(|it| it.key != UNNEEDED_TAINT);
                taints.extend(is_unneeded.then(|| Taint::from_value(&taint).unwrap()));
            }
            Effect::Evict(pod) => self.evict(pod)?,
            Effect::Release { pod, deployment, at } => self.release(pod, deployment, *at),
            Effect::Return(pod) => self.give_back(pod),
        }
        Some(())
    }

    fn resize(&mut self, group: &str, from: usize, to: usize) -> Option<()> {
        let spec = &mut self.group(group).object["spec"];
        let signed = i64::try_from(to).unwrap();
        assert!(json::count(&spec["minSize"]) <= signed && signed <= json::count(&spec["maxSize"]));
        (spec["desiredSize"] == from).then(|| spec["desiredSize"] = to.into())
    }

    /// Returns the agent's report for placement, after the last round.
    pub fn report(&self) -> (Vec<FreeCapacity>, Vec<WorkloadPods>) {
        let autoscalers = self.autoscalers.clone();
        let pods = self.pods.clone();
        let observed = Observed { autoscalers, pods, ..Observed::default() };
        let situation = Situation {
            now: self.now,
            nodes: self.nodes.values().map(Arc::as_ref).collect(),
            pods: self.pods.iter().map(Arc::as_ref).collect(),
            outlook: Some(&Outlook::of(&observed, &self.plan)),
            others: &self.others,
        };
        (situation.free_capacity(), situation.workloads(|_| true))
    }

    /// Returns the sizes of the groups: `large=1 small=0`.
    pub fn sizes(&self) -> String {
        let size =
            |(name, it): (&String, &Group)| format!("{name}={}", it.object["spec"]["desiredSize"]);
        self.groups.iter().map(size).collect::<Vec<_>>().join(" ")
    }

    pub fn machines(&self) -> usize {
        self.groups.values().map(|it| it.cloud.machines()).sum()
    }

    /// Returns the number of nodes that were requested.
    pub fn bought(&self) -> usize {
        self.log
            .iter()
            .map(|it| if let Effect::Grow { from, to, .. } = it { to - from } else { 0 })
            .sum()
    }

    pub fn evictions(&self) -> usize {
        self.log.iter().filter(|it| matches!(it, Effect::Evict(_))).count()
    }

    pub fn pending(&self) -> usize {
        self.pods.iter().filter(|it| it.pending()).count()
    }

    pub fn outcome(&self) -> &Outcome {
        &self.plan.outcomes["all"]
    }

    /// Returns the decision on a node.
    pub fn why(&self, node: &str) -> &str {
        let mut decisions = self.outcome().decisions.nodes.iter();
        decisions.find(|it| it.nodes.iter().any(|name| name == node)).map_or("", |it| &it.message)
    }

    /// Returns the message of the Event on the waiting pods of an app.
    pub fn event(&self, app: &str) -> &str {
        let mut verdicts = self.plan.verdicts.iter().rev();
        let verdict = verdicts.find(|it| self.pods[it.pods[0]].labels["app"] == app);
        verdict.and_then(|it| it.event.as_ref()).map_or("", |it| &it.1)
    }

    /// Returns the last message that the plans had with this reason.
    pub fn said(&self, reason: &str) -> &str {
        self.reasons.iter().rev().find(|it| it.0 == reason).map_or("", |it| &it.1)
    }
}
