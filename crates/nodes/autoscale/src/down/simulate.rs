//! Removes the candidates one after the other in the snapshot, and moves their pods.
//!
//! Each removal sees the earlier ones, so all unneeded nodes can go together. A removed node stays
//! in the snapshot with a cordon, since the scheduler counts its domain until the drain ends.

use std::collections::BTreeMap;

use kogge_model::Resources;
use kogge_scheduling::{ClassId, Snapshot};

use super::{
    holds::{Candidate, at_minimum},
    lone::{self, Kept},
};
use crate::{
    plan::Move,
    round::{LOWEST_PRIORITY, Round, Stage, Supply},
    up::{average_pod, pod_capacity},
};

pub(super) struct Simulation {
    owner: usize,
    /// The nodes that may take pods: the needed ones, and then the candidates from the last.
    destinations: Vec<usize>,
    /// For each class, the number of destinations that will never take one of its pods.
    skipped: BTreeMap<ClassId, usize>,
    is_removed: Vec<bool>,
    pub has_received: Vec<bool>,
    /// For each supply, the number of nodes that it can still lose.
    spare: Vec<usize>,
    /// The number of ready nodes that stay, and their capacity for `average` pods.
    nodes: usize,
    pub capacity: usize,
    pub average: Resources,
    /// The number of pods of the fleet's headroom that fit on the ready nodes that stay.
    headroom: usize,
}

impl Simulation {
    pub fn new(round: &Round<'_>, owner: usize, candidates: &[Candidate]) -> Self {
        let mut ranks = vec![0; round.machines.len()];
        for (candidate, rank) in candidates.iter().rev().zip(1..) {
            ranks[candidate.at] = rank;
        }
        let takes_pods = |at: &usize| {
            let machine = &round.machines[*at];
            // The space beside a pod that cannot be read is unknown, and so are its rules.
            let is_known = machine.pods.iter().all(|it| round.pod(*it).unreadable.is_none());
            let is_unneeded_elsewhere =
                machine.owner != Some(owner) && machine.memory.unneeded_since.is_some();
            machine.stage == Stage::Ready
                && !machine.is_draining
                && !is_unneeded_elsewhere
                && is_known
        };
        let mut destinations: Vec<usize> = (0..round.machines.len()).filter(takes_pods).collect();
        destinations.sort_by_key(|at| ranks[*at]);
        let average = average_pod(round, owner);
        let ready =
            || round.machines_of(owner).filter(|(_, machine)| machine.stage == Stage::Ready);
        // Requests that may still fail do not count towards the minimum of a group.
        let spare =
            |it: &Supply<'_>| it.target.saturating_sub(it.group.min + it.coming + it.stalled);
        Self {
            owner,
            destinations,
            skipped: BTreeMap::new(),
            is_removed: vec![false; round.machines.len()],
            has_received: vec![false; round.machines.len()],
            spare: round.supplies.iter().map(spare).collect(),
            nodes: ready().count(),
            capacity: ready()
                .map(|(_, machine)| pod_capacity(machine.node, &average))
                .fold(0, usize::saturating_add),
            average,
            headroom: (0..round.machines.len())
                .filter(|at| round.machines[*at].stage == Stage::Ready)
                .map(|at| round.headroom_on(owner, at))
                .fold(0, usize::saturating_add),
        }
    }

    pub fn destinations(&self) -> impl Iterator<Item = usize> + Clone {
        self.destinations.iter().copied().filter(|at| !self.is_removed[*at])
    }

    /// Removes a node if the bounds allow it and its pods fit elsewhere.
    pub fn remove(&mut self, round: &mut Round<'_>, candidate: &Candidate) -> Result<(), Kept> {
        let spec = round.autoscalers[self.owner].spec;
        if self.has_received[candidate.at] {
            return Err(("Needed", "it takes the pods of unneeded nodes".to_owned()));
        }
        self.check_group(round, candidate)?;
        if self.nodes <= spec.min_available {
            return Err((
                "MinAvailableReached",
                "the cluster has no more than minAvailable nodes".to_owned(),
            ));
        }
        let capacity = self
            .capacity
            .saturating_sub(pod_capacity(round.machines[candidate.at].node, &self.average));
        if capacity < spec.min_pods {
            return Err((
                "MinPodsRoom",
                "the other nodes have no capacity for minPods pods".to_owned(),
            ));
        }
        let moves = self.evacuate(round, candidate, None)?;
        round.moves.extend(moves);
        self.nodes -= 1;
        self.capacity = capacity;
        Ok(())
    }

    /// Checks that the group of the node is above its minimum without the removed nodes.
    pub fn check_group(&self, round: &Round<'_>, candidate: &Candidate) -> Result<(), Kept> {
        if self.spare[candidate.supply] == 0 {
            Err(at_minimum(&round.supplies[candidate.supply]))
        } else {
            Ok(())
        }
    }

    /// Moves the pods one at a time, as a drain does. `spare` is a node for those that fit on no
    /// other. Changes nothing if it fails.
    pub fn evacuate(
        &mut self,
        round: &mut Round<'_>,
        candidate: &Candidate,
        spare: Option<usize>,
    ) -> Result<Vec<Move>, Kept> {
        let pods = candidate.pods.iter().copied();
        let pods: Vec<usize> =
            pods.filter(|it| round.pod(*it).priority >= LOWEST_PRIORITY).collect();
        for number in &pods {
            self.skip_full(round, round.classes[*number]);
        }
        let mark = round.snapshot.mark();
        let mut moves = Vec::new();
        let mut headroom =
            (self.headroom.saturating_sub(round.headroom_on(self.owner, candidate.at)))
                .saturating_add(spare.map_or(0, |at| round.headroom_on(self.owner, at)));
        round.snapshot.set_cordoned(candidate.at, true);
        for pod in pods {
            let class = round.classes[pod];
            let to = self.unbind(round, candidate, pod, spare);
            let to = to.inspect_err(|_| round.snapshot.revert(mark))?;
            let before = round.headroom_on(self.owner, to);
            round.snapshot.bind(to, class, 1);
            headroom = headroom.saturating_sub(before - round.headroom_on(self.owner, to));
            moves.push(Move { pod, to });
        }
        // The scheduler may choose worse nodes, where each pod costs one more place.
        let needed = round.autoscalers[self.owner].spec.headroom.0;
        if needed > 0 && headroom < needed + moves.len() {
            round.snapshot.revert(mark);
            return Err(("Headroom", "it is a part of the fleetHeadroom".to_owned()));
        }
        self.headroom = headroom;
        for it in moves.iter().filter(|it| Some(it.to) != spare) {
            self.has_received[it.to] = true;
        }
        self.is_removed[candidate.at] = true;
        self.spare[candidate.supply] -= 1;
        Ok(moves)
    }

    /// Takes a pod from its node in the snapshot, and returns the node for its replacement.
    fn unbind(
        &self,
        round: &mut Round<'_>,
        candidate: &Candidate,
        number: usize,
        spare: Option<usize>,
    ) -> Result<usize, Kept> {
        let class = round.classes[number];
        let find = |snapshot: &Snapshot| {
            let requests = &snapshot.pod(class).spec.requests;
            let present = self.destinations[self.skipped[&class]..].iter().copied();
            let present = present.filter(|at| *at != candidate.at && !self.is_removed[*at]);
            present.chain(spare).find(|at| {
                snapshot.node(*at).free().covers(requests) && snapshot.fits(class, *at).is_ok()
            })
        };
        let first = candidate.starting_first.iter().find(|(pod, _)| *pod == number);
        let beside = first.and_then(|_| find(&round.snapshot));
        round.snapshot.bind(candidate.at, class, -1);
        let pod = round.pod(number);
        match (beside.or_else(|| find(&round.snapshot)), first) {
            (Some(_), Some((_, false))) if beside.is_none() => {
                Err(lone::kept(pod, lone::REPELS_SUCCESSOR))
            }
            (Some(to), _) => Ok(to),
            (None, _) => {
                let cause = format!("pod {}/{} fits on no other node", pod.namespace, pod.name);
                Err(("NoPlaceToMovePods", cause))
            }
        }
    }

    fn skip_full(&mut self, round: &Round<'_>, class: ClassId) {
        let skipped = self.skipped.entry(class).or_default();
        let is_full = |at: &&usize| {
            self.is_removed[**at] || !round.snapshot.may_take(class, round.snapshot.node(**at))
        };
        *skipped += self.destinations[*skipped..].iter().take_while(is_full).count();
    }
}
