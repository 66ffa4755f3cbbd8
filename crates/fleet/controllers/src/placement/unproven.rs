//! Keeps moving replicas off clusters whose staged revision has not passed.
//!
//! A failover and a drain choose other clusters. A planned move waits, since its replicas can stay.

use std::{collections::BTreeSet, time::Duration};

use kogge_api::{
    rollout::Phase,
    work::{BindingSpec, rating},
};
use kogge_model::{ObjectKey, text::list, well_known::CORDON_TAINT};
use kogge_placement::{
    Cluster, Decision, Mode, Reason, Request, Target,
    cluster::Taint,
    decide,
    filter::Omitted,
    surplus::Shares,
    webster::{Party, Tie, divide},
};
use kogge_state::{ahead::Ahead, context::Context, templates};

use super::{binding::previous, observed::Observed};

/// The time between two checks of a planned move that waits.
pub(super) const CHECK: Duration = Duration::from_secs(5);

const MOST_NAMED: usize = 5;

/// Finds the clusters that have a newer revision of a workload than others, and no healthy copy of it.
/// During a move, a cluster that holds the workload after a recovery counts too, since it would start nothing.
pub(super) fn observe(hub: &Context, key: &ObjectKey, seen: &Observed) -> BTreeSet<String> {
    let find = || {
        let binding = seen.binding.as_ref().filter(|it| it.spec.replicas.is_some())?;
        let staging = hub.works.staging(key)?;
        let behind = staging.copies.values().filter(|it| it.waits.is_some());
        let older = behind.map(|it| it.revision).max()?;
        let rollout = hub.rollouts.get(&staging.rollout).filter(|it| !it.is_for_windows())?;
        let is_unproven = |cluster: &&Cluster| {
            let mut items = binding.status.aggregated_status.iter();
            let has_failed = match items.find(|it| it.cluster_name == cluster.name) {
                Some(copy) => copy.health != rating::HEALTHY,
                None => rollout.status.phase == Phase::Stopped,
            };
            has_failed && rollout.revision_on(cluster) > Some(older)
        };
        Some(seen.clusters.iter().filter(is_unproven).map(|it| it.name.clone()).collect())
    };
    let mut found: BTreeSet<String> = find().unwrap_or_default();
    if seen.binding.as_ref().is_some_and(|it| !it.spec.graceful_eviction_tasks.is_empty()) {
        let holds =
            |cluster: &&Cluster| Ahead::stored(hub, &cluster.name).is_some_and(|it| it.holds(key));
        let ahead = seen.clusters.iter().filter(holds);
        found.extend(ahead.map(|it| it.name.clone()));
    }
    found
}

/// Decides as if these clusters were cordoned. `None` if nothing moves, or no other cluster has space.
pub(super) fn avoid(unproven: &BTreeSet<String>, request: &Request<'_>) -> Option<Decision> {
    let moves = request.moved_off.keys().any(|it| request.previous.contains_key(it));
    if unproven.is_empty() || !moves {
        return None;
    }
    let mut clusters = request.clusters.to_vec();
    for cluster in clusters.iter_mut().filter(|it| unproven.contains(&it.name)) {
        let cordon = Taint { effect: "NoSchedule".to_owned(), ..Taint::evicting(CORDON_TAINT) };
        cluster.taints.push(cordon);
    }
    let mut decided = decide(&Request { clusters: &clusters, ..*request });
    for (_, why) in decided.omitted.iter_mut().filter(|(name, _)| unproven.contains(*name)) {
        if matches!(why, Omitted::Tainted(_)) {
            *why = Omitted::UnprovenRevision;
        }
    }
    (decided.reason == Reason::Success).then_some(decided)
}

/// Takes back a planned move to such a cluster. Scaling passes, and so does the return after a drain,
/// which has waited for a ready copy already.
pub(super) fn delay(seen: &Observed, request: &Request<'_>, decided: &mut Decision) {
    let unproven = &seen.moving.unproven;
    let Some(binding) = seen.binding.as_ref().filter(|_| !unproven.is_empty()) else { return };
    let before = previous(Some(binding));
    let may_stay = |name: &String| {
        let cluster = seen.clusters.iter().find(|it| it.name == *name);
        !request.moved_off.contains_key(name) && cluster.is_some_and(|it| !it.deleting)
    };
    let is_planned = decided.reason == Reason::Success
        && (request.mode != Mode::SameRules || binding.spec.replicas == request.template.replicas)
        && before == *request.previous
        && before.keys().all(may_stay);
    let before = scaled(before, &binding.spec, request.template.replicas.unwrap_or(0));
    let share_of = |name: &String| decided.targets.iter().find(|it| it.name == *name)?.replicas;
    let loses = before.iter().any(|(name, share)| share_of(name) < Some(*share));
    let gaining: Vec<&String> =
        unproven.iter().filter(|it| share_of(it) > before.get(*it).copied()).collect();
    if !is_planned || !loses || gaining.is_empty() {
        return;
    }
    decided.reason = Reason::Unschedulable;
    decided.message = format!(
        "the replicas stay where they are until the staged revision is healthy on {}, or is undone",
        list(gaining, MOST_NAMED)
    );
    decided.omitted.retain(|name, _| !before.contains_key(name));
    let targets = before.into_iter().map(|(name, share)| Target { name, replicas: Some(share) });
    decided.targets = targets.collect();
}

/// The shares of a binding, in the same proportion for another total.
fn scaled(shares: Shares, binding: &BindingSpec, total: u32) -> Shares {
    if !templates::is_divided(binding) {
        return shares.into_keys().map(|it| (it, total)).collect();
    }
    let parties: Vec<_> =
        shares.iter().map(|(name, share)| Party { name, votes: (*share).into() }).collect();
    let seats = divide(total.into(), &parties, Tie::of(&binding.resource.uid));
    let seats = seats.into_iter().map(|it| u32::try_from(it).unwrap_or(total));
    shares.into_keys().zip(seats).filter(|(_, share)| *share > 0).collect()
}
