//! Divides the spare capacity for the loss of any one cluster. All numbers count equal pods.
//!
//! A cluster's own part is lost with it. So the sum of the parts must exceed each load by the part
//! of that cluster, and the largest cluster usually keeps none.

/// A cluster of the fleet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// The pods that would move if the cluster were lost.
    pub load: u64,
    /// The further pods that fit on its present and coming nodes.
    pub paid: u64,
    /// The same with the nodes that it may buy.
    pub most: u64,
}

/// Returns the smallest parts that cover each loss, on paid capacity as far as possible. If no such
/// parts exist, they cover as much as the clusters can take.
pub fn divide_headroom(hosts: &[Host]) -> Vec<u64> {
    let mut total = hosts.iter().map(|it| it.load).max().unwrap_or(0);
    loop {
        let bounds: Vec<u64> = hosts.iter().map(|it| it.most.min(total - it.load)).collect();
        let lacking = total.saturating_sub(bounds.iter().sum());
        if lacking == 0 {
            let paid = bounds.iter().zip(hosts).map(|(bound, host)| host.paid.min(*bound));
            let on_paid = spread(total, &paid.collect::<Vec<_>>());
            let rest: Vec<u64> = bounds.iter().zip(&on_paid).map(|(a, b)| a - b).collect();
            let bought = spread(total - on_paid.iter().sum::<u64>(), &rest);
            return on_paid.iter().zip(bought).map(|(a, b)| a + b).collect();
        }
        // One more pod in the total raises the bound of each cluster that is not full.
        let open = hosts.iter().zip(&bounds).filter(|(host, bound)| **bound < host.most).count();
        if open < 2 {
            return as_much_as_helps(hosts);
        }
        total += lacking.div_ceil(open as u64 - 1);
    }
}

/// Divides up to `total` in proportion to `bounds`, and passes none of them.
fn spread(mut total: u64, bounds: &[u64]) -> Vec<u64> {
    let mut rest: u64 = bounds.iter().sum();
    let part = |bound: &u64| {
        let part = (u128::from(total) * u128::from(*bound)).div_ceil(u128::from(rest.max(1)));
        let part = u64::try_from(part).unwrap_or(u64::MAX).min(*bound);
        total -= part;
        rest -= bound;
        part
    };
    bounds.iter().map(part).collect()
}

/// Gives each cluster all that it can take, except the pods that no loss of another would need.
fn as_much_as_helps(hosts: &[Host]) -> Vec<u64> {
    let all: u64 = hosts.iter().map(|it| it.most).sum();
    let part = |(at, host): (usize, &Host)| {
        let others = hosts.iter().enumerate().filter(|(index, _)| *index != at);
        let needs = others.map(|(_, lost)| lost.load.saturating_sub(all - host.most - lost.most));
        needs.max().unwrap_or(0).min(host.most)
    };
    hosts.iter().enumerate().map(part).collect()
}
