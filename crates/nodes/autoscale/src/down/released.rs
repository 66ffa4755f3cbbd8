//! Ends the time in which a released pod serves beside its successor: the pod is evicted, or
//! returns to its ReplicaSet.
//!
//! The pod itself has the mark and the time of its release, so neither step needs the memory.

use jiff::SignedDuration;
use kogge_model::{Pod, duration};

use super::holds::Candidate;
use crate::{
    input::Budgets,
    memory::FailedStart,
    plan::Effect,
    round::{Round, Stage},
};

/// Time for the ReplicaSet to create the successor. Admission has refused it otherwise.
const CREATE_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Time for the successor to get a node. It ends before a drain gives up for that cause, so that
/// the failure is recorded.
const SCHEDULE_TIME: SignedDuration = SignedDuration::from_mins(4);

/// Time for the eviction after the successor's own. A webhook has refused the eviction otherwise.
const EVICT_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Takes the next step for each released pod of a draining node. An error ends the drain.
pub(super) fn advance<'a>(
    round: &mut Round<'a>,
    candidate: &Candidate,
    budgets: &Budgets<'a>,
) -> Result<(), String> {
    let mut result = Ok(());
    for &number in &candidate.released {
        let pod = round.pod(number);
        let deployment = round.observed.objects.deployment_of(pod);
        let Some(deployment) = deployment.filter(|it| it.forbids_surge.is_none()) else {
            round.effects.push(Effect::Return(pod.clone()));
            continue;
        };
        let is_replaced = deployment.is_available && round.workloads.of(pod).has_staying;
        if let Some(failed) = failure(round, pod, deployment.start_time, is_replaced) {
            result = Err(format!(
                "pod {}/{} could not move ({})",
                pod.namespace, pod.name, failed.cause
            ));
            round.machines[candidate.at].memory.failed_starts.insert(pod.uid.clone(), failed);
        } else if is_replaced && budgets.of(pod).iter().all(|it| !it.counts(pod) || it.allowed > 0)
        {
            round.effects.push(Effect::Evict(pod.clone()));
            // A slow successor must not use up the pod's time to end. Each change costs a write.
            let drain = round.machines[candidate.at].memory.drain.as_mut();
            if let Some(drain) = drain.filter(|it| round.now >= it.progress + EVICT_TIME) {
                drain.progress = round.now;
            }
        }
    }
    result
}

fn failure<'a>(
    round: &Round<'a>,
    pod: &'a Pod,
    start_time: SignedDuration,
    is_replaced: bool,
) -> Option<FailedStart> {
    let replicas = round.workloads.of(pod);
    let has_successor = replicas.ready > 0 || replicas.youngest_unready.is_some();
    let (limit, cause) = match (has_successor, is_replaced) {
        (false, _) => (CREATE_TIME, "the ReplicaSet could not create a second pod".to_owned()),
        _ if !replicas.has_scheduled => (SCHEDULE_TIME, "a second pod found no node".to_owned()),
        (true, false) => {
            let time = duration::format_go(start_time.unsigned_abs());
            (start_time, format!("a second pod was not available after {time}"))
        }
        (true, true) => (start_time + EVICT_TIME, "its eviction was refused".to_owned()),
    };
    (round.now.duration_since(pod.released_at?) >= limit)
        .then(|| FailedStart::new(round.now, cause, has_successor))
}

/// Returns the released pods of all nodes that no autoscaler drains after this round.
pub(crate) fn return_pods(round: &mut Round<'_>) {
    let now = round.now;
    let mut effects = Vec::new();
    for machine in &mut round.machines {
        machine.memory.failed_starts.retain(|_, failed| now < failed.until);
        if machine.is_draining && machine.owner.is_some() && machine.stage == Stage::Ready {
            continue;
        }
        let pods = machine.pods.iter().map(|number| &round.observed.pods[*number]);
        let released = pods.filter(|pod| pod.released_at.is_some() && !pod.deleting());
        effects.extend(released.cloned().map(Effect::Return));
    }
    // They precede the end of the cordon, after which a waiting successor could start beside them.
    round.effects.splice(..0, effects);
}
