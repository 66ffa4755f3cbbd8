//! The fleet's own rules of health, compiled once for each revision of their ConfigMap.

use std::sync::Mutex;

use kogge_engine::cache::Cache;
use kogge_health::{FleetRules, config_map};
use kogge_model::locks;

#[derive(Default)]
pub struct StoredRules(Mutex<(u64, FleetRules)>);

impl StoredRules {
    pub fn get(&self, cache: &Cache) -> FleetRules {
        let Some(stored) = cache.get(&config_map()) else { return FleetRules::default() };
        let mut compiled = locks::lock(&self.0);
        let (revision, rules) = &mut *compiled;
        if *revision != stored.revision {
            // Admission refuses such a ConfigMap, but an older release may have stored it.
            *rules = FleetRules::read(&stored.value(), false).unwrap_or_else(|error| {
                tracing::warn!(target: "kogge_hub::state::health", object = %config_map(), error, "could not read the health rules");
                FleetRules::default()
            });
            *revision = stored.revision;
        }
        rules.clone()
    }
}
