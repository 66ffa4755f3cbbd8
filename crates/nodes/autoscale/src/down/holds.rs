//! Finds the reasons for which a node stays, whatever space the other nodes have.

use std::cmp::Reverse;

use jiff::SignedDuration;
use kogge_api::{nodes::InstanceState, reason};
use kogge_model::{Eviction, Pod, ResourceName, Resources, well_known::KUBE_SYSTEM};
use kogge_scheduling::Prepared;

use super::lone::{self, Departure, Kept};
use crate::{
    input::{Budgets, Spec},
    memory::Pause,
    plan::has_to_move,
    round::{LOWEST_PRIORITY, Round, Stage, Supply},
};

/// A node with a higher utilization, in percent, is needed. The default of cluster-autoscaler.
const MAX_UTILIZATION: i128 = 50;

/// Time after its grace period from which a pod counts as gone. Only a finalizer keeps it then.
const OVERDUE_TIME: SignedDuration = SignedDuration::from_secs(30);

/// Age from which a system pod without a budget may be evicted. The value of cluster-autoscaler.
const SYSTEM_POD_TIME: SignedDuration = SignedDuration::from_hours(1);

/// A node with one of these annotations set to `true` stays.
const NODE_ANNOTATIONS: [&str; 3] = [
    "cluster-autoscaler.kubernetes.io/scale-down-disabled",
    "karpenter.sh/do-not-disrupt",
    "karpenter.sh/do-not-consolidate",
];

/// A node that may go if its pods fit elsewhere.
#[derive(Default)]
pub(super) struct Candidate {
    pub at: usize,
    pub supply: usize,
    /// The pods to evict, the hardest to place first.
    pub pods: Vec<usize>,
    /// The lone pods among them whose successors start first, each with its consent to an eviction.
    pub starting_first: Vec<(usize, bool)>,
    /// The pods that serve until their successors are ready. They need no other place.
    pub released: Vec<usize>,
    /// A lone pod keeps the node. The simulation then only shows whether that has a cost.
    pub lone_pod: Option<Kept>,
    /// The number of pods within their grace period.
    pub terminating: usize,
    /// In percent.
    pub utilization: i128,
}

fn require(holds: bool, reason: &'static str, cause: impl FnOnce() -> String) -> Result<(), Kept> {
    if holds { Ok(()) } else { Err((reason, cause())) }
}

/// Checks a node that is not leaving. While a drain `is_rolling`, it uses up budgets for a while.
pub(super) fn examine<'a>(
    round: &Round<'a>,
    at: usize,
    budgets: &Budgets<'a>,
    is_rolling: bool,
) -> Result<Candidate, Kept> {
    let machine = &round.machines[at];
    require(machine.stage != Stage::Starting, "Starting", || "it is starting".to_owned())?;
    let (spec, supply) = examine_node(round, at)?;
    require(machine.stage == Stage::Ready, "Unready", || {
        "it is not ready, and is removed if it stays so for 20 minutes".to_owned()
    })?;
    let candidate = Candidate { at, supply, ..Candidate::default() };
    let found = examine_pods(round, candidate, spec, budgets, is_rolling);
    match Pause::cause(machine.memory.pause.as_ref(), round.now) {
        // A lone pod keeps its node beyond the pause, and the status has its cost.
        Some(cause) if !found.as_ref().is_ok_and(|it| it.lone_pod.is_some()) => {
            Err(("RecentlyFailed", cause.to_owned()))
        }
        _ => found,
    }
}

/// Checks the pods of the candidate's node, and adds them to the candidate.
fn examine_pods<'a>(
    round: &Round<'a>,
    mut candidate: Candidate,
    spec: &Spec,
    budgets: &Budgets<'a>,
    is_rolling: bool,
) -> Result<Candidate, Kept> {
    let at = candidate.at;
    let machine = &round.machines[at];
    let has_nominee = machine.pods.iter().any(|it| round.pod(*it).node.is_none());
    require(!machine.is_awaited && !has_nominee, "Needed", || "waiting pods fit on it".to_owned())?;
    let pods = || machine.pods.iter().map(|number| (*number, round.pod(*number)));
    let utilization = utilization(&machine.node.allocatable, pods().map(|(_, pod)| &**pod));
    require(machine.is_draining || utilization <= MAX_UTILIZATION, "Needed", || {
        format!("pods request more than {MAX_UTILIZATION} % of it")
    })?;
    let reads_budgets =
        !is_rolling || !(machine.is_draining || machine.memory.unneeded_since.is_some());
    candidate.utilization = utilization;
    for (number, pod) in pods() {
        if let Some(end) = pod.deleted_at {
            candidate.terminating +=
                usize::from(has_to_move(pod) && round.now.duration_since(end) < OVERDUE_TIME);
            continue;
        }
        let is_satisfied_later = || {
            spec.satisfies_budgets
                && matches!(budgets.of(pod)[..], [one] if one.allows_after_successor)
                && lone::needs_successor(round, at, pod, budgets)
        };
        let obeys_budget = reads_budgets && !is_satisfied_later();
        if let Some((reason, cause)) = hold(round, spec, pod, budgets, obeys_budget) {
            return Err((reason, format!("pod {}/{} {cause}", pod.namespace, pod.name)));
        }
        if pod.released_at.is_some() {
            require(machine.is_draining, "Needed", || {
                format!("pod {}/{} returns to its ReplicaSet", pod.namespace, pod.name)
            })?;
            candidate.released.push(number);
        } else if has_to_move(pod) {
            candidate.pods.push(number);
        }
    }
    find_lone_pods(round, &mut candidate, budgets, reads_budgets);
    candidate.pods.sort_by_cached_key(|number| {
        let pod = round.pod(*number);
        let class = round.classes[*number];
        let is_picky = !round.snapshot.is_plain(class) || !pod.claims.is_empty();
        let size = utilization_of(&machine.node.allocatable, &pod.spec.requests.times(100));
        (Reverse((pod.priority >= LOWEST_PRIORITY, is_picky, size)), class)
    });
    Ok(candidate)
}

/// Unless the cluster `is_settled`, a running drain may have left a pod alone or have filled a quota
/// for a while. Each batch checks its pods again.
fn find_lone_pods<'a>(
    round: &Round<'a>,
    candidate: &mut Candidate,
    budgets: &Budgets<'a>,
    is_settled: bool,
) {
    let at = candidate.at;
    for &number in &candidate.pods {
        let pod = round.pod(number);
        let counts = is_settled || round.machines[at].memory.failed_starts.contains_key(&pod.uid);
        if !counts || !lone::is_lone(round, at, pod) {
            continue;
        }
        match lone::departure(round, at, pod, budgets) {
            Departure::StartFirst(_) => {
                candidate.starting_first.push((number, lone::has_consent(round, pod, budgets)));
            }
            Departure::Evict => {}
            Departure::Stay(kept) => {
                candidate.lone_pod = Some(kept);
                return;
            }
        }
    }
}

/// Checks a node that has been unready for too long. Returns its supply.
pub(super) fn examine_lost(round: &Round<'_>, at: usize) -> Result<usize, Kept> {
    let (_, supply) = examine_node(round, at)?;
    let mut pods = round.machines[at].pods.iter().map(|number| round.pod(*number));
    if let Some(pod) = pods.find(|it| has_to_move(it) && !it.deleting()) {
        let cause =
            format!("it is not ready, but pod {}/{} may still run on it", pod.namespace, pod.name);
        return Err(("Unready", cause));
    }
    let of_node = &round.supplies[supply];
    if of_node.group.min < of_node.target { Ok(supply) } else { Err(at_minimum(of_node)) }
}

pub(super) fn at_minimum(supply: &Supply<'_>) -> Kept {
    ("MinSizeReached", format!("node group {} is at its minimum size", supply.group.name))
}

fn examine_node<'a>(round: &Round<'a>, at: usize) -> Result<(&'a Spec, usize), Kept> {
    let machine = &round.machines[at];
    let (Some(owner), Some(supply)) = (machine.owner, machine.supply) else {
        return Err(("NoNodeGroup", "it belongs to no node group".to_owned()));
    };
    let autoscaler = &round.autoscalers[owner];
    let group = round.supplies[supply].group;
    require(autoscaler.spec.scale_down, "ScaleDownDisabled", || {
        "scaleDownUnneededWorkloads is false".to_owned()
    })?;
    if let Some(halt) = &autoscaler.halt {
        return Err(("Halted", halt.clone()));
    }
    let is_set = |key: &&str| machine.node.annotations.get(*key).is_some_and(|it| it == "true");
    if let Some(key) = NODE_ANNOTATIONS.into_iter().find(is_set) {
        return Err(("ScaleDownDisabled", format!("it has the annotation {key}")));
    }
    if let Some(fault) = round.supplies[supply].fault {
        return Err((
            "NodeGroupNotReady",
            format!("node group {} is not used: {fault}", group.name),
        ));
    }
    require(!group.is_updating, "NodeGroupUpdating", || {
        format!("node group {} is replacing its nodes", group.name)
    })?;
    let is_listed = group.state_of(&machine.node.provider_id) == Some(InstanceState::Running);
    require(is_listed || group.instances.is_none(), "NotListed", || {
        format!("node group {} does not list its instance", group.name)
    })?;
    // Such a provider would take the lower size from its requests, and leave the node.
    let requests = round.supplies[supply].coming + round.supplies[supply].stalled;
    require(group.instances.is_some() || requests == 0, "NotListed", || {
        format!("node group {} does not list its instances, and is growing", group.name)
    })?;
    Ok((autoscaler.spec, supply))
}

/// Returns why a running pod keeps its node. The cause follows the name of the pod.
fn hold<'a>(
    round: &Round<'_>,
    spec: &Spec,
    pod: &'a Pod,
    budgets: &Budgets<'a>,
    reads_budgets: bool,
) -> Option<Kept> {
    let unsafe_to_evict = |cause: &str| Some(("NotSafeToEvict", cause.to_owned()));
    if let Some(error) = &pod.unreadable {
        return Some(("UnreadablePod", format!("cannot be read: {error}")));
    }
    if let Eviction::Refused(key, until) = pod.eviction
        && until.is_none_or(|time| round.now < time)
        // Unlike Karpenter, cluster-autoscaler lets no DaemonSet keep a node.
        && (has_to_move(pod) || key.starts_with("karpenter"))
    {
        return unsafe_to_evict(&format!("has the annotation {key}"));
    }
    if !has_to_move(pod) {
        return None;
    }
    if let Some(why) = &spec.evictions_wait {
        return Some((reason::WAITING_FOR_WINDOW, format!("runs on it, and {why}")));
    }
    let budgets = budgets.of(pod);
    match budgets[..] {
        [one] if reads_budgets && one.counts(pod) && one.allowed <= 0 => {
            return Some((
                "DisruptionBudget",
                format!("has the disruption budget {}, which allows no eviction", one.name),
            ));
        }
        [one, other, ..] => {
            let cause = format!(
                "has the disruption budgets {} and {}, so Kubernetes refuses its eviction",
                one.name, other.name
            );
            return Some(("DisruptionBudget", cause));
        }
        _ => {}
    }
    let is_young = || round.now.duration_since(pod.created) < SYSTEM_POD_TIME;
    match pod {
        _ if pod.spec.claims_devices => {
            unsafe_to_evict("has resourceClaims, for which kogge cannot find another place")
        }
        _ if !Prepared::cordon_repels(&pod.spec) => {
            unsafe_to_evict("tolerates a cordon, so it could come back")
        }
        Pod { eviction: Eviction::Safe, .. } => None,
        Pod { owner: None, .. } => unsafe_to_evict("has no controller"),
        Pod { local_storage: true, .. } if spec.keeps_local_storage => {
            unsafe_to_evict("has local storage")
        }
        _ if spec.keeps_system_pods
            && pod.namespace == KUBE_SYSTEM
            && budgets.is_empty()
            && is_young() =>
        {
            unsafe_to_evict(
                "is a system pod without a disruption budget, and less than an hour old",
            )
        }
        _ => None,
    }
}

/// Returns the share of a node that its pods request, in percent. The pods that each node has are
/// taken from its size.
fn utilization<'a>(allocatable: &Resources, pods: impl Iterator<Item = &'a Pod>) -> i128 {
    let mut size = allocatable.clone();
    let mut used = Resources::default();
    for pod in pods.filter(|it| !it.deleting()) {
        if !has_to_move(pod) {
            size.subtract(&pod.spec.requests);
        } else if pod.priority >= LOWEST_PRIORITY {
            used.add(&pod.spec.requests);
        }
    }
    // The GPUs are most of the price of their node.
    let gpus = size.iter().find(|(name, _)| name.as_str().ends_with("gpu"));
    gpus.map_or_else(|| utilization_of(&size, &used), |(name, all)| percent(used.get(&name), all))
}

fn utilization_of(size: &Resources, used: &Resources) -> i128 {
    let of = |name: ResourceName| percent(used.get(&name), size.get(&name));
    of(ResourceName::Cpu).max(of(ResourceName::Memory))
}

fn percent(part: i64, whole: i64) -> i128 {
    i128::from(part) * 100 / i128::from(whole.max(1))
}
