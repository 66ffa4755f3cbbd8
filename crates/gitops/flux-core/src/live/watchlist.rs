//! The objects of an instance that its agent has to watch.

use kogge_api::{ConditionStatus, condition};
use kogge_engine::cache::Cache;
use kogge_health::{FleetRules, is_custom};
use kogge_owners::{kinds, owner::Owner};
use kogge_sync::{canonical, inventory, live::Watchlist};
use serde_json::{Value, json};

pub(super) fn of(cache: &Cache, instance: &Owner) -> Watchlist {
    let mut entries = Vec::new();
    let mut has_custom = false;
    for entry in instance.entries() {
        // Flux's kinds are instances on the hub.
        if let Some(key) = inventory::key(entry).filter(|key| !kinds::runs_on_hub(cache, key)) {
            has_custom |= is_custom(&key);
            entries.push(entry.clone());
        }
    }
    let config = cache.value(&kogge_health::config_map()).filter(|_| has_custom);
    let mut list = Watchlist {
        stamp: String::new(),
        entries,
        is_open: is_changing(instance) || has_failed(instance),
        is_changing: is_changing(instance),
        rules: instance.health_rules(),
        fleet_rules: config.as_ref().map_or("", FleetRules::yaml).into(),
    };
    let content = json!([list, results(instance), instance.metadata.uid]).to_string();
    canonical::hash(content.as_bytes())[..16].clone_into(&mut list.stamp);
    list
}

/// The fields of a status that change when a run has changed objects.
fn results(owner: &Owner) -> Value {
    let status = &owner.status;
    // A commit that renders the same objects changes no health.
    if let Some(applied) = status.applied.as_ref().filter(|_| !owner.is_release()) {
        let attempted = &status.last_attempted_revision;
        let partly_applied = (*attempted != applied.revision).then_some(attempted);
        return json!([status.observed_generation, applied.digest, partly_applied]);
    }
    let latest = status.history.first().cloned().unwrap_or_default();
    json!([
        status.observed_generation,
        status.last_applied_revision,
        status.last_attempted_revision,
        latest.version,
        latest.status
    ])
}

/// The inventory of a release is that of Helm's last run, so it is outdated during the next one.
fn is_changing(instance: &Owner) -> bool {
    let ready = instance.condition(condition::READY);
    let is_running = ready.is_some_and(|ready| ready.status == ConditionStatus::Unknown);
    instance.is_deleting() || instance.is_release() && is_running
}

/// After a failed upgrade, the workloads of the revision before may still run.
fn has_failed(instance: &Owner) -> bool {
    let latest = instance.status.history.first();
    instance.is_release() && latest.is_some_and(|latest| !latest.is_deployed())
}
