//! The free capacity that an agent reports, and the pods that affect it.

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, ResourceName, Resources};
use serde::{Deserialize, Serialize};

/// The most workloads whose pods an agent counts in one report.
pub const MAX_WORKLOADS: usize = 500;

/// A number of nodes that each have the same free resources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreeCapacity {
    #[serde(with = "amounts")]
    pub free: Resources,
    pub nodes: u32,
    /// An autoscaler would have to buy the nodes. Older agents mark none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unpaid: bool,
    /// The hourly price of such a node, in millionths. `None` if it is paid, or has no price.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub price: Option<u64>,
}

/// The pods of a workload on one cluster, at the moment of a report of its free capacity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkloadPods {
    pub key: ObjectKey,
    /// All pods that are not being deleted.
    pub pods: u32,
    /// The pods that have no node, and for which none is coming.
    pub waiting: u32,
    /// The pods are of several versions.
    pub rolling: bool,
    /// The reason why they get no node.
    pub cause: String,
}

impl FreeCapacity {
    /// Returns the number of pods with the requests `one` that fit on these nodes.
    pub fn count<'a>(all: impl IntoIterator<Item = &'a Self>, one: &Resources) -> u32 {
        let one = as_pod(one);
        let fitting = all.into_iter().map(|it| it.each(&one).saturating_mul(it.nodes));
        fitting.fold(0, u32::saturating_add)
    }

    /// Like [`Self::count`], without the nodes that would have to be bought.
    pub fn count_paid(all: &[Self], one: &Resources) -> u32 {
        Self::count(all.iter().filter(|it| !it.unpaid), one)
    }

    /// Puts pods on the fullest nodes that take them, the paid ones first. Pods that fit nowhere
    /// change nothing.
    pub fn occupy(all: &mut Vec<Self>, one: &Resources, mut pods: u32) {
        let one = as_pod(one);
        let mut changed = Vec::new();
        all.sort_by(|a, b| (a.unpaid, &a.free).cmp(&(b.unpaid, &b.free)));
        for entry in all.iter_mut() {
            let each = entry.each(&one);
            while each > 0 && pods > 0 && entry.nodes > 0 {
                let taken = each.min(pods);
                let mut free = entry.free.clone();
                let nodes = (pods / taken).min(entry.nodes);
                free.subtract(&one.times(taken.into()));
                pods -= taken * nodes;
                entry.nodes -= nodes;
                changed.push(Self { free, nodes, ..*entry });
            }
        }
        *all = Self::merge(all.drain(..).chain(changed));
    }

    /// Joins equal entries, and sorts them.
    pub fn merge(all: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let mut sums: BTreeMap<(bool, Resources, Option<u64>), u32> = BTreeMap::new();
        for entry in all.into_iter().filter(|it| it.nodes > 0) {
            let sum = sums.entry((entry.unpaid, entry.free, entry.price)).or_default();
            *sum = sum.saturating_add(entry.nodes);
        }
        sums.into_iter()
            .map(|((unpaid, free, price), nodes)| Self { free, nodes, unpaid, price })
            .collect()
    }

    fn each(&self, pod: &Resources) -> u32 {
        u32::try_from(self.free.capacity_for(pod)).unwrap_or(u32::MAX)
    }
}

fn as_pod(requests: &Resources) -> Resources {
    let mut pod = requests.clone();
    pod.set(&ResourceName::Pods, 1);
    pod
}

/// Amounts by resource name: `cpu` in millicores, others in whole units.
mod amounts {
    use std::collections::BTreeMap;

    use kogge_model::{ResourceName, Resources};
    use serde::{Deserialize as _, Deserializer, Serializer};

    pub fn serialize<S: Serializer>(amounts: &Resources, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(amounts.iter().map(|(name, amount)| (name.as_str().to_owned(), amount)))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Resources, D::Error> {
        let mut amounts = Resources::default();
        for (name, amount) in BTreeMap::<String, i64>::deserialize(from)? {
            amounts.set(&ResourceName::of(&name), amount);
        }
        Ok(amounts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(milli_cpu: i64, nodes: u32, unpaid: bool) -> FreeCapacity {
        let mut free = Resources::new(milli_cpu, 4 << 30);
        free.set(&ResourceName::Pods, 110);
        FreeCapacity { free, nodes, unpaid, price: None }
    }

    #[test]
    fn capacity_counts_whole_pods_on_each_node() {
        let all = [nodes(1_900, 3, false)];
        let one = Resources::new(500, 128 << 20);
        assert_eq!(FreeCapacity::count(&all, &one), 9);
        assert_eq!(FreeCapacity::count(&all, &Resources::default()), 330);
        assert_eq!(FreeCapacity::count(&[], &one), 0);
    }

    #[test]
    fn each_pod_takes_one_place_and_the_paid_places_go_first() {
        let one = Resources::new(500, 0);
        for pods in 0..30 {
            let mut all = vec![nodes(1_000, 5, true), nodes(1_900, 3, false), nodes(100, 1, false)];
            FreeCapacity::occupy(&mut all, &one, pods);
            assert_eq!(FreeCapacity::count(&all, &one), 19_u32.saturating_sub(pods));
            assert_eq!(FreeCapacity::count_paid(&all, &one), 9_u32.saturating_sub(pods));
            assert_eq!(all.iter().map(|it| it.nodes).sum::<u32>(), 9);
        }
    }
}
