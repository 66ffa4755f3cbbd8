//! Turns the groups of an autoscaler into offers, with the tiers and costs of its expander.

use std::{cmp::Reverse, collections::BTreeSet};

use kogge_api::nodes::Expander;
use kogge_model::{Node, ResourceName, Resources};

use crate::{
    pack::Offer,
    round::{Round, Supply},
};

/// The labels of spot nodes on the large clouds, compared without case.
const SPOT_LABELS: [(&str, &str); 7] = [
    ("karpenter.sh/capacity-type", "spot"),
    ("eks.amazonaws.com/capacityType", "spot"),
    ("cloud.google.com/gke-spot", "true"),
    ("cloud.google.com/gke-preemptible", "true"),
    ("kubernetes.azure.com/scalesetpriority", "spot"),
    ("node.kubernetes.io/lifecycle", "spot"),
    ("node-role.kubernetes.io/spot-worker", "true"),
];

/// The cost of as much of one resource as all pods request.
const UNIT: i128 = 1_000_000_000;

/// Returns the groups that can add nodes now, and their offers. `requests` is the sum of the pods.
pub(crate) fn offers(
    round: &Round<'_>,
    owner: usize,
    requests: &Resources,
) -> (Vec<usize>, Vec<Offer>) {
    let spec = round.autoscalers[owner].spec;
    let price = |it: &Supply<'_>| it.group.price.filter(|_| spec.expander != Expander::LeastWaste);
    let rank = |supply: &Supply<'_>| {
        let priority = if spec.expander == Expander::Priority { supply.group.priority } else { 0 };
        let is_on_demand = spec.prefers_spot && !is_spot(&supply.template);
        (Reverse(priority), is_on_demand, price(supply).is_none())
    };
    let able: Vec<_> =
        round.supplies_of(owner).filter(|(_, supply)| supply.available(round.now) > 0).collect();
    let ranks: BTreeSet<_> = able.iter().map(|(_, supply)| rank(supply)).collect();
    let offer = |(at, supply): (usize, &Supply<'_>)| {
        let offer = Offer {
            pattern: supply.pattern.clone()?,
            tier: ranks.range(..rank(supply)).count(),
            cost: price(supply).unwrap_or_else(|| size(&supply.template.allocatable, requests)),
            limit: supply.available(round.now),
            size: supply.target,
        };
        Some((at, offer))
    };
    able.into_iter().filter_map(offer).unzip()
}

fn is_spot(node: &Node) -> bool {
    let has = |(key, value): &(&str, &str)| {
        node.labels.get(*key).is_some_and(|it| it.eq_ignore_ascii_case(value))
    };
    SPOT_LABELS.iter().any(has)
}

/// Measures a node by the requests. The smallest sum for the same pods has the least waste. A GPU
/// that no pod requests wastes as much as all their CPU.
fn size(node: &Resources, requests: &Resources) -> u64 {
    let is_paid = |name: &ResourceName| {
        matches!(name, ResourceName::Cpu | ResourceName::Memory) || name.is_gpu()
    };
    let part = |(name, amount): (ResourceName, i64)| {
        let least = match name {
            ResourceName::Cpu => 100,
            ResourceName::Memory => 128 << 20,
            _ => 1,
        };
        i128::from(amount) * UNIT / i128::from(requests.get(&name).max(least))
    };
    u64::try_from(node.iter().filter(|(name, _)| is_paid(name)).map(part).sum::<i128>())
        .unwrap_or(u64::MAX)
}
