//! Describes a decision for the condition `Scheduled`, for events and for `kogge why`.

use kogge_api::{Message, work::PolicyReference};
use kogge_model::{command, omissions, shell::Command, text::count, well_known::INACTIVE};
use kogge_placement::{Policy, Reason};
use kogge_state::{
    policies::{TAKE_OVER, names_kind_of},
    reports::placement_status::PlacementStatus,
};
use kogge_sync::strip::has_fixed_address;
use kogge_view::SMALL_FLEET;
use serde_json::Value;

use super::{
    follow,
    observed::Observed,
    plan::{Effect, Plan},
    rebalance, spill,
};

pub fn name_of(policy: &Policy) -> String {
    policy.to_string()
}

/// Returns the policy's name and the planner's message, then a line for each omitted cluster, and
/// for every other fact that the user may miss. `older` is the state of the policy that still
/// applies.
pub(super) fn explain(
    seen: &Observed,
    template: &Value,
    policy: &Policy,
    older: Option<&Policy>,
    decided: &kogge_placement::Decision,
) -> PlacementStatus {
    let mut lines = vec![format!("{}: {}", name_of(policy), decided.message)];
    let placement = &older.unwrap_or(policy).spec.placement;
    lines.extend(spill::explain(seen, template, placement, decided));
    for (cluster, why) in &decided.omitted {
        let stays = decided.targets.iter().any(|it| it.name == *cluster);
        lines.push(if stays {
            format!("stays on {cluster}, although {why}")
        } else {
            format!("not on {cluster}: {why}")
        });
    }
    if let Some(awaited) = awaited_overrides(policy) {
        lines.push(format!("{awaited}; until then the last placement applies"));
    } else if older.is_some_and(|it| differs(it, policy)) {
        lines.push(
            "the policy has changed; its new version applies when this object changes next \
             (activationPreference: Lazy)"
                .to_owned(),
        );
    }
    let scheduled = decided.reason == Reason::Success;
    lines.extend(about_size(seen, template, policy, placement, decided));
    lines
        .extend(rebalance::explain(seen.binding.as_ref(), placement, scheduled).map(str::to_owned));
    lines.extend(seen.passed_over.iter().map(|other| {
        let advice = how_to_take_over(template, policy, other);
        format!("{} also selects it, but does not take it over; {advice}", name_of(other))
    }));
    let parted_from = follow::parted_from(seen, decided);
    lines.extend(parted_from.as_ref().map(|clusters| follow::explain(template, clusters)));
    let kept_from =
        seen.passed_over.iter().find(|other| is_kept_by_wildcard(template, policy, other));
    let unsupported = unsupported(template, policy);
    lines.extend(unsupported.iter().map(|it| format!("{it} has no effect yet")));
    PlacementStatus {
        scheduled,
        reason: decided.reason.as_str().to_owned(),
        message: lines.join("\n"),
        unsupported,
        parted_from: parted_from.unwrap_or_default(),
        kept_from: kept_from.map(|other| PolicyReference {
            namespace: other.namespace.clone(),
            name: other.name.clone(),
        }),
    }
}

/// The lines about quotas of clusters, and about the replicas of a custom workload.
fn about_size(
    seen: &Observed,
    template: &Value,
    policy: &Policy,
    placement: &kogge_api::policy::Placement,
    decided: &kogge_placement::Decision,
) -> Vec<String> {
    let mut lines = Vec::new();
    let quotas = seen.replicas.admitted.iter().filter(|_| decided.reason == Reason::Unschedulable);
    let tightest = quotas.filter(|(name, (replicas, _))| {
        seen.available_replicas.get(*name) == Some(replicas) && !decided.omitted.contains_key(*name)
    });
    lines.extend(tightest.take(SMALL_FLEET).map(|(cluster, (replicas, quota))| {
        format!("ResourceQuota {quota} on {cluster} admits {}", count(replicas, "more replica"))
    }));
    lines.extend(
        seen.replicas.custom.fault().map(|it| format!("it keeps its last size, since {it}")),
    );
    let is_whole = decided.targets.iter().any(|it| it.replicas.is_none());
    if is_whole && placement.is_divided() && seen.replicas.custom.scale.is_some() {
        let advice = if names_kind_of(policy, template) {
            "change the placement or create a WorkloadRebalancer"
        } else {
            "a policy must name its kind"
        };
        lines.push(format!("each cluster has all replicas; to divide it, {advice}"));
    }
    lines
}

/// Keeps the messages of a plan from growing with a large fleet.
pub(super) fn shorten(plan: &mut Plan, seen: &Observed, fleet: usize) {
    let Some(decision) = plan.decision.as_mut().filter(|_| fleet > SMALL_FLEET) else { return };
    let mut short = omissions::fold(&decision.message);
    if seen.is_narrowed || short.len() < decision.message.len() {
        short = format!("{short}\n{}", omissions::INCOMPLETE);
    }
    for effect in &mut plan.effects {
        if let Effect::RecordEvent { message, .. } = effect
            && *message == decision.message
        {
            message.clone_from(&short);
        }
    }
    decision.message = short;
}

/// Whether `holder` selects a template by `*`, and keeps it from a policy that names its kind. That
/// happens only if an earlier release placed it.
pub(super) fn is_kept_by_wildcard(template: &Value, holder: &Policy, other: &Policy) -> bool {
    !names_kind_of(holder, template) && names_kind_of(other, template)
}

/// The step after which `other` gets a template from its `holder`.
pub fn how_to_take_over(template: &Value, holder: &Policy, other: &Policy) -> String {
    if is_kept_by_wildcard(template, holder, other) {
        let cause = Message::from("an earlier release of kogge placed the object");
        let annotate = |policy: Command| command!("kubectl annotate {} {}=true", policy, TAKE_OVER);
        let message = if let Some(namespace) = &other.namespace {
            let policy = command!("propagationpolicy {} -n {}", other.name, namespace);
            cause.to("move it", annotate(policy))
        } else {
            let policy = command!("clusterpropagationpolicy {}", other.name);
            cause.admin_to("move it", annotate(policy))
        };
        return message.text;
    }
    "for that a policy must name the object, and have preemption: Always and a higher priority"
        .to_owned()
}

/// Returns a sentence about the missing `dependentOverrides` of a policy, if it has any.
pub(super) fn awaited_overrides(policy: &Policy) -> Option<String> {
    let missing = &policy.spec.missing_overrides;
    let kind = if policy.namespace.is_some() { "OverridePolicy" } else { "ClusterOverridePolicy" };
    (!missing.is_empty()).then(|| {
        format!(
            "spec.dependentOverrides waits for {kind} {} (missing, or annotated with {INACTIVE})",
            missing.join(", ")
        )
    })
}

/// Fields of the policy, and fields, labels and annotations of the template, that have no effect.
pub(super) fn unsupported(template: &Value, policy: &Policy) -> Vec<String> {
    let address = has_fixed_address(template).then(|| "spec.clusterIP".to_owned());
    [
        policy.spec.unsupported(),
        kogge_api::policy::unsupported_marks(template),
        Vec::from_iter(address),
    ]
    .concat()
}

fn differs(older: &Policy, policy: &Policy) -> bool {
    let decisive = |policy: &Policy| {
        let spec = &policy.spec;
        let rest = (spec.brings_dependencies(), spec.conflict_resolution, spec.failover.clone());
        (spec.placement.clone(), rest)
    };
    decisive(older) != decisive(policy)
}
