//! Decides how the only ready pod of a workload, a *lone pod*, may leave its node.

use kogge_api::{nodes::KeptNodes, reason};
use kogge_model::{Eviction, Pod};

use crate::{
    input::{Budgets, Deployment},
    report_mode::money,
    round::{LOWEST_PRIORITY, Round},
};

/// The cause for a pod that fits elsewhere only once it has left its node.
pub(super) const REPELS_SUCCESSOR: &str = "its rules of placement allow no second pod";

pub(super) enum Departure<'a> {
    /// The pod is released, and is evicted when its successor is ready.
    StartFirst(&'a Deployment),
    /// No successor can start first, and the user accepts the outage.
    Evict,
    /// The pod keeps its node, for this cause.
    Stay(String),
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

/// Whether the user allows an eviction that takes the workload offline.
pub(super) fn has_consent<'a>(pod: &'a Pod, budgets: &Budgets<'a>) -> bool {
    pod.eviction == Eviction::Safe || matches!(budgets.of(pod)[..], [one] if one.allowed > 0)
}

/// Returns the way in which a lone pod leaves the node `at`.
pub(super) fn departure<'a>(
    round: &Round<'a>,
    at: usize,
    pod: &'a Pod,
    budgets: &Budgets<'a>,
) -> Departure<'a> {
    let cause = match round.machines[at].memory.failed_starts.get(&pod.uid) {
        // Consent is for a short outage, and this one might not end.
        Some(failed) if failed.was_unready => return Departure::Stay(failed.cause.clone()),
        Some(failed) => failed.cause.clone(),
        None => match allowing_successor(round, pod) {
            Ok(deployment) => return Departure::StartFirst(deployment),
            Err(cause) => cause,
        },
    };
    if has_consent(pod, budgets) { Departure::Evict } else { Departure::Stay(cause) }
}

/// Returns the pod's Deployment if a second pod may run beside this one, and otherwise the cause.
fn allowing_successor<'a>(round: &Round<'a>, pod: &Pod) -> Result<&'a Deployment, String> {
    let objects = &round.observed.objects;
    let deployment = objects.deployment_of(pod).ok_or_else(|| match pod.workload() {
        ("Deployment", _) => "kogge cannot read that Deployment",
        _ => "only a Deployment can start a second pod first",
    })?;
    if let Some(cause) = deployment.forbids_surge {
        return Err(cause.to_owned());
    }
    // The claim of an ephemeral volume is named after its pod, and the successor gets another.
    let is_free = |claim: &str| {
        claim.starts_with(&pod.name) || objects.surroundings.is_shared(&pod.namespace, claim)
    };
    if let Some(claim) = pod.claims.iter().find(|it| !is_free(it)) {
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

/// Returns the reason and the cause of a node that a lone pod keeps.
pub(super) fn kept(pod: &Pod, cause: &str) -> (&'static str, String) {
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
