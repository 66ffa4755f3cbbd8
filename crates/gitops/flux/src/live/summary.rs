//! Sums the health of instances: for the instance that has written them, and for their parent.

use kogge_api::{
    flux::{Instance, LiveHealth},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    text::{count, list},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::Verdict;
use crate::{context::Context, lineage};

const MOST_NAMED: usize = 5;

/// The stored health of an instance.
fn stored(instance: &Value) -> (LiveHealth, &str) {
    LiveHealth::of(instance).unwrap_or((LiveHealth::ReportPending, "it has not reported yet"))
}

/// An instance is as healthy as the worst of the instances that it has written.
pub(super) fn with_results(hub: &Context, instance: &Value, own: Verdict) -> Verdict {
    let me = ObjectKey::of(instance);
    let entries = items(instance, "/status/inventory/entries").iter();
    let keys = entries.filter_map(|it| Id::parse(text(it, "/id"))).map(|it| it.key());
    let mut keys: Vec<_> = keys
        .filter(|it| *it != me && (KUSTOMIZATION.matches(it) || HELM_RELEASE.matches(it)))
        .collect();
    if !keys.is_empty() {
        // In a circle of instances, each would keep the fault of the other for ever.
        let writers: Vec<_> = lineage::writers(hub, instance).collect();
        keys.retain(|it| !writers.contains(it));
    }
    let children = keys.iter().filter_map(|it| hub.cache.value(it));
    // A suspended instance may never run.
    let children: Vec<_> = children
        .filter(|it| it["spec"]["suspend"] != true || stored(it).0 != LiveHealth::ReportPending)
        .collect();
    let worst = children.iter().rev().max_by_key(|it| stored(it).0);
    let Some(worst) = worst.filter(|it| stored(it).0 > own.health) else { return own };
    let (health, message) = stored(worst);
    // The message of a fault names its object.
    let message = if health >= LiveHealth::Progressing {
        message.to_owned()
    } else {
        let name = object::name(worst);
        format!("{} {}/{name}: {message}", text(worst, "/kind"), object::namespace(worst))
    };
    Verdict { health, message, ..own }
}

/// A parent is as healthy as its worst instance. `None` without instances.
pub(super) fn of_parent(hub: &Context, parent: &Value) -> Option<Verdict> {
    let instances = lineage::instances(&hub.cache, &ObjectKey::of(parent));
    // A suspended instance stays for the return of a cluster that has left.
    let clusters = hub.fleet.clusters();
    let mut all: Vec<_> = instances
        .iter()
        .filter_map(|it| Some((Instance::of(it)?.cluster, stored(it))))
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
