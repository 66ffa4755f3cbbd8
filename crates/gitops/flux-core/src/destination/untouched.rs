//! Spares a cluster the reads of an instance that has nothing to do.
//!
//! After a run that has read its objects, the hub keeps their fingerprint. While the agent reports the same
//! one and the instance has the same inputs, another read would find nothing new.

use std::{sync::atomic::Ordering, time::Duration};

use kogge_api::flux::{Instance, LiveHealth};
use kogge_model::{
    ObjectKey, locks, object,
    well_known::{HELM_RELEASE_NAME, KUSTOMIZATION_NAME},
};
use kogge_owners::owner::Owner;
use kogge_sync::{
    canonical,
    live::{Fingerprint, Sight},
};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Destination;
use crate::{checks::Check, leaving::is_leaving, live};

/// No fingerprint shows that a ServiceAccount has lost its rights, so the objects are read this often.
const LONGEST_TRUST: Duration = Duration::from_hours(1);

/// A hash of all that decides on an instance's objects. `content` stands for their manifests.
#[derive(Clone, Debug)]
pub struct Inputs(String);

impl Destination {
    /// `None` unless the owner is an instance.
    pub fn inputs_of(&self, owner: &Owner, content: &str) -> Option<Inputs> {
        self.cluster()?;
        let is_leaving = is_leaving(&self.hub, owner);
        let metadata = &owner.metadata;
        let all =
            json!([metadata.uid, metadata.generation, self.identity.user(), is_leaving, content]);
        Some(Inputs(canonical::hash(all.to_string().as_bytes())))
    }

    /// Whether neither the inputs nor the objects have changed since [`Self::record_check`].
    pub fn is_untouched(&self, inputs: &Inputs) -> bool {
        let sight = self.cluster().map(|it| self.hub.fleet.sight(it, &self.owner));
        let Some(Sight::Report(report)) = sight else { return false };
        locks::lock(&self.hub.checks.0).get(&self.owner).is_some_and(|last| {
            last.inputs == inputs.0
                && Some(last.fingerprint) == report.fingerprint
                && last.time.elapsed() < LONGEST_TRUST
        })
    }

    /// Whether the agent reports that all objects of the owner's last run are healthy.
    pub fn is_reported_healthy(&self, owner: &Owner) -> bool {
        live::of_instance(&*self.hub.fleet, &self.hub.cache, owner).health == LiveHealth::Healthy
    }

    /// Whether the agent still has the objects to repair. An answer counts for the time `lasts`.
    pub async fn is_still_published(&self, lasts: Duration) -> bool {
        let checks = &self.hub.checks.0;
        let is_recent = |last: &Check| last.published_at.elapsed() < lasts;
        if locks::lock(checks).get(&self.owner).is_some_and(is_recent) {
            return true;
        }
        let exists = self.published(&self.owner).await.is_ok_and(|it| it.is_some());
        if let Some(last) = locks::lock(checks).get_mut(&self.owner).filter(|_| exists) {
            last.published_at = Instant::now();
        }
        exists
    }

    /// Keeps this run from counting as a check. Call it if a verdict rests on more than the owner's objects.
    pub fn check_again(&self) {
        self.is_check_partial.store(true, Ordering::Relaxed);
    }

    /// Records that these objects, as this run has loaded or written them, need no change.
    pub fn record_check(&self, inputs: Inputs, keys: impl Iterator<Item = ObjectKey>) {
        if self.is_check_partial.load(Ordering::Relaxed) {
            return;
        }
        let loaded = keys.filter(|key| !self.is_on_hub(key)).filter_map(|key| self.value(&key));
        let each = loaded.map(|live| Fingerprint::of(&self.with_plain_names(live)));
        let now = Instant::now();
        let fingerprint = Fingerprint::of_all(each);
        let check = Check { inputs: inputs.0, fingerprint, time: now, published_at: now };
        locks::lock(&self.hub.checks.0).insert(self.owner.clone(), check);
    }

    /// Undoes [`Self::with_hub_names`].
    fn with_plain_names(&self, mut live: Value) -> Value {
        let suffix = Instance::name_on_hub("", self.cluster().unwrap_or_default());
        for label in [KUSTOMIZATION_NAME, HELM_RELEASE_NAME] {
            if let Some(name) = object::label(&live, label).and_then(|it| it.strip_suffix(&suffix))
            {
                live["metadata"]["labels"][label] = name.to_owned().into();
            }
        }
        live
    }
}

/// Shortens the interval of an instance by up to a tenth, so that instances which began together drift apart.
pub fn with_jitter(owner: &ObjectKey, interval: Duration) -> Duration {
    let hash = canonical::hash(owner.to_string().as_bytes());
    let share = u32::from_str_radix(&hash[..2], 16).unwrap_or_default();
    interval.saturating_sub(interval / 2560 * share)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use kogge_api::kind::KUSTOMIZATION;

    use super::*;

    #[test]
    fn intervals_of_instances_differ_and_never_grow() {
        let interval = Duration::from_mins(10);
        let keys = (0..50).map(|it| KUSTOMIZATION.key("shop", &format!("web.c{it}")));
        let all: BTreeSet<Duration> = keys.map(|it| with_jitter(&it, interval)).collect();
        assert!(all.len() > 30 && all.iter().all(|it| (interval * 9 / 10..=interval).contains(it)));
    }
}
