//! Warns of settings that the division of replicas breaks (`kogge_placement::hazards`).

use kogge_apiserver::AdmissionRequest;
use kogge_engine::{HUB_USER, cache::Object};
use kogge_model::{ObjectKey, object};
use kogge_placement::{
    audit::fits_any,
    follow::chooses,
    hazards::{Hazard, is_one_at_a_time, of_budget, of_update},
};
use kogge_state::{context::Context, policies::Policies, templates};
use serde_json::Value;

const BUDGET: (&str, &str) = ("policy", "PodDisruptionBudget");
const WORKLOADS: [(&str, &str); 2] = [("apps", "Deployment"), ("apps", "StatefulSet")];

pub(super) fn advise(
    request: &AdmissionRequest,
    hub: &Context,
    policies: &Policies,
) -> Vec<String> {
    let written = &request.object;
    let kind = (&*request.resource.group, &*request.resource.kind);
    let is_relevant = kind == BUDGET || WORKLOADS.contains(&kind);
    let is_changed = || written["spec"] != request.old["spec"];
    if !is_relevant
        || request.user.name == HUB_USER
        || !request.subresource.is_empty()
        || !is_changed()
    {
        return Vec::new();
    }
    let beside = |(group, kind): (&str, &str)| {
        let prefix = ObjectKey::new(group, kind, object::namespace(written), "");
        hub.cache.with_prefix(&prefix, |_| true).iter().map(Object::value).collect::<Vec<_>>()
    };
    let mut hazards = Vec::new();
    if kind == BUDGET {
        for workload in WORKLOADS.into_iter().flat_map(beside) {
            hazards.extend(of_budget(written, &workload, &shares(hub, policies, &workload)));
        }
    } else if let shares @ [_, _, ..] = &shares(hub, policies, written)[..] {
        let rollout = || hub.rollouts.of(&ObjectKey::of(written), Some(written));
        let is_staged = || rollout().is_some_and(|it| is_one_at_a_time(&it.spec));
        hazards.extend(of_update(written, shares).filter(|_| !is_staged()));
        hazards.extend(beside(BUDGET).iter().filter_map(|it| of_budget(it, written, shares)));
    }
    let line = |Hazard { effect, advice }| format!("the replicas are divided: {effect}; {advice}");
    hazards.into_iter().map(line).collect()
}

/// The replicas on each cluster. Without a decision for this number, they are spread evenly.
fn shares(hub: &Context, policies: &Policies, workload: &Value) -> Vec<u32> {
    let total = templates::replicas(workload).unwrap_or(0);
    let placement = policies.select(workload).map(|it| it.spec.placement);
    let Some(placement) = placement.filter(|it| it.is_divided() && total > 1) else {
        return Vec::new();
    };
    let placed = hub.cache.binding(&ObjectKey::of(workload)).unwrap_or_default().spec;
    if placed.replicas == Some(total) && templates::is_divided(&placed) {
        return placed.clusters.iter().filter_map(|it| it.replicas).collect();
    }
    let clusters =
        if chooses(&placement) || placement.strategy() == kogge_api::policy::Strategy::Aggregated {
            placed.clusters.len()
        } else {
            policies
                .clusters()
                .iter()
                .filter(|it| fits_any(&placement, std::slice::from_ref(it)))
                .count()
        };
    let clusters = u32::try_from(clusters).unwrap_or(total).min(total);
    (0..clusters).map(|at| total / clusters + u32::from(at < total % clusters)).collect()
}
