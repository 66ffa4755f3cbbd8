//! The state of one round, which all steps read and change.

use std::{collections::BTreeSet, sync::Arc};

use jiff::Timestamp;
use kogge_api::{nodes::Amounts, reason};
use kogge_model::{Node, Pod};
use kogge_scheduling::{ClassId, Prepared, Snapshot, VolumeLimits};

use crate::{
    input::{Group, Observed, Spec, Workloads},
    memory::{AutoscalerMemory, GroupMemory, NodeMemory, Pause},
    plan::{Effect, Move, Outcome, Verdict, takes_any_pod},
};

/// Pods below this priority get no nodes, and keep none. The default of cluster-autoscaler.
pub(crate) const LOWEST_PRIORITY: i64 = -10;

/// The first nodes of the snapshot are those of `Observed`, with the same numbers.
pub(crate) struct Round<'a> {
    pub observed: &'a Observed,
    pub now: Timestamp,
    pub autoscalers: Vec<Autoscaler<'a>>,
    pub machines: Vec<Machine<'a>>,
    pub supplies: Vec<Supply<'a>>,
    pub snapshot: Snapshot,
    pub workloads: Workloads<'a>,
    /// The labels by which volumes name a zone.
    pub zone_labels: BTreeSet<&'a str>,
    /// The class of each pod.
    pub classes: Vec<ClassId>,
    /// The nodes of the snapshot that do not exist yet, each with its supply.
    pub future: Vec<(usize, usize)>,
    pub effects: Vec<Effect>,
    pub verdicts: Vec<Verdict>,
    /// The number of verdicts that are in the decisions of an autoscaler.
    pub listed_verdicts: usize,
    pub moves: Vec<Move>,
}

pub(crate) struct Autoscaler<'a> {
    pub name: &'a str,
    pub spec: &'a Spec,
    pub memory: AutoscalerMemory,
    pub outcome: Outcome,
    /// The cause while too many nodes are unready.
    pub halt: Option<String>,
    /// The waiting pods that it has found a node for.
    pub served: Vec<usize>,
    /// The number and the price of the nodes that have been unneeded for long enough.
    pub due_nodes: u64,
    pub due_price: u64,
    /// The price of the nodes that this round requests.
    pub spending: u64,
    /// The nodes that its grant has prevented in this round.
    pub lacking: Amounts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// The node is young, and is not ready, has a startup taint or lacks a part of its template.
    Starting,
    Ready,
    Unready,
    /// The provider removes it.
    Leaving,
}

/// A registered node.
pub(crate) struct Machine<'a> {
    pub node: &'a Arc<Node>,
    pub stage: Stage,
    pub supply: Option<usize>,
    /// The autoscaler that manages it.
    pub owner: Option<usize>,
    /// The pods that are bound to it or nominated for it.
    pub pods: Vec<usize>,
    pub is_draining: bool,
    /// Pods without a node are planned on it.
    pub is_awaited: bool,
    pub memory: NodeMemory,
    /// The reason and the message of the decision on it.
    pub decision: (&'static str, String),
}

/// A node group in this round.
pub(crate) struct Supply<'a> {
    pub group: &'a Group,
    pub owner: Option<usize>,
    /// The declared template, corrected by the group's nodes.
    pub template: Arc<Node>,
    pub limits: Option<Arc<VolumeLimits>>,
    /// The template with the pods that each node has. `None` for a group without an owner.
    pub pattern: Option<Prepared>,
    /// The node that has corrected the template.
    pub sample: Option<usize>,
    /// The size and the instances to remove, after the effects so far.
    pub target: usize,
    pub removing: Vec<String>,
    /// Requested instances without a node that are expected.
    pub coming: usize,
    /// Such instances that are overdue, and cannot be cancelled.
    pub stalled: usize,
    /// Instances without a node that are being deleted.
    pub deleting: usize,
    /// The provider lists no instances, and removes a marked node only while the group is too large.
    pub must_stay_small: bool,
    /// The fault of the group. An autoscaler that only reports plans as if it had none.
    pub fault: Option<&'a str>,
    /// The fleet's budget limits the price, and the group has none.
    pub lacks_price: bool,
    pub memory: GroupMemory,
}

impl<'a> Round<'a> {
    pub fn pod(&self, number: usize) -> &'a Arc<Pod> {
        &self.observed.pods[number]
    }

    pub fn machines_of(&self, owner: usize) -> impl Iterator<Item = (usize, &Machine<'a>)> {
        self.machines.iter().enumerate().filter(move |(_, machine)| machine.owner == Some(owner))
    }

    pub fn supplies_of(&self, owner: usize) -> impl Iterator<Item = (usize, &Supply<'a>)> {
        self.supplies.iter().enumerate().filter(move |(_, supply)| supply.owner == Some(owner))
    }

    /// Returns the number of an autoscaler's nodes in one stage.
    pub fn count(&self, owner: usize, stage: Stage) -> usize {
        self.machines_of(owner).filter(|(_, machine)| machine.stage == stage).count()
    }

    /// Returns the number of nodes that `maxAvailable` still allows. Each machine counts that costs
    /// money, or soon will.
    pub fn allowance(&self, owner: usize) -> usize {
        let without_node =
            self.supplies_of(owner).map(|(_, it)| it.coming + it.stalled + it.deleting);
        let machines = self.machines_of(owner).count() + without_node.sum::<usize>();
        self.autoscalers[owner].spec.max_available.unwrap_or(usize::MAX).saturating_sub(machines)
    }

    /// Returns the number of pods of the fleet's headroom that fit on a node of the snapshot. A
    /// node that this autoscaler drains counts, since its drain ends if the headroom needs it.
    pub fn headroom_on(&self, owner: usize, at: usize) -> usize {
        let (pods, one) = &self.autoscalers[owner].spec.headroom;
        if *pods == 0 {
            return 0;
        }
        let machine = self.machines.get(at);
        let node = self.snapshot.node(at);
        let is_open = || takes_any_pod(node.node()) || machine.is_some_and(|it| it.is_draining);
        let goes = |it: &Machine<'_>| it.is_draining || it.memory.unneeded_since.is_some();
        let is_lost = machine.is_some_and(|it| it.owner != Some(owner) && goes(it));
        if is_lost || !is_open() {
            return 0;
        }
        usize::try_from(node.free().capacity_for(one)).unwrap_or(0)
    }

    pub fn report(&mut self, owner: usize, reason: &'static str, message: String) {
        self.autoscalers[owner].outcome.reasons.push((reason, message));
    }

    /// Adds a future node of a group to the snapshot, and returns its number.
    pub fn add_future(&mut self, supply: usize) -> Option<usize> {
        let at = self.snapshot.add_copy(self.supplies[supply].pattern.as_ref()?);
        self.future.push((at, supply));
        Some(at)
    }

    /// Requests nodes. `purpose` completes the sentence "the node was added".
    pub fn grow(&mut self, at: usize, by: usize, purpose: &str) {
        let supply = &mut self.supplies[at];
        let Some(owner) = supply.owner.filter(|_| by > 0) else { return };
        let group = supply.group.name.clone();
        let from = supply.target;
        supply.target += by;
        supply.coming += by;
        supply.memory.purpose = Some((self.now, purpose.to_owned()));
        self.autoscalers[owner].outcome.status.up += by;
        self.autoscalers[owner].spending += supply.group.price.unwrap_or(0) * by as u64;
        let verb = if self.autoscalers[owner].spec.only_reports { "would grow" } else { "grows" };
        let message = format!("node group {group} {verb} by {by} {purpose}");
        self.report(owner, reason::TRIGGERED_SCALE_UP, message);
        self.effects.push(Effect::Grow { group, from, to: from + by });
    }
}

impl Supply<'_> {
    /// Returns why the group takes no request now. The text follows the name of the group.
    pub fn obstacle(&self, now: Timestamp) -> Option<String> {
        if let Some(fault) = self.fault {
            return Some(format!("is not used: {fault}"));
        }
        if self.lacks_price {
            return Some("has no price, which fleetBudget.hourlyPrice needs".to_owned());
        }
        if let Some(cause) = Pause::cause(self.memory.pause.as_ref(), now) {
            return Some(format!("cannot add nodes at the moment, because it {cause}"));
        }
        if self.must_stay_small {
            return Some("cannot add nodes until its provider has removed one".to_owned());
        }
        (self.target >= self.group.max).then(|| format!("is limited to {} nodes", self.group.max))
    }

    /// Returns the number of nodes that the group can add now.
    pub fn available(&self, now: Timestamp) -> usize {
        let is_paused = Pause::cause(self.memory.pause.as_ref(), now).is_some();
        if is_paused || self.must_stay_small || self.fault.is_some() || self.lacks_price {
            0
        } else {
            self.group.max.saturating_sub(self.target)
        }
    }

    /// Lowers the size by `by`, and names the instances that go.
    pub fn shrink(&mut self, by: usize, ids: Vec<String>, node: Option<String>) -> Effect {
        let from = self.target;
        self.target -= by;
        self.removing.extend(ids);
        let group = self.group.name.clone();
        let instances = self.removing.clone();
        Effect::Shrink { group, from, to: self.target, instances, node }
    }
}
