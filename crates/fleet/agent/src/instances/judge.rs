//! Judges one object of an instance, by the rules that judge works. No IO.

use jiff::Timestamp;
use kogge_api::flux::{LiveHealth, LiveObject};
use kogge_health::{FleetRules, KindChecks};
use kogge_model::{ObjectKey, object, text::shorten};
use kogge_sync::{
    fault::{self, Fault},
    inventory::Id,
    live::{self, Watchlist},
};
use serde_json::Value;

/// The longest message about one object, in characters.
const MAX_MESSAGE: usize = 500;

/// The instance's own rules come before those of the fleet.
#[derive(Default)]
pub(super) struct Rules {
    own: KindChecks,
    fleet: FleetRules,
}

impl Rules {
    /// The hub reports a rule that does not compile.
    pub fn compile(list: &Watchlist) -> Self {
        Self {
            own: KindChecks::compile(&list.rules).unwrap_or_default(),
            fleet: FleetRules::of_yaml(&list.fleet_rules),
        }
    }

    /// Whether a tenant may have written the rule, whose expressions may take seconds.
    pub fn is_own(&self, key: &ObjectKey) -> bool {
        self.own.get(key).is_some()
    }

    pub fn judge(&self, live: &Value, fault: Option<&Fault>, now: Timestamp) -> LiveObject {
        let key = ObjectKey::of(live);
        let (health, message) = self.fleet.rate(self.own.get(&key), live, fault, now);
        let (ready, replicas) = fault::pods(live).unzip();
        LiveObject { ready, replicas, images: live::images(live), ..entry(&key, health, &message) }
    }
}

pub(super) fn entry(key: &ObjectKey, health: LiveHealth, message: &str) -> LiveObject {
    let id = Id::of_key(key).to_string();
    LiveObject { id, health, message: shorten(message, MAX_MESSAGE), ..LiveObject::default() }
}

/// Whether the hub gets an object also while that is healthy.
pub(super) fn is_listed(key: &ObjectKey, judged: &LiveObject) -> bool {
    judged.health != LiveHealth::Healthy
        || !judged.images.is_empty()
        || object::pod_template_path(&key.group, &key.kind).is_some()
}
