//! One first fit of all pods. A node is added when a pod fits on none.

use kogge_scheduling::{Reason, Snapshot};

use super::problem::{Packing, Problem, Step};

/// The number of times that a plan with spread constraints starts again with its own nodes.
const MAX_PASSES: usize = 6;

#[derive(Clone, Copy)]
pub(super) struct Recipe<'a> {
    /// The offers of nodes that exist from the start.
    pub kept: &'a [usize],
    /// The set of offers that comes before the ranking.
    pub preferred: Option<usize>,
    pub ranking: &'a [usize],
    pub order: &'a [usize],
    pub foresees_zones: bool,
}

impl<'a> Recipe<'a> {
    pub fn first(problem: &'a Problem<'_>) -> Self {
        Self {
            kept: &[],
            preferred: None,
            ranking: &problem.rankings[0],
            order: &problem.orders[0],
            foresees_zones: problem.has_spread && !problem.offers.is_empty(),
        }
    }
}

/// Returns a plan, and leaves the snapshot as it was. Adds the number of checks to `work`.
///
/// A new node is a new domain, which can make an earlier placement break a spread constraint. The
/// scheduler sees all nodes at once, so such a plan is repeated until it adds no node.
pub(super) fn attempt(
    snapshot: &mut Snapshot,
    problem: &Problem<'_>,
    recipe: &Recipe<'_>,
    work: &mut usize,
) -> Packing {
    let mut kept = recipe.kept.to_vec();
    let mut passes = 0;
    loop {
        passes += 1;
        let mark = snapshot.mark();
        let limit = if passes < MAX_PASSES { problem.limit } else { 0 };
        let mut pass = Pass::new(snapshot, problem, Recipe { kept: &kept, ..*recipe }, limit);
        while pass.place_all() {}
        *work += pass.work;
        let packing = pass.packing;
        snapshot.revert(mark);
        if !problem.has_spread || packing.nodes.len() == kept.len() {
            return without_empty_nodes(packing);
        }
        kept = packing.nodes;
    }
}

fn without_empty_nodes(mut packing: Packing) -> Packing {
    let offers = std::mem::take(&mut packing.nodes);
    let mut numbers = Vec::new();
    numbers.resize(offers.len(), None);
    for step in packing.steps.iter_mut().filter(|it| it.is_new) {
        step.node = *numbers[step.node].get_or_insert_with(|| {
            packing.nodes.push(offers[step.node]);
            packing.nodes.len() - 1
        });
    }
    packing
}

struct Pass<'a> {
    snapshot: &'a mut Snapshot,
    problem: &'a Problem<'a>,
    recipe: Recipe<'a>,
    limit: usize,
    packing: Packing,
    /// The numbers in the snapshot of the present nodes, and then of the new ones.
    nodes: Vec<usize>,
    /// The number of new nodes of each offer.
    used: Vec<usize>,
    work: usize,
}

impl<'a> Pass<'a> {
    fn new(
        snapshot: &'a mut Snapshot,
        problem: &'a Problem<'a>,
        recipe: Recipe<'a>,
        limit: usize,
    ) -> Self {
        if recipe.foresees_zones {
            let mut twins: Vec<usize> =
                problem.sets.iter().flatten().map(|at| problem.twins[*at]).collect();
            twins.sort_unstable();
            twins.dedup();
            for at in twins {
                snapshot.add_domains(&problem.offers[at].pattern);
            }
        }
        let left = problem.demand.iter().map(|it| it.pods).collect();
        let packing = Packing { left, foresees_zones: recipe.foresees_zones, ..Packing::default() };
        let nodes = problem.open.clone();
        let used = vec![0; problem.offers.len()];
        let work = problem.offers.len() + problem.demand.len();
        let mut pass = Self { snapshot, problem, recipe, limit, packing, nodes, used, work };
        for offer in recipe.kept {
            let at = pass.snapshot.add_copy(&problem.offers[*offer].pattern);
            pass.adopt(*offer, at);
        }
        pass
    }

    fn adopt(&mut self, offer: usize, at: usize) {
        self.nodes.push(at);
        self.packing.nodes.push(offer);
        self.used[offer] += 1;
        self.work += 20;
    }

    /// Returns whether another call may place more pods, since those that they need have a place now.
    fn place_all(&mut self) -> bool {
        let steps = self.packing.steps.len();
        let mut is_blocked = false;
        for &demand in self.recipe.order {
            if self.packing.left[demand] > 0 {
                self.place(demand);
                let has_rules = self.snapshot.has_rules(self.problem.demand[demand].class);
                is_blocked |= has_rules && self.packing.left[demand] > 0;
            }
        }
        is_blocked && steps < self.packing.steps.len()
    }

    fn place(&mut self, demand: usize) {
        // The places in `nodes` that only a spread or an affinity refuses. Further pods can lift that.
        let mut refusing = Vec::new();
        for place in 0..self.nodes.len() {
            if self.packing.left[demand] == 0 {
                return;
            }
            refusing.extend(self.fill(demand, place).then_some(place));
        }
        while self.packing.left[demand] > 0 {
            let before = self.packing.left[demand];
            refusing.retain(|place| self.fill(demand, *place));
            if self.packing.left[demand] == before {
                let Some(place) = self.add_node(demand) else { return };
                refusing.extend(self.fill(demand, place).then_some(place));
            }
        }
    }

    /// Puts pods on a node. Returns whether it may take more of them later.
    fn fill(&mut self, demand: usize, place: usize) -> bool {
        let class = self.problem.demand[demand].class;
        let at = self.nodes[place];
        self.work += 1;
        let left = self.packing.left[demand];
        if left == 0
            || !self.snapshot.node(at).free().covers(&self.snapshot.pod(class).spec.requests)
        {
            return false;
        }
        let mut fits = self.snapshot.fits(class, at);
        if fits.is_ok() {
            let pods = self.snapshot.fill(class, at, left);
            let new = place.checked_sub(self.problem.open.len());
            self.packing.left[demand] -= pods;
            self.packing.steps.push(Step {
                demand,
                pods,
                node: new.unwrap_or(at),
                is_new: new.is_some(),
            });
            self.work += 10;
            fits = self.snapshot.fits(class, at);
        }
        matches!(fits, Err(Reason::Spread | Reason::PodAffinity))
    }

    /// Adds a node of the first offer on which a pod fits. Returns its place.
    fn add_node(&mut self, demand: usize) -> Option<usize> {
        if self.packing.nodes.len() >= self.limit {
            return None;
        }
        let problem = self.problem;
        let class = self.problem.demand[demand].class;
        // The rules refuse all twins of an offer alike.
        let mut refused = Vec::new();
        for set in self.recipe.preferred.iter().chain(self.recipe.ranking) {
            self.work += 1;
            let free = problem.offers[problem.sets[*set][0]].pattern.free();
            if !free.covers(&self.snapshot.pod(class).spec.requests) {
                continue;
            }
            for offer in problem.balanced(*set, &self.used) {
                let pattern = &problem.offers[offer].pattern;
                let twin = problem.twins[offer];
                if refused.contains(&twin) || !self.snapshot.may_take(class, pattern) {
                    continue;
                }
                let mark = self.snapshot.mark();
                let at = self.snapshot.add_copy(pattern);
                if self.snapshot.follows_rules(class, at).is_ok() {
                    self.adopt(offer, at);
                    return Some(self.nodes.len() - 1);
                }
                self.snapshot.revert(mark);
                refused.push(twin);
            }
        }
        None
    }
}
