//! The input of a search with its orders and rankings, its result, and the measure of a result.

use std::{cmp::Reverse, collections::BTreeMap};

use kogge_model::{ResourceName, Resources};
use kogge_scheduling::{ClassId, Prepared, Snapshot};

/// Equal pods that need a place.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Demand {
    pub class: ClassId,
    pub pods: i64,
}

/// Equal nodes that can be added.
#[derive(Clone, Debug)]
pub(crate) struct Offer {
    pub pattern: Prepared,
    /// A higher tier is used only for pods that no lower one takes, whatever the costs.
    pub tier: usize,
    pub cost: u64,
    /// The number of nodes that can be added.
    pub limit: usize,
    /// The number of nodes that exist. Among equal offers the smallest grows.
    pub size: usize,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Packing {
    /// The offer of each new node. Each has a pod.
    pub nodes: Vec<usize>,
    /// In an order that satisfies all rules while all new nodes exist.
    pub steps: Vec<Step>,
    /// For each demand, the number of pods without a place.
    pub left: Vec<i64>,
    /// The plan spreads pods also over zones that have no node yet.
    pub foresees_zones: bool,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    pub demand: usize,
    pub pods: i64,
    /// The number of a node of the snapshot, or of a new node.
    pub node: usize,
    pub is_new: bool,
}

pub(super) struct Problem<'a> {
    pub demand: &'a [Demand],
    /// The present nodes that suit some demand.
    pub open: Vec<usize>,
    pub offers: &'a [Offer],
    pub limit: usize,
    /// The offers with equal tier, cost and resources, the best set first.
    pub sets: Vec<Vec<usize>>,
    /// Orders of the sets: the most efficient first, and the largest first.
    pub rankings: Vec<Vec<usize>>,
    /// Orders of the demand. Each starts with the highest priority.
    pub orders: Vec<Vec<usize>>,
    /// For each offer, the first one that the rules of the pods cannot distinguish from it.
    pub twins: Vec<usize>,
    pub has_spread: bool,
    priorities: Vec<i64>,
}

impl Packing {
    pub fn is_incomplete(&self) -> bool {
        self.left.iter().any(|it| *it > 0)
    }
}

impl<'a> Problem<'a> {
    pub fn new(
        snapshot: &Snapshot,
        demand: &'a [Demand],
        open: &[usize],
        offers: &'a [Offer],
        limit: usize,
    ) -> Self {
        let is_useful =
            |at: &usize| demand.iter().any(|it| snapshot.may_take(it.class, snapshot.node(*at)));
        let mut sets: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (at, offer) in offers.iter().enumerate() {
            if demand.iter().any(|it| snapshot.may_take(it.class, &offer.pattern)) {
                sets.entry((offer.tier, offer.cost, offer.pattern.free())).or_default().push(at);
            }
        }
        let sets: Vec<Vec<usize>> = sets.into_values().collect();
        let likeness = snapshot.likeness(demand.iter().map(|it| it.class));
        let mut firsts = BTreeMap::new();
        let twin =
            |(at, offer): (usize, &Offer)| *firsts.entry(likeness(&offer.pattern)).or_insert(at);
        let mut total = Resources::default();
        for it in demand {
            total.add(&snapshot.pod(it.class).spec.requests.times(it.pods));
        }
        Self {
            demand,
            open: open.iter().copied().filter(is_useful).collect(),
            offers,
            limit,
            rankings: rankings(&sets, offers, &total),
            sets,
            orders: orders(snapshot, demand, &total),
            twins: offers.iter().enumerate().map(twin).collect(),
            has_spread: demand.iter().any(|it| !snapshot.pod(it.class).spec.spread.is_empty()),
            priorities: demand.iter().map(|it| snapshot.pod(it.class).priority).collect(),
        }
    }

    /// Returns the priorities that have pods without a place, the highest first, with their numbers.
    pub fn unplaced(&self, packing: &Packing) -> Vec<(i64, i64)> {
        let mut left: BTreeMap<i64, i64> = BTreeMap::new();
        for (priority, pods) in
            self.priorities.iter().zip(&packing.left).filter(|(_, pods)| **pods > 0)
        {
            *left.entry(*priority).or_default() += pods;
        }
        left.into_iter().rev().collect()
    }

    /// Returns a value that is smaller for a better plan.
    pub fn score(&self, packing: &Packing) -> impl Ord + use<> {
        let mut costs: BTreeMap<usize, u64> = BTreeMap::new();
        for offer in packing.nodes.iter().map(|at| &self.offers[*at]) {
            let cost = costs.entry(offer.tier).or_default();
            *cost = cost.saturating_add(offer.cost);
        }
        let costs: Vec<(usize, u64)> = costs.into_iter().rev().collect();
        (self.unplaced(packing), !packing.foresees_zones, costs, packing.nodes.len())
    }

    /// Returns the offers of a set that can add a node, the smallest group first.
    pub fn balanced(&self, set: usize, used: &[usize]) -> Vec<usize> {
        let able = self.sets[set].iter().copied().filter(|at| used[*at] < self.offers[*at].limit);
        let mut able: Vec<usize> = able.collect();
        able.sort_by_key(|at| self.offers[*at].size + used[*at]);
        able
    }
}

/// Returns `part` in billionths of `whole`.
fn share(part: i64, whole: i64) -> i128 {
    i128::from(part) * 1_000_000_000 / i128::from(whole.max(1))
}

fn rankings(sets: &[Vec<usize>], offers: &[Offer], total: &Resources) -> Vec<Vec<usize>> {
    let offer = |set: &usize| &offers[sets[*set][0]];
    // The part of the whole demand that one node holds.
    let value = |set: &usize| {
        let asked = [ResourceName::Cpu, ResourceName::Memory, ResourceName::Pods];
        let asked = asked.iter().filter(|name| total.get(name) > 0);
        let shares = asked.map(|name| share(offer(set).pattern.free().get(name), total.get(name)));
        shares.fold(share(1, 1), i128::min).max(1)
    };
    let mut efficient: Vec<usize> = (0..sets.len()).collect();
    efficient.sort_by_cached_key(|it| {
        (offer(it).tier, i128::from(offer(it).cost) * share(1, 1) / value(it))
    });
    let mut largest = efficient.clone();
    largest.sort_by_cached_key(|it| {
        (offer(it).tier, Reverse(value(it)), Reverse(offer(it).pattern.free()))
    });
    let mut rankings = vec![efficient, largest];
    rankings.dedup();
    rankings
}

fn orders(snapshot: &Snapshot, demand: &[Demand], total: &Resources) -> Vec<Vec<usize>> {
    let order = |key: &dyn Fn(bool, i128, i128) -> (bool, i128)| {
        let mut order: Vec<usize> = (0..demand.len()).collect();
        order.sort_by_cached_key(|at| {
            let class = demand[*at].class;
            let pod = snapshot.pod(demand[*at].class);
            let requests = &pod.spec.requests;
            let has_devices =
                requests.iter().any(|(name, _)| matches!(name, ResourceName::Other(_)));
            let is_picky = has_devices
                || !snapshot.is_plain(class)
                || !pod.claims.is_empty()
                || !pod.spec.node_selector.is_empty()
                || pod.spec.node_affinity.is_some();
            let cpu = share(requests.milli_cpu(), total.milli_cpu());
            Reverse((pod.priority, key(is_picky, cpu, share(requests.memory(), total.memory()))))
        });
        order
    };
    let mut orders: Vec<Vec<usize>> = Vec::new();
    for next in [
        order(&|is_picky, cpu, memory| (is_picky, cpu + memory)),
        order(&|_, cpu, _| (false, cpu)),
        order(&|_, _, memory| (false, memory)),
    ] {
        if !orders.contains(&next) {
            orders.push(next);
        }
    }
    orders
}
