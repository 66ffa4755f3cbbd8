//! Sums the health of instances: for the instance that has written them, and for their parent.

use kogge_api::{argo::runs_set, condition, flux::LiveHealth, reason};
use kogge_model::{
    ObjectKey,
    object::{self, text},
    text::{count, list, shorten},
};
use kogge_owners::{
    lineage,
    owner::{Owner, is_owner},
    place::{Outline, Place},
};
use serde_json::Value;

use super::Verdict;
use crate::{context::Context, programs};

const MOST_NAMED: usize = 5;
/// The characters of a failed instance's message that its writer quotes.
const MAX_QUOTED: usize = 500;
/// These reasons are no failure of a run. The live health is newer than a health check.
const PASSING: [&str; 3] =
    [reason::SOURCE_NOT_READY, reason::HEALTH_CHECK_FAILED, condition::PRUNE_HELD];
const UNREPORTED: (LiveHealth, &str) = (LiveHealth::ReportPending, "it has not reported yet");

/// The stored health of an instance. As in Argo CD, an ApplicationSet does not have that of its Applications.
fn stored(instance: &Value) -> (LiveHealth, &str) {
    if runs_set(instance) {
        return (LiveHealth::Healthy, "");
    }
    LiveHealth::of(instance).unwrap_or(UNREPORTED)
}

/// The health of an instance for its writer. Its objects may be healthy in an old version, while its
/// last run has failed.
pub(super) fn as_result(instance: &Value) -> (LiveHealth, String) {
    let (health, message) = stored(instance);
    let ready = object::condition(instance, condition::READY).filter(|it| it["status"] == "False");
    let failure = ready.filter(|found| {
        let why = text(found, "/reason");
        !reason::is_wait(why) && !PASSING.contains(&why) && instance["spec"]["suspend"] != true
    });
    let name = object::name(instance);
    let title = format!("{} {}/{name}", text(instance, "/kind"), object::namespace(instance));
    match failure {
        Some(it) if !health.is_fault() => {
            (LiveHealth::Failed, format!("{title}: {}", shorten(text(it, "/message"), MAX_QUOTED)))
        }
        // The message of a fault names its object.
        _ if health >= LiveHealth::Progressing => (health, message.to_owned()),
        _ => (health, format!("{title}: {message}")),
    }
}

/// An instance is as healthy as the worst of the instances that it has written.
pub(super) fn with_results(hub: &Context, instance: &Owner, own: Verdict) -> Verdict {
    let mut keys: Vec<_> =
        instance.objects().filter(|key| *key != instance.key && is_owner(key)).collect();
    if !keys.is_empty() {
        // In a circle of instances, each would keep the fault of the other for ever.
        let writers: Vec<_> = lineage::writers(&hub.cache, &instance.stored).collect();
        keys.retain(|it| !writers.contains(it));
    }
    let children =
        keys.iter().filter_map(|it| hub.cache.unmanaged(it)).filter(|it| !programs::is_held(it));
    // A suspended instance may never run.
    let children = children
        .filter(|it| it["spec"]["suspend"] != true || stored(it).0 != LiveHealth::ReportPending);
    let worst = children.map(|it| as_result(&it)).rev().max_by_key(|(health, _)| *health);
    match worst.filter(|(health, _)| *health > own.health) {
        Some((health, message)) => Verdict { health, message, ..own },
        None => own,
    }
}

/// A parent is as healthy as its worst instance. `None` without instances.
pub(super) fn of_parent(hub: &Context, key: &ObjectKey) -> Option<Verdict> {
    let named = hub.cache.with_prefix(&lineage::key_on("", key), |_| true);
    let instances: Vec<_> = named.iter().map(Outline::of).collect();
    // A suspended instance stays for the return of a cluster that has left.
    let clusters = hub.fleet.clusters();
    let mut all: Vec<_> = instances
        .iter()
        .filter(|it| it.parent.as_ref() == Some(&key.name))
        .filter_map(|instance| {
            let Place::Cluster(cluster) = &instance.place else { return None };
            let health = instance.health.as_ref().map(|(health, why)| (*health, why.as_str()));
            Some((cluster.as_str(), health.unwrap_or(UNREPORTED)))
        })
        .filter(|(cluster, _)| clusters.binary_search_by_key(cluster, |it| &it.name).is_ok())
        .collect();
    all.sort_by_key(|(_, (health, _))| std::cmp::Reverse(*health));
    let (cluster, (health, cause)) = *all.first()?;
    let others: Vec<&str> = all
        .iter()
        .filter(|(_, (it, _))| *it > LiveHealth::Pending)
        .map(|(name, _)| *name)
        .collect();
    let mut message =
        format!("healthy on {} of {}", all.len() - others.len(), count(all.len(), "cluster"));
    if let Some((_, others)) = others.split_first() {
        message.push_str(&format!("; {cluster}: {cause}"));
        if !others.is_empty() {
            message.push_str(&format!("; also not healthy: {}", list(others, MOST_NAMED)));
        }
    }
    Some(Verdict::new(health, &message))
}
