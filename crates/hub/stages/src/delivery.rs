//! Tells a HelmRelease for the fleet how far the present version of one of its objects has come.

use kogge_api::rollout::Phase;
use kogge_flux::Delivery;
use kogge_model::ObjectKey;
use kogge_state::{
    HubState,
    rollouts::{Rollout, revision::Version},
};
use kogge_sync::gate::Wait;
use serde_json::Value;

use crate::rating::{Gate, Rating, rate};

pub(crate) fn delivery(state: &HubState, template: &Value) -> Delivery {
    let HubState { hub, policies, reports } = state;
    let key = ObjectKey::of(template);
    let Some(binding) = hub.cache.binding(&key) else { return Delivery::default() };
    if hub.rendered.is_outdated(&key, template) {
        return Delivery { unready: Some(format!("{key} is not sent yet")), ..Delivery::default() };
    }
    let staging = hub.works.staging(&key);
    let rollout = staging.as_ref().and_then(|it| hub.rollouts.get(&it.rollout));
    let rollout = rollout.filter(|it| !it.is_for_windows());
    let rules = hub.health_rules.get(&hub.cache);
    let clusters: Vec<_> =
        binding.spec.clusters.iter().filter_map(|it| policies.cluster(&it.name)).collect();
    let stage_of = |cluster| rollout.as_ref().and_then(|it| it.spec.stage_of(cluster));
    let first_stage = clusters.iter().map(stage_of).min().flatten();
    let mut found = Delivery::default();
    let mut awaits_first_stage = false;
    for cluster in &clusters {
        let name = &cluster.name;
        let copy = staging.as_ref().and_then(|it| it.copies.get(name));
        let wait = copy.and_then(|it| it.waits.as_ref()).filter(|it| is_for_gate(it));
        let is_first = stage_of(cluster) == first_stage;
        if let Some(wait) = wait {
            // The rollout may have given the cluster a revision that is not rendered yet.
            let given = rollout.as_ref().and_then(|it| it.revision_on(cluster));
            awaits_first_stage |=
                is_first && given.is_some() && given != copy.map(|it| it.revision);
            found.wait.get_or_insert_with(|| wait.clone());
            continue;
        }
        let report = reports.object_on(&key, name).unwrap_or_default();
        let gate = hub.works.get(name, &key).map(|it| rate(&it, &report, &rules, (hub.now)()));
        let gate = gate.unwrap_or_else(Gate::unreported);
        if !gate.rating.is_healthy() {
            awaits_first_stage |= is_first;
            found.is_failing |= report.fault.is_some() || gate.rating == Rating::Failed;
            found.unready.get_or_insert_with(|| gate.about(&key, name).reason);
        }
    }
    let phase = rollout.as_ref().map(|it| phase_for(state, it, template));
    let has_ended = matches!(phase, Some(Some(Phase::Stopped | Phase::Undone)));
    found.is_undone = found.wait.is_some() && phase == Some(Some(Phase::Undone));
    found.is_failing |= found.wait.is_some() && has_ended;
    found.is_left_to_gate =
        found.wait.is_some() && !awaits_first_stage && phase != Some(None) && !has_ended;
    found
}

/// The phase of a rollout, once its newest revision has the present version of a template.
fn phase_for(state: &HubState, rollout: &Rollout, template: &Value) -> Option<Phase> {
    let newest =
        rollout.revision(rollout.status.revision)?.objects.get(&ObjectKey::of(template))?;
    let present = Version::of(state.hub.written.of(template));
    newest.has_content_of(&present).then_some(rollout.status.phase)
}

/// A refusal by a quota or by a TenantPolicy is no wait: it fails the release.
fn is_for_gate(wait: &Wait) -> bool {
    kogge_api::reason::is_at_gate(wait.reason())
}
