//! Divides the fleet's budget into grants, so that each cluster can buy nodes without the hub.
//!
//! Invariant: a cluster *holds* the highest limit that it may still follow, and no grant raises the
//! sum of the held amounts past the budget. So a lower limit frees nothing until it is confirmed.

use jiff::Timestamp;
use kogge_api::nodes::{Amounts, Grant, Share, Usage};

/// A cluster that the budget covers.
#[derive(Clone, Debug, Default)]
pub struct Holder {
    /// The stored share.
    pub share: Share,
    /// The last report. `None` if this process of the hub has received none.
    pub usage: Option<Usage>,
    pub is_ready: bool,
    /// The cluster has been reachable at some time, so it has begun to count.
    pub has_connected: bool,
}

impl Holder {
    /// Whether the cluster has nodes that it has never reported. No grant rises then.
    pub fn is_unknown(&self) -> bool {
        self.has_connected && self.held().is_none()
    }

    fn grant(&self) -> Grant {
        self.share.budget.unwrap_or_default()
    }

    /// The report of a cluster that can confirm a new grant.
    fn live_usage(&self) -> Option<Usage> {
        self.usage.filter(|_| self.is_ready)
    }

    fn held(&self) -> Option<Amounts> {
        let Some(usage) = self.usage else { return self.share.held };
        let earlier = match usage.serial.cmp(&self.grant().serial) {
            std::cmp::Ordering::Equal => Amounts::ZERO,
            std::cmp::Ordering::Less => self.share.held.unwrap_or_default(),
            // The hub was restored from a backup, and lacks the grant that the cluster follows.
            std::cmp::Ordering::Greater => raised(self.share.held.unwrap_or_default(), usage.limit),
        };
        Some(raised(raised(earlier, usage.used), self.grant().limit))
    }
}

/// Returns the larger of each pair of amounts. An unlimited amount of `limit` does not count.
fn raised(amounts: Amounts, limit: Amounts) -> Amounts {
    amounts.combine(limit, |a, b| if b == u64::MAX { a } else { a.max(b) })
}

/// Returns the next share of each holder.
pub fn divide_budget(budget: Amounts, holders: &[Holder], now: Timestamp) -> Vec<Share> {
    let held: Vec<Option<Amounts>> = holders.iter().map(Holder::held).collect();
    let mut unheld = if holders.iter().any(Holder::is_unknown) {
        budget.map(|_| 0)
    } else {
        budget.minus(held.iter().flatten().copied().sum())
    };
    let used = |at: usize| holders[at].live_usage().map(|it| it.used).or(held[at]);
    let unused = budget.minus((0..holders.len()).filter_map(used).sum());
    let share = |(it, held): (&Holder, Option<Amounts>)| Share { held, ..it.share.clone() };
    let mut shares: Vec<Share> = holders.iter().zip(held.iter().copied()).map(share).collect();
    for (at, usage, target) in targets(holders, unused) {
        let held = held[at].unwrap_or_default();
        let last = holders[at].grant();
        let limit = target.combine(held.plus(unheld), u64::min);
        unheld = unheld.minus(limit.minus(held));
        let mut grant = Grant { serial: last.serial, limit, unused: unused.map(rounded) };
        if grant != last || last.serial < usage.serial {
            grant.serial =
                now.as_millisecond().max(last.serial.max(usage.serial).saturating_add(1));
        }
        shares[at].budget = Some(grant);
        shares[at].held = Some(raised(held, limit));
    }
    shares
}

/// Returns the limit that each live holder should have, in the order in which they are served: its
/// use, the nodes that it lacks, and an equal part of the rest. Small needs come first, since a
/// part of a large one may not buy a node. A need without a node is one that the budget cannot pay.
fn targets(holders: &[Holder], unused: Amounts) -> Vec<(usize, Usage, Amounts)> {
    let live = holders.iter().enumerate().filter_map(|(at, it)| Some((at, it.live_usage()?)));
    let mut targets: Vec<_> = live.map(|(at, usage)| (at, usage, usage.used)).collect();
    targets.sort_by_key(|(_, Usage { lacking, .. }, _)| {
        let order = (*lacking == Amounts::ZERO, lacking.nodes == 0, !unused.covers(*lacking));
        (order, lacking.gpus, lacking.price, lacking.nodes)
    });
    let mut rest = unused;
    for (_, usage, target) in &mut targets {
        let given = usage.lacking.combine(rest, u64::min);
        *target = target.plus(given);
        rest = rest.minus(given);
    }
    rest = rest.map(rounded);
    for (count, (_, usage, target)) in (1..=targets.len() as u64).rev().zip(&mut targets) {
        // A part of less than one node would buy nothing, so it is rounded up to average nodes.
        let node = usage.used.map(|it| it.div_ceil(usage.used.nodes.max(1)));
        let whole = |part: u64, node: u64| part.checked_next_multiple_of(node).unwrap_or(part);
        let part = rest.map(|it| it.div_ceil(count)).combine(node, whole).combine(rest, u64::min);
        *target = target.plus(part);
        rest = rest.minus(part);
    }
    targets
}

/// Keeps the two highest digits, so that one new node seldom changes the grants of other clusters.
fn rounded(amount: u64) -> u64 {
    amount - amount % 10_u64.pow(amount.checked_ilog10().unwrap_or(0).saturating_sub(1))
}
