//! Decides which bindings a WorkloadRebalancer triggers, its status, and its deletion. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::{
    rebalancer::{ObservedWorkload, RebalancerStatus, WorkloadRebalancer},
    work::ObjectReference,
};

const REFERENCED_BINDING_NOT_FOUND: &str = "ReferencedBindingNotFound";

const SUCCESSFUL: &str = "Successful";

pub(super) struct Observed {
    pub rebalancer: WorkloadRebalancer,
    /// `rescheduleTriggeredAt` of each workload that has a binding.
    pub triggered: BTreeMap<ObjectReference, Option<Timestamp>>,
    pub now: Timestamp,
}

#[derive(Debug, PartialEq)]
pub(super) enum Effect {
    Trigger { workload: ObjectReference, at: Timestamp },
    WriteStatus(RebalancerStatus),
    Delete,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub effects: Vec<Effect>,
    pub requeue: Option<Duration>,
}

/// A result is final. A success stays in the status when its workload leaves the spec.
pub(super) fn decide(seen: &Observed) -> Plan {
    let WorkloadRebalancer { metadata, spec, status, .. } = &seen.rebalancer;
    // The time of creation is the same in every run, so a repeated run triggers nothing twice.
    let at = metadata.creation_timestamp.unwrap_or(seen.now);
    let mut new: BTreeSet<&ObjectReference> = spec.workloads.iter().collect();
    let mut results = status.observed_workloads.clone();
    results.retain(|it| new.remove(&it.workload) || it.result == SUCCESSFUL);
    let mut effects = Vec::new();
    for workload in new.into_iter().cloned() {
        let last = seen.triggered.get(&workload);
        if last.is_some_and(|it| *it < Some(at)) {
            effects.push(Effect::Trigger { workload: workload.clone(), at });
        }
        let (result, reason) = if last.is_some() {
            (SUCCESSFUL, "")
        } else {
            ("Failed", REFERENCED_BINDING_NOT_FOUND)
        };
        results.push(ObservedWorkload { workload, result: result.into(), reason: reason.into() });
    }
    results.sort_by(|a, b| a.workload.cmp(&b.workload));
    let is_current =
        results == status.observed_workloads && status.observed_generation == metadata.generation;
    if let Some(finished) = status.finish_time.filter(|_| is_current) {
        return expire(seen, finished);
    }
    effects.push(Effect::WriteStatus(RebalancerStatus {
        observed_workloads: results,
        observed_generation: metadata.generation,
        finish_time: Timestamp::from_second(seen.now.as_second()).ok(),
    }));
    Plan { effects, requeue: None }
}

fn expire(seen: &Observed, finished: Timestamp) -> Plan {
    let Some(ttl) = seen.rebalancer.spec.ttl_seconds_after_finished else { return Plan::default() };
    match u64::try_from(finished.as_second() + i64::from(ttl) - seen.now.as_second()) {
        Ok(left @ 1..) => Plan { effects: Vec::new(), requeue: Some(Duration::from_secs(left)) },
        _ => Plan { effects: vec![Effect::Delete], requeue: None },
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn workloads(names: &str) -> Vec<ObjectReference> {
        names.chars().map(|it| ObjectReference { name: it.into(), ..Default::default() }).collect()
    }

    /// Each letter is a workload. Only `a`, `b` and `c` have a binding.
    fn seen(names: &str) -> Observed {
        let mut rebalancer = WorkloadRebalancer::default();
        rebalancer.spec.workloads = workloads(names);
        let triggered = workloads("abc").into_iter().map(|it| (it, None)).collect();
        Observed { rebalancer, triggered, now: Timestamp::UNIX_EPOCH }
    }

    /// Applies the first effects of a plan. No binding may be triggered twice.
    fn run(seen: &mut Observed, effects: usize) {
        for effect in decide(seen).effects.into_iter().take(effects) {
            match effect {
                Effect::Trigger { workload, at } => {
                    assert_eq!(seen.triggered.insert(workload, Some(at)), Some(None));
                }
                Effect::WriteStatus(status) => seen.rebalancer.status = status,
                Effect::Delete => panic!("deleted too early"),
            }
        }
    }

    #[test]
    fn only_a_success_outlives_its_entry_in_the_spec() {
        let mut seen = seen("bx");
        run(&mut seen, usize::MAX);
        seen.rebalancer.spec.workloads = workloads("ya");
        run(&mut seen, usize::MAX);
        let results = seen.rebalancer.status.observed_workloads.iter();
        let results: Vec<_> = results.map(|it| (&*it.workload.name, &*it.result)).collect();
        assert_eq!(results, [("a", SUCCESSFUL), ("b", SUCCESSFUL), ("y", "Failed")]);
    }

    #[test]
    fn finished_rebalancer_is_deleted_after_its_ttl() {
        let mut seen = seen("a");
        seen.rebalancer.spec.ttl_seconds_after_finished = Some(5);
        run(&mut seen, usize::MAX);
        assert_eq!(decide(&seen).requeue, Some(Duration::from_secs(5)));
        seen.now += Duration::from_secs(5);
        assert_eq!(decide(&seen).effects, [Effect::Delete]);
    }

    proptest! {
        #[test]
        fn next_run_finishes_an_interrupted_one_and_settles(names in "[a-e]{1,6}", cut in 0_usize..5) {
            let mut seen = seen(&names);
            run(&mut seen, cut);
            run(&mut seen, usize::MAX);
            prop_assert_eq!(decide(&seen), Plan::default());
            for (workload, at) in &seen.triggered {
                prop_assert_eq!(at.is_some(), names.contains(&workload.name));
            }
        }
    }
}
