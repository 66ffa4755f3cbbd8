//! Keeps a decision within the FederatedResourceQuotas of its namespace. Pure.
//!
//! If the decision does not fit, the template is placed with its last size instead. So it still
//! scales down and leaves failed clusters while its growth waits.

use std::collections::BTreeMap;

use kogge_api::{
    reason,
    work::{BindingSpec, ResourceBinding, TargetCluster},
};
use kogge_model::{Resources, well_known::AFFINITY_NAME};
use kogge_placement::Target;
use kogge_state::{
    quotas::{
        HELD, HELD_REQUESTS, QUOTA_EXCEEDED,
        usage::{self, with_placed_replicas},
    },
    reports::placement_status::PlacementStatus,
};

use super::{
    binding::{has_annotations, last_policy, previous, stored_annotations},
    explain::name_of,
    observed::Observed,
    plan::{Effect, Plan, moved},
};

/// A binding before its write.
#[derive(Clone)]
struct Draft {
    annotations: BTreeMap<&'static str, String>,
    spec: BindingSpec,
}

impl Draft {
    fn written_by(plan: &Plan) -> Option<Self> {
        let (annotations, spec) = plan.binding()?;
        Some(Self { annotations: annotations.clone(), spec: spec.clone() })
    }

    fn stored(binding: &ResourceBinding) -> Self {
        Self { annotations: stored_annotations(binding), spec: binding.spec.clone() }
    }

    fn with(mut self, change: impl FnOnce(&mut BindingSpec)) -> Self {
        change(&mut self.spec);
        self
    }

    /// `None` if the binding is already like that.
    fn write(self, binding: Option<&ResourceBinding>) -> Option<Effect> {
        let Self { annotations, spec } = self;
        let Some(binding) = binding else {
            return Some(Effect::CreateBinding { annotations, spec });
        };
        let is_same = binding.spec == spec && has_annotations(binding, &annotations);
        (!is_same).then_some(Effect::UpdateBinding { annotations, spec })
    }
}

/// The usage before and after a plan. `None` without a quota or without a write.
pub(super) fn usage_change(seen: &Observed, plan: &Plan) -> Option<(Resources, Resources)> {
    let after = seen.quota.as_ref().and_then(|_| Draft::written_by(plan))?;
    Some((usage_before(seen), usage::of(&after.spec)))
}

/// Whether the quotas of the namespace allow the write of a plan.
pub(super) fn allows(seen: &Observed, plan: &Plan) -> bool {
    let change = seen.quota.as_ref().zip(usage_change(seen, plan));
    change.is_none_or(|(quota, (before, after))| quota.check(&before, &after).is_ok())
}

fn usage_before(seen: &Observed) -> Resources {
    seen.binding.as_ref().map(|it| usage::of(&it.spec)).unwrap_or_default()
}

/// Records the size of a template that no policy places. `current` is a spec with that size.
pub(super) fn record_size(binding: &ResourceBinding, current: BindingSpec) -> Option<Effect> {
    let mut draft = Draft::stored(binding);
    draft.spec.replica_requirements = current.replica_requirements;
    draft.spec.components = current.components;
    if draft.annotations.remove(HELD).is_some() {
        draft.spec.replicas = current.replicas;
    }
    draft.write(Some(binding))
}

/// Returns the plan if it fits, and otherwise one with the largest part of it that does.
pub(super) fn limit(seen: &Observed, plan: Plan, decide_unlimited: fn(&Observed) -> Plan) -> Plan {
    let Some(capacity) = &seen.quota else { return plan };
    let Some(wanted) = Draft::written_by(&plan) else { return plan };
    let before = usage_before(seen);
    let check = |it: &Draft| capacity.check(&before, &usage::of(&it.spec));
    let Err(why) = check(&wanted) else { return plan };
    let binding = seen.binding.as_ref();
    let mut draft = if let Some(binding) = binding.filter(|_| !previous(binding).is_empty()) {
        let requests = [&wanted.spec, &binding.spec].map(|it| &it.replica_requirements);
        let drafts =
            std::iter::once(wanted.clone()).chain(smaller(seen, binding, decide_unlimited));
        let mut drafts = drafts.flat_map(|draft| {
            requests.map(|one| draft.clone().with(|it| it.replica_requirements.clone_from(one)))
        });
        let fitting = drafts.find(|it| check(it).is_ok()).unwrap_or_else(|| Draft::stored(binding));
        fitting.with(|it| it.replicas = wanted.spec.replicas)
    } else {
        let mut nowhere = wanted.clone().with(|it| it.clusters.clear());
        nowhere.annotations.remove(AFFINITY_NAME);
        nowhere
    };
    let holds_requests = draft.spec.replica_requirements != wanted.spec.replica_requirements;
    draft.annotations.insert(HELD, if holds_requests { HELD_REQUESTS } else { "replicas" }.into());
    let target = |it: &TargetCluster| Target { name: it.name.clone(), replicas: it.replicas };
    let targets: Vec<Target> = draft.spec.clusters.iter().map(target).collect();
    let message = explain(seen, why, &targets, holds_requests);
    let mut effects = Vec::from_iter(draft.write(binding));
    let reason = reason::SCHEDULE_BINDING_FAILED;
    effects.push(Effect::RecordEvent { warning: true, reason, message: message.clone() });
    effects.extend(moved(binding, &targets));
    let reason = QUOTA_EXCEEDED.to_owned();
    let held = |it| PlacementStatus { scheduled: false, reason, message, ..it };
    Plan { effects, decision: plan.decision.map(held) }
}

/// Decides again without further replicas, then also by the last placement, and then also without
/// further clusters.
fn smaller(
    seen: &Observed,
    binding: &ResourceBinding,
    decide_unlimited: fn(&Observed) -> Plan,
) -> [Draft; 3] {
    let draft = |it: &Observed| {
        Draft::written_by(&decide_unlimited(it)).unwrap_or_else(|| Draft::stored(binding))
    };
    let mut seen = seen.clone();
    seen.template = seen.template.map(|it| with_placed_replicas(it, &binding.spec));
    seen.replicas.custom.most = usage::placed_replicas(&binding.spec).try_into().ok();
    let same_replicas = draft(&seen);
    if let (Some(policy), Some(last)) = (&mut seen.policy, last_policy(binding)) {
        policy.spec.placement = last.spec.placement;
    }
    let same_placement = draft(&seen);
    let previous = previous(Some(binding));
    let mut same_count = same_placement.clone();
    let clusters = &mut same_count.spec.clusters;
    clusters.sort_by_key(|it| !previous.contains_key(&it.name));
    clusters.truncate(previous.len());
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    [same_replicas, same_placement, same_count]
}

fn explain(
    seen: &Observed,
    mut message: String,
    targets: &[Target],
    holds_requests: bool,
) -> String {
    if let Some(policy) = &seen.policy {
        message = format!("{}: {message}", name_of(policy));
    }
    let share =
        |it: &Target| it.replicas.map_or_else(|| it.name.clone(), |n| format!("{} {n}", it.name));
    let shares: Vec<String> = targets.iter().map(share).collect();
    if !shares.is_empty() {
        let version = if holds_requests { "its earlier pod template" } else { "it" };
        message.push_str(&format!(
            "\nuntil there is capacity, {version} runs on {}",
            shares.join(", ")
        ));
    }
    message
}
