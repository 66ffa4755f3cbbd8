//! Calls the planner for one template, with its policy or with the copy in its binding.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    policy::{ActivationPreference, Placement},
    work::ResourceBinding,
};
use kogge_engine::cache::without_status;
use kogge_model::ObjectKey;
use kogge_placement::{
    Cluster, Decision, Mode, Policy, Reason, Request, Target,
    changes::{has_same_rules, needs_capacity},
    decide as plan_placement,
    failover::drain::give_back,
    filter::Omitted,
    follow::{Anchors, FOLLOWS, chooses},
    spill::before_return,
    workload_affinity::Peer,
};
use kogge_state::{kinds::LEAVING, policies, templates::recorded_policy};
use serde_json::Value;

use super::{
    binding::{
        PLACED_TEMPLATE, annotation, group, has_placement, last_placement, last_policy, previous,
        returns, tasks,
    },
    closed, follow, handover,
    observed::Observed,
    rebalance, running_job, size, spill, unproven,
};

/// Returns the older state of a lazy policy that still applies: a change of the policy waits until
/// the template itself changes. `None` if the policy applies as it is now. That includes templates
/// that run on no cluster of the fleet, since nothing would move.
///
/// A policy also waits while one of its `dependentOverrides` is missing.
pub(super) fn state_in_force(seen: &Observed, template: &Value, policy: &Policy) -> Option<Policy> {
    if !policy.spec.missing_overrides.is_empty() {
        return seen.binding.as_ref().and_then(last_policy);
    }
    let binding = seen.binding.as_ref().filter(|_| is_lazy(policy))?;
    let placed_it = recorded_policy(binding, template).is_some_and(|it| {
        (it.namespace, it.name) == (policy.namespace.as_deref(), policy.name.as_str())
    });
    // A policy that takes a template over waits for a change after that.
    let recorded = annotation(binding, PLACED_TEMPLATE).filter(|_| placed_it);
    let is_changed = recorded.is_some_and(|it| it != fingerprint(template));
    let previous = previous(Some(binding));
    let runs = seen.clusters.iter().any(|it| !it.deleting && previous.contains_key(&it.name));
    if is_changed || !runs {
        return None;
    }
    last_policy(binding)
}

/// Returns the policy, unless an older placement in the binding may apply instead of its own.
pub(super) fn sole_policy<'a>(
    policy: Option<&'a Policy>,
    binding: Option<&ResourceBinding>,
    has_quota: bool,
) -> Option<&'a Policy> {
    policy.filter(|policy| {
        let may_wait = has_quota || is_lazy(policy) || !policy.spec.missing_overrides.is_empty();
        !may_wait || has_placement(binding, &policy.spec.placement)
    })
}

pub(super) fn is_lazy(policy: &Policy) -> bool {
    policy.spec.activation_preference == Some(ActivationPreference::Lazy)
}

/// A hash of everything in a template that its owner writes.
pub fn fingerprint(template: &Value) -> String {
    kogge_sync::canonical::hash(&kogge_sync::canonical::bytes(&without_status(template.clone())))
}

/// Places a template. It moves off a failed or leaving cluster. If no other cluster can run it, it
/// stays, and a leaving cluster waits.
pub(super) fn place(seen: &Observed, template: &Value, policy: &Policy) -> Decision {
    let mut decided = place_anywhere(seen, template, policy);
    if kogge_sync::status::is_finished(template) {
        add_no_cluster(&mut decided, &previous(seen.binding.as_ref()), &policy.spec.placement);
    } else {
        running_job::keep(seen, template, policy, &mut decided);
    }
    closed::keep(seen, &mut decided);
    decided
}

/// Keeps a Job or Pod that has ended off new clusters, where it would run again.
fn add_no_cluster(decided: &mut Decision, previous: &BTreeMap<String, u32>, placement: &Placement) {
    let targets = std::mem::take(&mut decided.targets).into_iter();
    let (kept, new): (Vec<_>, Vec<_>) = targets.partition(|it| previous.contains_key(&it.name));
    decided.targets = kept;
    if new.is_empty() {
        return;
    }
    for it in decided.targets.iter_mut().filter(|_| placement.is_divided()) {
        it.replicas = it.replicas.and(previous.get(&it.name).copied());
    }
    let names: Vec<&str> = decided.targets.iter().map(|it| it.name.as_str()).collect();
    let clusters = if names.is_empty() { "no cluster".to_owned() } else { names.join(", ") };
    decided.message = format!("it has ended, and stays on {clusters}");
    decided.omitted.extend(new.into_iter().map(|it| (it.name, Omitted::HasEnded)));
}

fn place_anywhere(seen: &Observed, template: &Value, policy: &Policy) -> Decision {
    let previous = previous(seen.binding.as_ref());
    let mut moved_off = moved_off(seen);
    let moved = plan(seen, template, policy, &seen.clusters, &moved_off);
    let has_to_stay = |cluster: &Cluster| {
        previous.contains_key(&cluster.name)
            && (moved_off.contains_key(&cluster.name)
                || cluster.taints.iter().any(|taint| taint.key == LEAVING))
    };
    if moved.reason == Reason::Success || !seen.clusters.iter().any(has_to_stay) {
        return moved;
    }
    let clusters: Vec<Cluster> = seen
        .clusters
        .iter()
        .map(|it| Cluster { deleting: it.deleting && !has_to_stay(it), ..it.clone() })
        .collect();
    moved_off.retain(|cluster, _| !previous.contains_key(cluster));
    let mut stays = plan(seen, template, policy, &clusters, &moved_off);
    stays.message.push_str(&format!(
        "; copies on failed or leaving clusters stay for now: {}",
        moved.message
    ));
    stays
}

/// The failed clusters, which are not used until their tasks end, and the reason of each. A rebalance
/// may use a cluster that is back.
fn moved_off(seen: &Observed) -> BTreeMap<String, String> {
    let binding = seen.binding.as_ref();
    let is_back =
        |name: &str| seen.clusters.iter().any(|it| it.name == name && it.ready && !it.evicts());
    let mut all = tasks(binding);
    all.retain(|it| {
        !(rebalance::is_due(binding) && it.only_delays_return() && is_back(&it.from_cluster))
    });
    all.into_iter().map(|it| (it.from_cluster, it.message)).collect()
}

/// The one error of [`could_leave`] that needs no action from a user.
pub const RUNS_EVERYWHERE: &str = "it already runs on every other cluster that its policy allows";

/// Checks whether a template could leave these clusters and still run as its policy requires.
/// Returns its clusters afterwards. The error is the reason why it could not.
pub fn could_leave(seen: &Observed, clusters: &BTreeSet<String>) -> Result<Vec<Target>, String> {
    leave(seen, clusters).map(|it| it.targets)
}

/// Like [`could_leave`], with the whole decision.
pub fn leave(seen: &Observed, clusters: &BTreeSet<String>) -> Result<Decision, String> {
    let kept = || seen.binding.as_ref().and_then(last_policy);
    let (Some(template), Some(policy)) = (&seen.template, seen.policy.clone().or_else(kept)) else {
        return Err("no policy selects it".to_owned());
    };
    let withheld = policy.spec.withholding();
    if !withheld.is_empty() {
        return Err(format!("its policy has {}, so it places nothing", withheld.join(", ")));
    }
    let policy = state_in_force(seen, template, &policy).unwrap_or(policy);
    let moved_off = clusters.iter().map(|it| (it.clone(), "it failed".to_owned())).collect();
    let decided = plan(seen, template, &policy, &seen.clusters, &moved_off);
    if decided.follows {
        let why = if chooses(&policy.spec.placement) { FOLLOWS } else { RUNS_EVERYWHERE };
        return Err(why.to_owned());
    }
    if decided.reason != Reason::Success {
        return Err(decided.message);
    }
    let previous = previous(seen.binding.as_ref());
    let divided =
        policy.spec.placement.is_divided() && size::of(seen, template, &policy).replicas.is_some();
    let is_new = |it: &Target| !previous.contains_key(&it.name);
    if decided.targets.is_empty() || (!divided && !decided.targets.iter().any(is_new)) {
        return Err(RUNS_EVERYWHERE.to_owned());
    }
    Ok(decided)
}

/// The clusters of an object without pods, if its workloads had these. `None` unless it follows them.
pub fn follow_to(seen: &Observed, anchors: Anchors) -> Option<Vec<Target>> {
    let policy = seen.policy.clone().or_else(|| seen.binding.as_ref().and_then(last_policy))?;
    let mut seen = seen.clone();
    *seen.moving.anchors.as_mut()? = anchors.into();
    let decided = plan(&seen, seen.template.as_ref()?, &policy, &seen.clusters, &BTreeMap::new());
    decided.follows.then_some(decided.targets)
}

fn plan(
    seen: &Observed,
    template: &Value,
    policy: &Policy,
    clusters: &[Cluster],
    moved_off: &BTreeMap<String, String>,
) -> Decision {
    let labels = policies::labels(template);
    let placement = &policy.spec.placement;
    let binding = seen.binding.as_ref();
    let is_returning = returns(binding).next().is_some();
    let mode = if rebalance::is_due(binding) {
        Mode::Fresh
    } else if !is_returning
        && last_placement(binding).is_some_and(|it| has_same_rules(&it, placement, group(binding)))
    {
        Mode::SameRules
    } else {
        Mode::Steady
    };
    let earlier = rebalance::earlier_rules(binding, placement);
    let restored = handover::earlier_clusters(binding);
    let is_restored = restored.is_some();
    let last_move = binding.and_then(|it| it.spec.capacity_move.as_ref());
    let mut previous = restored.unwrap_or_else(|| before_return(previous(binding), last_move));
    returns(binding).for_each(|it| give_back(&mut previous, it, placement.is_divided()));
    let mut planned = policies::template(template, &labels);
    let size = size::of(seen, template, policy);
    planned.replicas = size.replicas;
    let is_unit = kogge_sync::pod::is_pod(template) || !size.components.is_empty();
    let is_one_replica = is_unit && counts_as_replica(placement, mode, previous.len());
    if is_one_replica {
        planned.replicas = Some(1);
        previous = previous.into_keys().map(|it| (it, 1)).collect();
    }
    let request = Request {
        template: &planned,
        placement: earlier.as_ref().unwrap_or(placement),
        clusters,
        is_narrowed: seen.is_narrowed,
        free: &|it| seen.available_replicas.get(&it.name).copied().unwrap_or(u32::MAX),
        previous: &previous,
        previous_group: group(binding).filter(|_| !is_returning),
        mode,
        moved_off,
        peers: &peers(seen, template, placement),
    };
    let mut decided = follow::decide(seen, &request)
        .or_else(|| follow_autoscalers(seen, &request))
        .or_else(|| unproven::avoid(&seen.moving.unproven, &request))
        .unwrap_or_else(|| plan_placement(&request));
    unproven::delay(seen, &request, &mut decided);
    spill::correct(seen, template, &request, &mut decided);
    for it in decided.targets.iter_mut().filter(|_| is_one_replica) {
        it.replicas = None;
    }
    // Running copies stay if no cluster fits, but a restored template has none.
    if is_restored && decided.reason != Reason::Success {
        decided.targets.clear();
    }
    decided
}

/// Takes the replicas that autoscalers have set as the shares, once the template has their sum. Fixed
/// weights still decide, unless they would remove a copy.
fn follow_autoscalers(seen: &Observed, request: &Request<'_>) -> Option<Decision> {
    let running = seen.replicas.autoscaled.as_ref().filter(|_| request.mode == Mode::SameRules)?;
    let has_sum =
        |shares: &BTreeMap<String, u32>| request.template.replicas == Some(shares.values().sum());
    if !has_sum(running) || has_sum(request.previous) {
        return None;
    }
    let by_weights = (!request.placement.is_divided_by_capacity()).then(|| plan_placement(request));
    let keeps_all = |decided: &Decision| {
        running.keys().all(|name| decided.targets.iter().any(|it| it.name == *name))
    };
    let as_they_run = || plan_placement(&Request { previous: running, ..*request });
    Some(by_weights.filter(keeps_all).unwrap_or_else(as_they_run))
}

/// Whether the planner places a Pod, or all components of a template, as one replica. Earlier
/// releases copied them to every cluster. These `copies` stay until the placement changes.
fn counts_as_replica(placement: &Placement, mode: Mode, copies: usize) -> bool {
    let has_earlier_copies = mode == Mode::SameRules && copies > 1;
    if placement.is_divided() { !has_earlier_copies } else { needs_capacity(placement) }
}

fn peers<'a>(seen: &'a Observed, template: &Value, placement: &Placement) -> Vec<&'a Peer> {
    if placement.workload_affinity.is_none() {
        return Vec::new();
    }
    let own = ObjectKey::of(template);
    seen.peers.values().filter(|(key, _)| *key != own).map(|(_, peer)| peer).collect()
}
