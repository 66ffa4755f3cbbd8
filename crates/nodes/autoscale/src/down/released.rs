//! Ends the time in which a released pod serves beside its successor: the pod is evicted, or
//! returns to its ReplicaSet.
//!
//! The pod itself has the mark and the time of its release, so neither step needs the memory.

use jiff::SignedDuration;
use kogge_model::Pod;

use super::holds::Candidate;
use crate::{
    input::Budgets,
    memory::FailedStart,
    plan::Effect,
    round::{Round, Stage},
};

/// Time for the ReplicaSet to create the successor. Admission has refused it otherwise.
const CREATE_TIME: SignedDuration = SignedDuration::from_mins(1);

/// Time for the successor to become ready. The Deployment counts no ready pod meanwhile, so this is
/// less than the five minutes after which an application fails over by default.
const START_TIME: SignedDuration = SignedDuration::from_mins(4);

/// Time for the successor and for the eviction. A webhook has refused the eviction otherwise.
const END_TIME: SignedDuration = SignedDuration::from_mins(5);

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
        if let Some(failed) = failure(round, pod, is_replaced) {
            result = Err(format!("pod {}/{} stays: {}", pod.namespace, pod.name, failed.cause));
            round.machines[candidate.at].memory.failed_starts.insert(pod.uid.clone(), failed);
        } else if is_replaced && budgets.of(pod).iter().all(|it| !it.counts(pod) || it.allowed > 0)
        {
            round.effects.push(Effect::Evict(pod.clone()));
        }
    }
    result
}

fn failure<'a>(round: &Round<'a>, pod: &'a Pod, is_replaced: bool) -> Option<FailedStart> {
    let replicas = round.workloads.of(pod);
    let has_successor = replicas.ready > 0 || replicas.youngest_unready.is_some();
    let (limit, cause) = match (has_successor, is_replaced) {
        (false, _) => (CREATE_TIME, "the ReplicaSet could not create a second pod"),
        (true, false) => (START_TIME, "a second pod did not become ready"),
        (true, true) => (END_TIME, "its eviction was refused"),
    };
    (round.now.duration_since(pod.released_at?) >= limit)
        .then(|| FailedStart::new(round.now, cause.to_owned(), has_successor))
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
