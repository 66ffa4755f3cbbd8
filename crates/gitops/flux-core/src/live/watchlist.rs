//! The objects of an instance that its agent has to watch.

use kogge_api::{
    condition,
    flux::{HealthCheckExpr, InventoryEntry},
    kind::HELM_RELEASE,
};
use kogge_engine::cache::Cache;
use kogge_health::{FleetRules, is_custom};
use kogge_model::object::{self, items};
use kogge_owners::kinds;
use kogge_sync::{canonical, inventory, live::Watchlist};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// The fields of a status that change when a run has changed objects.
const RESULTS: [&str; 5] = [
    "/status/observedGeneration",
    "/status/lastAppliedRevision",
    "/status/lastAttemptedRevision",
    "/status/history/0/version",
    "/status/history/0/status",
];

pub(super) fn of(cache: &Cache, instance: &Value) -> Watchlist {
    let stored = items(instance, "/status/inventory/entries").iter();
    let mut entries = Vec::new();
    let mut has_custom = false;
    for entry in stored.filter_map(|it| InventoryEntry::deserialize(it).ok()) {
        // Flux's kinds are instances on the hub.
        if let Some(key) = inventory::key(&entry).filter(|it| !kinds::runs_on_hub(cache, it)) {
            has_custom |= is_custom(&key);
            entries.push(entry);
        }
    }
    let config = cache.value(&kogge_health::config_map()).filter(|_| has_custom);
    let mut list = Watchlist {
        stamp: String::new(),
        entries,
        is_open: is_changing(instance) || has_failed(instance),
        is_changing: is_changing(instance),
        rules: Vec::<HealthCheckExpr>::deserialize(&instance["spec"]["healthCheckExprs"])
            .unwrap_or_default(),
        fleet_rules: config.as_ref().map_or("", FleetRules::yaml).into(),
    };
    let results = RESULTS.map(|it| instance.pointer(it));
    let content = json!([list, results, object::uid(instance)]).to_string();
    canonical::hash(content.as_bytes())[..16].clone_into(&mut list.stamp);
    list
}

/// The inventory of a release is that of Helm's last run, so it is outdated during the next one.
fn is_changing(instance: &Value) -> bool {
    let ready = object::condition(instance, condition::READY);
    let is_running = ready.is_some_and(|it| it["status"] == "Unknown");
    object::is_deleting(instance) || instance["kind"] == HELM_RELEASE.name && is_running
}

/// After a failed upgrade, the workloads of the revision before may still run.
fn has_failed(instance: &Value) -> bool {
    let latest = items(instance, "/status/history").first();
    instance["kind"] == HELM_RELEASE.name && latest.is_some_and(|it| it["status"] != "deployed")
}
