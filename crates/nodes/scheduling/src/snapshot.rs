//! Nodes with their pods at one moment. Changes can be tried, and taken back.

use std::{collections::HashMap, sync::Arc};

use kogge_model::{
    Effect, Node, Pod, PodSpec, Resources, Taint,
    well_known::{HOSTNAME_LABEL, UNSCHEDULABLE_TAINT},
};

use crate::{
    class::{Class, ClassId, classify},
    counts::{Counts, Domain, Position, Tally},
    rules::{self, Filter},
    surroundings::Surroundings,
    volumes::VolumeLimits,
};

/// A node with its pods. Outside a snapshot it is the pattern for [`Snapshot::add_node`].
#[derive(Clone, Debug)]
pub struct Prepared {
    pub(crate) node: Arc<Node>,
    pub(crate) is_cordoned: bool,
    /// Negative if the node is overcommitted.
    pub(crate) free: Resources,
    pub(crate) position: Position,
    pub(crate) pods: Tally<ClassId>,
    pub(crate) limits: Option<Arc<VolumeLimits>>,
}

/// A state to which [`Snapshot::revert`] returns.
#[derive(Clone, Copy, Debug)]
pub struct Mark(usize);

#[derive(Debug)]
enum Change {
    Added,
    Bound(usize, ClassId, i64),
    /// Has the earlier state.
    Cordoned(usize, bool),
}

/// Nodes are numbered in the order in which they were added.
#[derive(Debug)]
pub struct Snapshot {
    pub(crate) classes: Vec<Class>,
    pub(crate) nodes: Vec<Prepared>,
    pub(crate) counts: Counts,
    /// The pods of each claim that only one pod may use.
    pub(crate) exclusive: Tally<String>,
    /// The numbers of label values. Copies of a template count down from the largest number.
    domains: HashMap<String, Domain>,
    journal: Vec<Change>,
}

impl Snapshot {
    /// Creates a snapshot without nodes that can take `pods`. Returns the class of each pod.
    pub fn new(pods: &[Arc<Pod>], surroundings: &Surroundings) -> (Self, Vec<ClassId>) {
        let (firsts, ids) = classify(pods);
        let (rules, checks) = rules::build(&firsts, &surroundings.namespaces);
        let class = |(pod, checks): (Arc<Pod>, _)| {
            let (needs, obstacle) = surroundings.storage.needs(&pod);
            Class { pod, needs, obstacle, checks }
        };
        let snapshot = Self {
            classes: firsts.into_iter().zip(checks).map(class).collect(),
            nodes: Vec::new(),
            counts: Counts::new(rules),
            exclusive: Tally::default(),
            domains: HashMap::new(),
            journal: Vec::new(),
        };
        (snapshot, ids)
    }

    /// Creates a snapshot of `nodes` with those of `pods` that are bound to them.
    pub fn of_cluster(
        nodes: impl IntoIterator<Item = Arc<Node>>,
        pods: &[Arc<Pod>],
        surroundings: &Surroundings,
    ) -> (Self, Vec<ClassId>) {
        let (mut snapshot, classes) = Self::new(pods, surroundings);
        let mut numbers = HashMap::new();
        for node in nodes {
            let name = node.name.clone();
            let limits = surroundings.volume_limits(&node.name);
            let prepared = snapshot.prepare(node, limits);
            numbers.insert(name, snapshot.add_node(&prepared));
        }
        for (pod, class) in pods.iter().zip(&classes) {
            if let Some(at) = pod.node.as_ref().and_then(|name| numbers.get(name)) {
                snapshot.bind(*at, *class, 1);
            }
        }
        (snapshot, classes)
    }

    /// Reads the labels of an empty node once, for any number of additions.
    pub fn prepare(&mut self, mut node: Arc<Node>, limits: Option<Arc<VolumeLimits>>) -> Prepared {
        let is_cordon = |taint: &Taint| taint.key == UNSCHEDULABLE_TAINT;
        if node.unschedulable && node.taints.iter().any(is_cordon) {
            // The taint follows the field, and `set_cordoned` changes both.
            Arc::make_mut(&mut node).taints.retain(|taint| !is_cordon(taint));
        }
        let mut domains = Vec::new();
        for key in &self.counts.rules.keys {
            let next = self.domains.len();
            let value = node.labels.get(key).cloned();
            domains.push(value.map(|it| *self.domains.entry(it).or_insert(next)));
        }
        let mut prepared = Prepared {
            is_cordoned: node.unschedulable,
            free: node.allocatable.clone(),
            position: Position { domains, eligible: Vec::new() },
            pods: Tally::default(),
            limits,
            node,
        };
        prepared.update_eligible(&self.counts.rules.filters);
        prepared
    }

    /// Puts a pod on the pattern, so that each of its nodes has one.
    pub fn preload(&self, prepared: &mut Prepared, class: ClassId) {
        prepared.free.subtract(&self.pod(class).spec.requests);
        prepared.pods.add(&class, 1);
    }

    /// Adds a node at the end, and returns its number.
    pub fn add_node(&mut self, prepared: &Prepared) -> usize {
        self.push(prepared.clone())
    }

    /// Like [`Self::add_node`], for a template: each copy is a host of its own.
    pub fn add_copy(&mut self, prepared: &Prepared) -> usize {
        let mut copy = prepared.clone();
        if let Some(key) = self.host_key() {
            copy.position.domains[key] = Some(Domain::MAX - self.nodes.len());
        }
        self.push(copy)
    }

    fn push(&mut self, node: Prepared) -> usize {
        self.nodes.push(node);
        self.journal.push(Change::Added);
        self.count(self.nodes.len() - 1, 1);
        self.nodes.len() - 1
    }

    /// Adds a node with its pods to the counters, or takes it out with `-1`.
    fn count(&mut self, at: usize, sign: i64) {
        let node = &self.nodes[at];
        self.counts.add_node(&node.position, sign);
        for (class, pods) in node.pods.iter() {
            let counters = &self.classes[class.0].checks.counted_in;
            self.counts.add_pods(counters, &node.position, sign * pods);
        }
    }

    /// Places pods on a node without any check. A negative number takes them off.
    pub fn bind(&mut self, at: usize, class: ClassId, pods: i64) {
        self.shift(at, class, pods);
        self.journal.push(Change::Bound(at, class, pods));
    }

    fn shift(&mut self, at: usize, id: ClassId, pods: i64) {
        let node = &mut self.nodes[at];
        let class = &self.classes[id.0];
        node.free.subtract(&class.pod.spec.requests.times(pods));
        node.pods.add(&id, pods);
        self.counts.add_pods(&class.checks.counted_in, &node.position, pods);
        for claim in &class.needs.exclusive {
            self.exclusive.add(claim, pods);
        }
    }

    pub fn set_cordoned(&mut self, at: usize, is_cordoned: bool) {
        self.journal.push(Change::Cordoned(at, self.nodes[at].is_cordoned));
        self.cordon(at, is_cordoned);
    }

    fn cordon(&mut self, at: usize, is_cordoned: bool) {
        self.count(at, -1);
        self.nodes[at].is_cordoned = is_cordoned;
        self.nodes[at].update_eligible(&self.counts.rules.filters);
        self.count(at, 1);
    }

    pub fn mark(&self) -> Mark {
        Mark(self.journal.len())
    }

    /// Takes back all changes since the mark.
    pub fn revert(&mut self, mark: Mark) {
        for change in self.journal.split_off(mark.0).into_iter().rev() {
            match change {
                Change::Added => {
                    self.count(self.nodes.len() - 1, -1);
                    self.nodes.pop();
                }
                Change::Bound(at, class, pods) => self.shift(at, class, -pods),
                Change::Cordoned(at, before) => self.cordon(at, before),
            }
        }
    }

    pub fn node(&self, at: usize) -> &Prepared {
        &self.nodes[at]
    }

    /// Returns the first pod of a class.
    pub fn pod(&self, class: ClassId) -> &Arc<Pod> {
        &self.classes[class.0].pod
    }

    /// Whether the place of other pods decides where the class fits.
    pub fn has_rules(&self, class: ClassId) -> bool {
        self.classes[class.0].checks.read().next().is_some()
    }

    /// Returns a function of a pattern. If its results for two patterns are equal, the affinities
    /// and spread constraints of `classes` cannot distinguish their copies.
    pub fn likeness(
        &self,
        classes: impl Iterator<Item = ClassId>,
    ) -> impl Fn(&Prepared) -> Vec<Option<usize>> {
        let mut read: Vec<usize> =
            classes.flat_map(|it| self.classes[it.0].checks.read()).collect();
        read.sort_unstable();
        let mut topologies: Vec<_> =
            read.iter().map(|at| self.counts.rules.counters[*at]).collect();
        topologies.sort_unstable();
        topologies.dedup();
        let host = self.host_key();
        move |prepared| {
            let Position { domains, eligible } = &prepared.position;
            let place = |&(key, filter): &(usize, Option<usize>)| {
                let domain = domains[key].filter(|_| Some(key) != host);
                [domain, filter.filter(|at| eligible[*at])]
            };
            let counted = prepared.pods.keys().flat_map(|it| &self.classes[it.0].checks.counted_in);
            let counted = counted.filter(|at| read.binary_search(at).is_ok()).map(|at| Some(*at));
            topologies.iter().flat_map(place).chain(counted).collect()
        }
    }

    /// Adds a copy of the pattern that takes no pods and is no host. Its zone then counts for spread
    /// constraints, as it will when a node is there.
    pub fn add_domains(&mut self, prepared: &Prepared) {
        let mut copy = Prepared { pods: Tally::default(), ..prepared.clone() };
        if let Some(key) = self.host_key() {
            copy.position.domains[key] = None;
        }
        self.push(copy);
    }

    fn host_key(&self) -> Option<usize> {
        self.counts.rules.keys.iter().position(|key| key == HOSTNAME_LABEL)
    }
}

impl Prepared {
    pub fn node(&self) -> &Arc<Node> {
        &self.node
    }

    /// Returns the resources that no pod requests.
    pub fn free(&self) -> &Resources {
        &self.free
    }

    /// Whether a cordon keeps pods with this spec away.
    pub fn cordon_repels(spec: &PodSpec) -> bool {
        let key = UNSCHEDULABLE_TAINT.to_owned();
        spec.untolerated(&[Taint { key, value: String::new(), effect: Effect::NoSchedule }])
            .is_some()
    }

    fn update_eligible(&mut self, filters: &[Filter]) {
        let is_eligible = |filter: &Filter| {
            let is_tainted = || {
                filter.spec.untolerated(&self.node.taints).is_some()
                    || (self.is_cordoned && Self::cordon_repels(&filter.spec))
            };
            filter.all_keys.iter().all(|key| self.position.domains[*key].is_some())
                && filter.spec.selects(&self.node)
                && !(filter.honors_taints && is_tainted())
        };
        self.position.eligible = filters.iter().map(is_eligible).collect();
    }
}
