//! Decides how the only ready pod of a workload, a *lone pod*, may leave its node.

use kogge_api::{nodes::KeptNodes, reason};
use kogge_model::{Eviction, Pod};

use crate::{
    input::{Budgets, Deployment},
    memory::RETRY_TIME,
    report_mode::money,
    round::{LOWEST_PRIORITY, Round},
};

/// The cause for a pod that fits elsewhere only once it has left its node.
pub(super) const REPELS_SUCCESSOR: &str = "its rules of placement allow no second pod";

const CONSENT: &str = "to accept an outage, set the pod's annotation \
    cluster-autoscaler.kubernetes.io/safe-to-evict to \"true\", and let any disruption budget allow it";

/// The reason and the cause of a node that stays.
pub(super) type Kept = (&'static str, String);

pub(super) enum Departure<'a> {
    /// The pod is released, and is evicted when its successor is ready.
    StartFirst(&'a Deployment),
    /// No successor can start first, and the user accepts the outage.
    Evict,
    /// The pod keeps its node.
    Stay(Kept),
}

/// Whether the workload of this pod on the node `at` must keep a ready pod. The pod of a Job serves
/// no requests, and one with a very low priority only holds space.
pub(super) fn is_protected(round: &Round<'_>, at: usize, pod: &Pod) -> bool {
    let owner = round.machines[at].owner;
    owner.is_some_and(|it| round.autoscalers[it].spec.protects_lone_pods)
        && pod.ready
        && pod.priority >= LOWEST_PRIORITY
        && pod.owner.as_ref().is_some_and(|it| it.kind != "Job")
}

/// Whether the user allows the evictions that take the pod's workload offline.
pub(super) fn has_consent<'a>(round: &Round<'a>, pod: &'a Pod, budgets: &Budgets<'a>) -> bool {
    let ready = round.workloads.of(pod).ready;
    match budgets.of(pod)[..] {
        [one] => usize::try_from(one.allowed).is_ok_and(|allowed| allowed >= ready),
        _ => pod.eviction == Eviction::Safe,
    }
}

/// Whether the pod on the node `at` is lone, or can only leave with all ready pods of its workload.
pub(super) fn is_lone<'a>(round: &Round<'a>, at: usize, pod: &'a Pod) -> bool {
    is_protected(round, at, pod)
        && (round.workloads.of(pod).ready <= 1 || common_disk(round, at, pod).is_some())
}

/// Whether `other` is a ready pod of the same workload as `pod`.
pub(super) fn is_ready_sibling(other: &Pod, pod: &Pod) -> bool {
    other.ready && other.namespace == pod.namespace && other.workload() == pod.workload()
}

/// Returns a claim for one node that all ready pods of the workload use on the node `at`. No
/// replacement can start elsewhere until the last of these pods has left.
pub(super) fn common_disk<'a>(round: &Round<'a>, at: usize, pod: &'a Pod) -> Option<&'a String> {
    // The claim of an ephemeral volume is named after its pod, and the successor gets another.
    let is_free = |claim: &str| {
        claim.starts_with(&pod.name)
            || round.observed.objects.surroundings.is_shared(&pod.namespace, claim)
    };
    let serves = |other: &Pod| is_ready_sibling(other, pod) && !other.deleting();
    pod.claims.iter().filter(|claim| !is_free(claim)).find(|claim| {
        let neighbours = round.machines[at].pods.iter().map(|number| round.pod(*number));
        let users = neighbours.filter(|other| serves(other) && other.claims.contains(claim));
        users.count() >= round.workloads.of(pod).ready
    })
}

/// Whether a successor of the pod starts first, or has been tried and did not serve.
pub(super) fn needs_successor<'a>(
    round: &Round<'a>,
    at: usize,
    pod: &'a Pod,
    budgets: &Budgets<'a>,
) -> bool {
    let failed = round.machines[at].memory.failed_starts.get(&pod.uid);
    is_lone(round, at, pod)
        && (failed.is_some_and(|it| it.was_unready)
            || matches!(departure(round, at, pod, budgets), Departure::StartFirst(_)))
}

/// Returns the way in which a lone pod leaves the node `at`.
pub(super) fn departure<'a>(
    round: &Round<'a>,
    at: usize,
    pod: &'a Pod,
    budgets: &Budgets<'a>,
) -> Departure<'a> {
    let disk = common_disk(round, at, pod);
    if let Some(claim) = disk.filter(|_| round.workloads.of(pod).ready > 1) {
        if has_consent(round, pod, budgets) {
            return Departure::Evict;
        }
        let (kind, name) = pod.workload();
        let cause = format!(
            "pod {}/{} and the other ready pods of {kind} {name} share the volume {claim}, \
             which is for one node; {CONSENT}",
            pod.namespace, pod.name
        );
        return Departure::Stay((reason::LONE_POD, cause));
    }
    let cause = match round.machines[at].memory.failed_starts.get(&pod.uid) {
        // Consent is for a short outage, and this one might not end.
        Some(failed) if failed.was_unready => {
            let hours = RETRY_TIME.as_hours();
            let cause = format!(
                "{}; kogge tries again after {hours} hours, unless you move the pod yourself",
                failed.cause
            );
            return Departure::Stay(only_pod(pod, &cause));
        }
        Some(failed) => failed.cause.clone(),
        None => match allowing_successor(round, pod, disk) {
            Ok(deployment) => return Departure::StartFirst(deployment),
            Err(cause) => cause,
        },
    };
    if has_consent(round, pod, budgets) {
        Departure::Evict
    } else {
        Departure::Stay(kept(pod, &cause))
    }
}

/// Returns the pod's Deployment if a second pod may run beside this one, and otherwise the cause.
fn allowing_successor<'a>(
    round: &Round<'a>,
    pod: &Pod,
    disk: Option<&String>,
) -> Result<&'a Deployment, String> {
    let objects = &round.observed.objects;
    let deployment = objects.deployment_of(pod).ok_or_else(|| match pod.workload() {
        ("Deployment", _) => "kogge cannot read that Deployment",
        _ => "only a Deployment can start a second pod first",
    })?;
    if let Some(cause) = deployment.forbids_surge {
        return Err(cause.to_owned());
    }
    if let Some(claim) = disk {
        return Err(format!("the volume {claim} is for one node"));
    }
    // Admission may have added requests that the template lacks.
    let mut demand = deployment.demand.clone();
    demand.requests.raise_to(&pod.spec.requests);
    match objects.quotas_in(&pod.namespace).find(|it| it.admits(&demand, &[]) == Some(0)) {
        Some(quota) => Err(format!("the ResourceQuota {} allows no second pod", quota.name)),
        None => Ok(deployment),
    }
}

/// Returns the reason and the cause of a node that a lone pod keeps until the user consents.
pub(super) fn kept(pod: &Pod, cause: &str) -> Kept {
    only_pod(pod, &format!("{cause}; {CONSENT}"))
}

fn only_pod(pod: &Pod, cause: &str) -> Kept {
    let (kind, name) = pod.workload();
    let pod = format!("{}/{}", pod.namespace, pod.name);
    (reason::LONE_POD, format!("pod {pod} is the only ready pod of {kind} {name}, and {cause}"))
}

/// Returns the status for the kept nodes, which are given by their supplies.
pub(super) fn cost(round: &Round<'_>, supplies: &[usize]) -> Option<KeptNodes> {
    let prices = supplies.iter().filter_map(|at| round.supplies[*at].group.price);
    (!supplies.is_empty()).then(|| KeptNodes {
        nodes: u32::try_from(supplies.len()).unwrap_or(u32::MAX),
        hourly_price: money(prices.fold(0, u64::saturating_add)),
    })
}
