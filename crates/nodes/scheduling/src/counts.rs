//! The numbers behind the counters of `rules`: pods and nodes in each topology domain.

use std::collections::BTreeMap;

use crate::rules::{Rules, SpreadCheck};

/// One value of a topology key.
pub(crate) type Domain = usize;

/// Numbers above zero, by key.
#[derive(Clone, Debug)]
pub(crate) struct Tally<K>(BTreeMap<K, i64>);

impl<K> Default for Tally<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Clone> Tally<K> {
    pub fn get(&self, key: &K) -> i64 {
        self.0.get(key).copied().unwrap_or(0)
    }

    /// Returns the new number.
    pub fn add(&mut self, key: &K, more: i64) -> i64 {
        let number = self.0.entry(key.clone()).or_default();
        *number += more;
        let number = *number;
        if number == 0 {
            self.0.remove(key);
        }
        number
    }

    pub fn keys(&self) -> impl ExactSizeIterator<Item = &K> {
        self.0.keys()
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, i64)> {
        self.0.iter().map(|(key, number)| (key, *number))
    }
}

/// The place of a node in all topologies.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    /// For each key. `None` if the node lacks the label.
    pub domains: Vec<Option<Domain>>,
    /// For each filter, whether the node counts.
    pub eligible: Vec<bool>,
}

#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub rules: Rules,
    /// For each counter, its pods by domain.
    pods: Vec<Tally<Domain>>,
    /// For each counter of a spread, the number of domains by their number of pods.
    levels: Vec<Tally<i64>>,
    /// For each filter, its nodes by domain.
    nodes: Vec<Tally<Domain>>,
}

impl Counts {
    pub fn new(rules: Rules) -> Self {
        Self {
            pods: vec![Tally::default(); rules.counters.len()],
            levels: vec![Tally::default(); rules.counters.len()],
            nodes: vec![Tally::default(); rules.filters.len()],
            rules,
        }
    }

    /// Adds a node without pods, or removes it with `-1`.
    pub fn add_node(&mut self, position: &Position, sign: i64) {
        for (at, filter) in self.rules.filters.iter().enumerate() {
            if let Some(domain) = position.domains[filter.key].filter(|_| position.eligible[at]) {
                self.nodes[at].add(&domain, sign);
            }
        }
    }

    /// Adds pods on a node to the `counters`. `more` may be negative.
    pub fn add_pods(&mut self, counters: &[usize], position: &Position, more: i64) {
        for &counter in counters {
            let (key, filter) = self.rules.counters[counter];
            let counts = filter.is_none_or(|at| position.eligible[at]);
            let Some(domain) = position.domains[key].filter(|_| counts) else { continue };
            let now = self.pods[counter].add(&domain, more);
            if filter.is_some() {
                for (level, sign) in
                    [(now - more, -1), (now, 1)].into_iter().filter(|(level, _)| *level > 0)
                {
                    self.levels[counter].add(&level, sign);
                }
            }
        }
    }

    /// Returns the pods of the counter in the node's domain. `None` if the node lacks the label.
    pub fn around(&self, counter: usize, position: &Position) -> Option<i64> {
        let (topology, _) = self.rules.counters[counter];
        let domain = position.domains[topology]?;
        Some(self.pods[counter].get(&domain))
    }

    pub fn is_empty(&self, counter: usize) -> bool {
        self.pods[counter].keys().len() == 0
    }

    /// Returns the number of pods in the emptiest domain of a spread.
    pub fn fewest(&self, check: &SpreadCheck) -> i64 {
        let (_, filter) = self.rules.counters[check.counter];
        let domains = filter.map_or(0, |at| self.nodes[at].keys().len());
        let has_empty_domain = self.pods[check.counter].keys().len() < domains;
        if has_empty_domain || i64::try_from(domains).is_ok_and(|it| it < check.min_domains) {
            return 0;
        }
        self.levels[check.counter].keys().next().copied().unwrap_or(0)
    }
}
