//! Adds nodes for `minAvailable`, for the capacity of `minPods` average pods, and for the fleet's
//! headroom.

use kogge_api::reason;
use kogge_model::{Node, ResourceName, Resources, text};

use super::{offers::offers, queue::signed};
use crate::{
    pack::Offer,
    plan::{has_to_move, takes_any_pod},
    round::{Round, Stage, Supply},
};

/// The smallest requests that an average pod is assumed to have.
const MIN_MILLI_CPU: i64 = 100;
const MIN_MEMORY: i64 = 128 << 20;

/// Returns the average requests of the pods that run on the autoscaler's nodes, or soon will.
pub(crate) fn average_pod(round: &Round<'_>, owner: usize) -> Resources {
    let mut pods = 0;
    let mut sum = Resources::default();
    if round.autoscalers[owner].spec.min_pods > 0 {
        let all = round
            .machines_of(owner)
            .flat_map(|(_, machine)| &machine.pods)
            .chain(&round.autoscalers[owner].served);
        for pod in all.map(|it| round.pod(*it)).filter(|it| has_to_move(it) && !it.deleting()) {
            pods += 1;
            sum.add(&pod.spec.requests);
        }
    }
    let share = |all: i64, least: i64| (all / signed(pods).max(1)).max(least);
    let mut average =
        Resources::new(share(sum.milli_cpu(), MIN_MILLI_CPU), share(sum.memory(), MIN_MEMORY));
    average.set(&ResourceName::Pods, 1);
    average
}

/// Returns how many pods with the requests `average` fit on the node if it is empty.
pub(crate) fn pod_capacity(node: &Node, average: &Resources) -> usize {
    usize::try_from(node.allocatable.capacity_for(average)).unwrap_or(0)
}

pub(super) fn reach(round: &mut Round<'_>, owner: usize) {
    let spec = round.autoscalers[owner].spec;
    let average = average_pod(round, owner);
    let (nodes, capacity) = usable(round, owner, &average);
    let nodes_lacking = spec.min_available.saturating_sub(nodes);
    let pods_lacking = spec.min_pods.saturating_sub(capacity);
    if nodes_lacking == 0 && pods_lacking == 0 {
        return;
    }
    let purpose = if nodes_lacking > 0 {
        format!("for minAvailable {}", spec.min_available)
    } else {
        format!("for the capacity of minPods {}", spec.min_pods)
    };
    let (supplies, offers) = offers(round, owner, &average);
    let each: Vec<usize> =
        offers.iter().map(|it| pod_capacity(it.pattern.node(), &average)).collect();
    let added = choose(&offers, &each, nodes_lacking, pods_lacking, round.allowance(owner));
    if grow(round, owner, supplies.into_iter().zip(added), &purpose) < nodes_lacking {
        let message =
            format!("minAvailable {} is not reached: {}", spec.min_available, limit(round, owner));
        round.report(owner, reason::MIN_AVAILABLE_NOT_REACHED, message);
    }
}

pub(super) fn keep_headroom(round: &mut Round<'_>, owner: usize) {
    let (pods, one) = &round.autoscalers[owner].spec.headroom;
    if *pods == 0 {
        return;
    }
    let is_up = |at: &usize| matches!(round.machines[*at].stage, Stage::Ready | Stage::Starting);
    let nodes =
        (0..round.machines.len()).filter(is_up).chain(round.future.iter().map(|(node, _)| *node));
    let lacking = nodes.fold(*pods, |rest, at| rest.saturating_sub(round.headroom_on(owner, at)));
    let (supplies, offers) = offers(round, owner, one);
    let holds = |offer: &Offer| {
        let pods = usize::try_from(offer.pattern.free().capacity_for(one)).unwrap_or(0);
        if takes_any_pod(offer.pattern.node()) { pods } else { 0 }
    };
    let each: Vec<usize> = offers.iter().map(holds).collect();
    let added = choose(&offers, &each, 0, lacking, round.allowance(owner));
    grow(round, owner, supplies.into_iter().zip(added), "for the fleetHeadroom");
}

/// Requests the numbers of nodes by supply, as far as the budget allows. Returns their sum.
fn grow(
    round: &mut Round<'_>,
    owner: usize,
    wanted: impl Iterator<Item = (usize, usize)>,
    purpose: &str,
) -> usize {
    let mut sum = 0;
    for (supply, count) in wanted {
        let allowed = round.afford(owner, std::iter::repeat_n(supply, count));
        let by = allowed.into_iter().filter(|it| *it).count();
        round.grow(supply, by, purpose);
        for _ in 0..by {
            round.add_future(supply);
        }
        sum += by;
    }
    sum
}

/// Returns the number of nodes of each offer that give the lacking nodes and pods. `each` has the
/// pods that one node of an offer holds.
fn choose(
    offers: &[Offer],
    each: &[usize],
    needed_nodes: usize,
    needed_pods: usize,
    limit: usize,
) -> Vec<usize> {
    let mut added = vec![0; offers.len()];
    let mut nodes = 0;
    let mut pods = 0_usize;
    while nodes < limit {
        let nodes_lacking = needed_nodes.saturating_sub(nodes);
        let pods_lacking = needed_pods.saturating_sub(pods);
        let helps = |at: &usize| nodes_lacking > 0 || (pods_lacking > 0 && each[*at] > 0);
        let able = (0..offers.len()).filter(|at| added[*at] < offers[*at].limit).filter(helps);
        // Each offer is measured as if it had to supply all that is lacking.
        let cheapest = able.min_by_key(|at| {
            let offer = &offers[*at];
            let count = nodes_lacking.max(pods_lacking.div_ceil(each[*at].max(1)));
            (offer.tier, offer.cost.saturating_mul(count as u64), offer.size + added[*at])
        });
        let Some(at) = cheapest else { break };
        added[at] += 1;
        nodes += 1;
        pods = pods.saturating_add(each[at]);
    }
    // A large node at the end can make smaller ones needless.
    for (count, each) in added.iter_mut().zip(each) {
        while *count > 0 && needed_nodes < nodes && needed_pods <= pods.saturating_sub(*each) {
            *count -= 1;
            nodes -= 1;
            pods = pods.saturating_sub(*each);
        }
    }
    added
}

/// Returns the number of nodes that are ready or coming, and their capacity for average pods.
fn usable(round: &Round<'_>, owner: usize, average: &Resources) -> (usize, usize) {
    let present = round
        .machines_of(owner)
        .filter(|(_, machine)| matches!(machine.stage, Stage::Ready | Stage::Starting));
    let present = present.map(|(at, _)| (1, round.snapshot.node(at).node()));
    let coming = round.supplies_of(owner).map(|(_, it)| (it.coming, &it.template));
    present.chain(coming).fold((0, 0), |(nodes, pods), (count, node)| {
        (nodes + count, pod_capacity(node, average).saturating_mul(count).saturating_add(pods))
    })
}

/// Returns why no more nodes are added.
fn limit(round: &Round<'_>, owner: usize) -> String {
    if let (0, Some(most)) = (round.allowance(owner), round.autoscalers[owner].spec.max_available) {
        let is_unready = round.count(owner, Stage::Unready) > 0;
        let unready = if is_unready { ", and nodes that are not ready count" } else { "" };
        return format!("maxAvailable is {most}{unready}");
    }
    if let Some(cause) = round.budget_obstacle(owner) {
        return cause.to_owned();
    }
    let obstacle =
        |it: &Supply<'_>| Some(format!("node group {} {}", it.group.name, it.obstacle(round.now)?));
    let groups: Vec<String> =
        round.supplies_of(owner).filter_map(|(_, supply)| obstacle(supply)).collect();
    if groups.is_empty() { without_groups(round).to_owned() } else { text::list(groups, 5) }
}

/// Returns why an autoscaler has no group.
pub(super) fn without_groups(round: &Round<'_>) -> &'static str {
    if round.supplies.is_empty() {
        "the cluster has no node group"
    } else {
        "nodeSelector matches no node group"
    }
}
