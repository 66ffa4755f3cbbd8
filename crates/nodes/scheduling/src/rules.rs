//! Turns the affinities and spread constraints of all classes into counters.
//!
//! A counter has the number of certain pods in each domain of one topology key. Equal rules share
//! one counter. So a check costs one look-up for each rule, whatever the size of the cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::{Labels, Pod, PodAffinityTerm, PodSpec, Selector, Spread};

/// The counters that a class reads and changes.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    pub spread: Vec<SpreadCheck>,
    /// Each must have a pod in the node's domain.
    pub near: Vec<usize>,
    /// The class matches its own affinity, so its first pod may go anywhere.
    pub is_near_itself: bool,
    /// None may have a pod in the node's domain: the class's own anti-affinity.
    pub avoids: Vec<usize>,
    /// None may have a pod in the node's domain: the anti-affinity of others.
    pub avoided_by: Vec<usize>,
    /// The counters that count the pods of this class.
    pub counted_in: Vec<usize>,
}

#[derive(Debug)]
pub(crate) struct SpreadCheck {
    pub counter: usize,
    pub max_skew: i64,
    pub min_domains: i64,
    pub selects_itself: bool,
}

/// Selects pods by namespace and labels.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Term {
    /// `None` selects no pod.
    selector: Option<Selector>,
    /// `None` selects all namespaces.
    namespaces: Option<BTreeSet<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Counted {
    /// Pods that match all terms.
    Matching(Vec<Term>),
    /// Pods that have this anti-affinity.
    Holding(Term),
    /// Pods that match and are not being deleted, on the nodes of the filter with this number.
    Spread(Term, usize),
}

/// The nodes that count for a spread constraint.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Filter {
    pub key: usize,
    /// A node must have the keys of all constraints of the pod.
    pub all_keys: Vec<usize>,
    /// Has the node selector and the affinity, if the constraint honours them.
    pub spec: PodSpec,
    pub honors_taints: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Rules {
    /// The node labels that rules use as topology keys.
    pub keys: Vec<String>,
    pub filters: Vec<Filter>,
    /// The key of each counter, and the filter if it is for a spread.
    pub counters: Vec<(usize, Option<usize>)>,
}

/// Gives each different value the next number.
struct Numbers<T>(BTreeMap<T, usize>);

impl<T: Ord> Numbers<T> {
    fn of(&mut self, value: T) -> usize {
        let next = self.0.len();
        *self.0.entry(value).or_insert(next)
    }

    fn into_list(self) -> Vec<T> {
        let mut all: Vec<(T, usize)> = self.0.into_iter().collect();
        all.sort_by_key(|(_, number)| *number);
        all.into_iter().map(|(item, _)| item).collect()
    }
}

struct Builder<'a> {
    namespaces: &'a BTreeMap<String, Labels>,
    keys: Numbers<String>,
    filters: Numbers<Filter>,
    counters: Numbers<(usize, Counted)>,
}

/// Returns the rules, and the checks of each class. `pods` has one pod of each class.
pub(crate) fn build(
    pods: &[Arc<Pod>],
    namespaces: &BTreeMap<String, Labels>,
) -> (Rules, Vec<Checks>) {
    let mut builder = Builder {
        namespaces,
        keys: Numbers(BTreeMap::new()),
        filters: Numbers(BTreeMap::new()),
        counters: Numbers(BTreeMap::new()),
    };
    let mut checks: Vec<Checks> = pods.iter().map(|pod| builder.own_checks(pod)).collect();
    let counters = builder.counters.into_list();
    // Each class is compared only with the counters that ask for one of its labels, or for none.
    let mut by_label: BTreeMap<Option<(&str, &str)>, Vec<usize>> = BTreeMap::new();
    for (at, (_, counted)) in counters.iter().enumerate() {
        for label in counted.labels() {
            by_label.entry(label).or_default().push(at);
        }
    }
    for (pod, checks) in pods.iter().zip(&mut checks) {
        let labels = pod.labels.iter().map(|(key, value)| Some((key.as_str(), value.as_str())));
        for at in labels.chain([None]).filter_map(|label| by_label.get(&label)).flatten() {
            let (_, counted) = &counters[*at];
            match counted {
                Counted::Holding(term) if term.selects(pod) => checks.avoided_by.push(*at),
                counted if counted.counts(pod) => checks.counted_in.push(*at),
                _ => {}
            }
        }
    }
    let filter = |counted: &Counted| match counted {
        Counted::Spread(_, filter) => Some(*filter),
        _ => None,
    };
    let counters = counters.iter().map(|(key, counted)| (*key, filter(counted))).collect();
    let keys = builder.keys.into_list();
    let filters = builder.filters.into_list();
    (Rules { keys, filters, counters }, checks)
}

impl Builder<'_> {
    fn own_checks(&mut self, pod: &Pod) -> Checks {
        let spec = &pod.spec;
        let near: Vec<Term> = spec.pod_affinity.iter().map(|it| self.term(it, pod)).collect();
        let mut checks = Checks {
            spread: spec.spread.iter().map(|rule| self.spread(rule, pod)).collect(),
            is_near_itself: near.iter().all(|term| term.selects(pod)),
            ..Checks::default()
        };
        for rule in &spec.pod_affinity {
            checks.near.push(self.counter(&rule.topology_key, Counted::Matching(near.clone())));
        }
        for rule in &spec.pod_anti_affinity {
            let key = &rule.topology_key;
            let term = self.term(rule, pod);
            checks.avoids.push(self.counter(key, Counted::Matching(vec![term.clone()])));
            checks.counted_in.push(self.counter(key, Counted::Holding(term)));
        }
        checks
    }

    fn counter(&mut self, key: &str, counted: Counted) -> usize {
        let key = self.keys.of(key.to_owned());
        self.counters.of((key, counted))
    }

    fn term(&self, rule: &PodAffinityTerm, owner: &Pod) -> Term {
        let mut names: BTreeSet<String> = rule.namespaces.iter().cloned().collect();
        match &rule.namespace_selector {
            Some(selector) if selector.0.is_empty() => {
                return Term { selector: rule.selector.clone(), namespaces: None };
            }
            Some(selector) => {
                let selected =
                    self.namespaces.iter().filter(|(_, labels)| selector.matches(labels));
                names.extend(selected.map(|(name, _)| name.clone()));
            }
            None if names.is_empty() => names.extend([owner.namespace.clone()]),
            None => {}
        }
        Term { selector: rule.selector.clone(), namespaces: Some(names) }
    }

    fn spread(&mut self, rule: &Spread, pod: &Pod) -> SpreadCheck {
        let mut spec = PodSpec::default();
        if rule.honors_affinity {
            spec.node_selector.clone_from(&pod.spec.node_selector);
            spec.node_affinity.clone_from(&pod.spec.node_affinity);
        }
        if rule.honors_taints {
            spec.tolerations.clone_from(&pod.spec.tolerations);
        }
        let key = self.keys.of(rule.topology_key.clone());
        let all_keys =
            pod.spec.spread.iter().map(|it| self.keys.of(it.topology_key.clone())).collect();
        let filter =
            self.filters.of(Filter { key, all_keys, spec, honors_taints: rule.honors_taints });
        // kube-scheduler counts no pod for an empty selector, but lets it select the new pod.
        let selector = rule.selector.clone().filter(|it| !it.0.is_empty());
        let term = Term { selector, namespaces: Some([pod.namespace.clone()].into()) };
        SpreadCheck {
            counter: self.counters.of((key, Counted::Spread(term, filter))),
            max_skew: rule.max_skew,
            min_domains: rule.min_domains,
            selects_itself: rule.selector.as_ref().is_some_and(|it| it.matches(&pod.labels)),
        }
    }
}

impl Term {
    fn selects(&self, pod: &Pod) -> bool {
        self.namespaces.as_ref().is_none_or(|names| names.contains(&pod.namespace))
            && self.selector.as_ref().is_some_and(|it| it.matches(&pod.labels))
    }
}

impl Counted {
    fn counts(&self, pod: &Pod) -> bool {
        match self {
            Self::Matching(terms) => terms.iter().all(|term| term.selects(pod)),
            Self::Spread(term, _) => !pod.deleting() && term.selects(pod),
            Self::Holding(_) => false,
        }
    }

    fn labels(&self) -> BTreeSet<Option<(&str, &str)>> {
        let term = match self {
            Self::Matching(terms) => &terms[0],
            Self::Holding(term) | Self::Spread(term, _) => term,
        };
        term.selector.as_ref().map(Selector::index_labels).unwrap_or_default()
    }
}

impl Checks {
    /// Returns the counters that the class reads.
    pub fn read(&self) -> impl Iterator<Item = usize> {
        let others = self.near.iter().chain(&self.avoids).chain(&self.avoided_by).copied();
        self.spread.iter().map(|it| it.counter).chain(others)
    }
}
