//! The free capacity of one cluster, without the replicas that are on their way to it.
//!
//! A report counts a workload's pods at the same moment as the capacity. So a replica is either in
//! the report or in a claim, and workloads that arrive together do not count the same space.

use std::{collections::BTreeMap, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::nodes::{FreeCapacity, WorkloadPods};
use kogge_model::{ObjectKey, Resources, quota::Demand};

/// A claim ends after this time, since its pods may never be created, or never be reported.
const CLAIM_TIME: SignedDuration = SignedDuration::from_secs(30);

/// A workload, and the demand of each of its replicas.
pub type Claimant = Arc<(ObjectKey, Demand)>;

#[derive(Clone, Debug, Default)]
pub struct Capacity {
    /// `None` until the cluster has reported.
    reported: Option<Vec<FreeCapacity>>,
    /// Replaces the reported nodes that an autoscaler would have to buy.
    declared: Option<FreeCapacity>,
    claims: BTreeMap<Claimant, Claim>,
    /// The result of [`Self::free`] while it is up to date.
    free: Option<Arc<Vec<FreeCapacity>>>,
    /// No claim ends before this time.
    next_end: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
struct Claim {
    /// The pods that the report includes, and those that the cluster should have.
    present: u32,
    wanted: u32,
    end: Timestamp,
}

impl Capacity {
    pub fn record_report(&mut self, free: Option<Vec<FreeCapacity>>, workloads: &[WorkloadPods]) {
        let counted = workloads.iter().filter(|_| !self.claims.is_empty());
        let pods: BTreeMap<&ObjectKey, u32> = counted.map(|it| (&it.key, it.pods)).collect();
        self.claims.retain(|claimant, claim| {
            let (key, _) = &**claimant;
            claim.present = pods.get(key).map_or(claim.present, |it| claim.present.max(*it));
            claim.present < claim.wanted
        });
        self.reported = free;
        self.free = None;
    }

    /// Returns whether the declared growth has changed.
    pub fn declare(&mut self, growth: Option<FreeCapacity>) -> bool {
        let has_changed = self.declared != growth;
        if has_changed {
            self.declared = growth;
            self.free = None;
        }
        has_changed
    }

    /// Records that the replicas of a workload on this cluster change from `had` to `wanted`.
    pub fn claim(&mut self, claimant: &Claimant, had: u32, wanted: u32, now: Timestamp) {
        self.expire(now);
        let earlier = self.claims.remove(claimant);
        let present = earlier.map_or(had, |it| it.present);
        if earlier.is_some() {
            self.free = None;
        }
        if present < wanted {
            let end = now + CLAIM_TIME;
            self.claims.insert(claimant.clone(), Claim { present, wanted, end });
            self.next_end.get_or_insert(end);
            if let Some(free) = &mut self.free {
                let (_, demand) = &**claimant;
                FreeCapacity::occupy(Arc::make_mut(free), &demand.requests, wanted - present);
            }
        }
    }

    /// `None` if the cluster has not reported its capacity.
    pub fn free(&mut self, now: Timestamp) -> Option<Arc<Vec<FreeCapacity>>> {
        self.expire(now);
        if self.free.is_none() {
            let mut free = self.reported.clone()?;
            if let Some(growth) = &self.declared {
                free.retain(|it| !it.unpaid);
                free.push(growth.clone());
            }
            let mut claimed: BTreeMap<&Resources, u32> = BTreeMap::new();
            for (claimant, claim) in &self.claims {
                let (_, demand) = &**claimant;
                let pods = claimed.entry(&demand.requests).or_default();
                *pods = pods.saturating_add(claim.wanted - claim.present);
            }
            for (requests, pods) in claimed.into_iter().rev() {
                FreeCapacity::occupy(&mut free, requests, pods);
            }
            self.free = Some(free.into());
        }
        self.free.clone()
    }

    /// The pods that are on their way into a namespace, each with its number.
    pub fn claimed_in(&self, namespace: &str, now: Timestamp) -> Vec<(&Demand, u32)> {
        let all = self.claims.iter().map(|(claimant, claim)| (&**claimant, claim));
        let open = all.filter(|((key, _), claim)| key.namespace == namespace && now < claim.end);
        open.map(|((_, demand), claim)| (demand, claim.wanted - claim.present)).collect()
    }

    pub fn has_claims(&self) -> bool {
        !self.claims.is_empty()
    }

    fn expire(&mut self, now: Timestamp) {
        if self.next_end.is_some_and(|it| it <= now) {
            self.claims.retain(|_, claim| now < claim.end);
            // Claims that end within a second go together, so that a burst is scanned once.
            let soonest = now + SignedDuration::from_secs(1);
            self.next_end = self.claims.values().map(|it| it.end.max(soonest)).min();
            self.free = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use kogge_model::ResourceName;

    use super::*;

    fn claimant(name: &str) -> Claimant {
        let one = Demand::of_requests(Resources::new(1_000, 0));
        Arc::new((ObjectKey::new("apps", "Deployment", "shop", name), one))
    }

    /// Reports a node with so many free CPUs, and the pods of `web`.
    fn report(capacity: &mut Capacity, cpus: i64, pods: Option<u32>) {
        let mut free = Resources::new(cpus * 1_000, 0);
        free.set(&ResourceName::Pods, 110);
        let key = claimant("web").0.clone();
        let web = pods.map(|pods| WorkloadPods {
            key,
            pods,
            waiting: 0,
            rolling: false,
            cause: String::new(),
        });
        let node = FreeCapacity { free, nodes: 1, unpaid: false, price: None };
        capacity.record_report(Some(vec![node]), web.as_slice());
    }

    fn places(capacity: &mut Capacity, second: i64) -> u32 {
        let free = capacity.free(Timestamp::from_second(second).unwrap()).unwrap();
        FreeCapacity::count(free.iter(), &claimant("").1.requests)
    }

    #[test]
    fn replica_counts_once_before_and_after_its_report() {
        let mut capacity = Capacity::default();
        report(&mut capacity, 10, None);
        assert_eq!(places(&mut capacity, 0), 10);
        capacity.claim(&claimant("web"), 2, 6, Timestamp::UNIX_EPOCH);
        assert_eq!(places(&mut capacity, 0), 6);
        for (cpus, pods) in [(10, None), (9, Some(3)), (6, Some(6)), (6, None)] {
            report(&mut capacity, cpus, pods);
            assert_eq!(places(&mut capacity, 1), 6);
        }
        assert!(!capacity.has_claims());
    }

    #[test]
    fn claim_ends_with_its_time_or_with_fewer_replicas() {
        let mut capacity = Capacity::default();
        report(&mut capacity, 10, None);
        capacity.claim(&claimant("web"), 0, 4, Timestamp::UNIX_EPOCH);
        capacity.claim(&claimant("api"), 0, 3, Timestamp::UNIX_EPOCH);
        assert_eq!(places(&mut capacity, 0), 3);
        capacity.claim(&claimant("web"), 4, 1, Timestamp::UNIX_EPOCH);
        assert_eq!(places(&mut capacity, 29), 6);
        assert_eq!(places(&mut capacity, 30), 10);
    }
}
