//! Writes one object, and records the result for drift, events and the history.

use kogge_engine::cache::Object;
use kogge_flux_core::destination::Admitted;
use kogge_flux_removal::record_return;
use kogge_model::object;
use serde_json::Value;

use super::{Applier, Done, Mode, Refused};
use crate::{
    changes::Change,
    inventory::{self, entry},
    item::Item,
    marks,
    memory::{LastApply, drift},
    resolve::refused,
};

const DRIFT_HEALED: &str = "DriftHealed";
const ENCRYPTED: &str = "Encrypted";
const UNKNOWN_VALUE: &str = "UnknownValue";

impl Applier<'_> {
    pub(super) async fn write(
        &self,
        admitted: &Admitted,
        item: &Item,
        mode: Mode,
        done: &mut Done,
    ) -> Result<(), Refused> {
        let key = &item.key;
        let old = self.to.get(key);
        if let Some(change) = self.memory.read(self.me, key, |it| drift(it, old.as_ref(), self.me))
        {
            done.events.push((true, DRIFT_HEALED, format!("{key}: {change}; restored from Git")));
        }
        for message in marks::invalid(&item.value) {
            done.events.push((true, UNKNOWN_VALUE, format!("{key}: {message}")));
        }
        done.events.extend(
            marks::ciphertext(&item.value).map(|it| (true, ENCRYPTED, format!("{key}: {it}"))),
        );
        let mut taken = None;
        if !mode.merge {
            let result = admitted.take_over(&item.resource, key).await;
            taken = result.map_err(|error| refused(&item.place, &item.value, &error))?;
        }
        // After a takeover, the hub's cache does not show the new owner of the replicas yet.
        let before = taken.as_ref().map(|it| it.live.clone()).or_else(|| self.to.value(key));
        let payload = self.payload(item, before.as_ref()).await;
        let live = match admitted.apply(&item.resource, &payload, before.as_ref()).await {
            Ok(live) => self.to.record(key, live),
            Err(error) => {
                let recreates = self.may_recreate(item, mode, &error).await;
                return Err(if recreates {
                    self.check_guard(item).await?;
                    self.delete_to_recreate(admitted, item, &error).await
                } else {
                    refused(&item.place, &item.value, &error)
                });
            }
        };
        if let Some(taken) = taken {
            let removed = taken.takeover.removed(&taken.live, &live);
            if !removed.is_empty() {
                let message = format!("{key}: removed {removed}, which is not in Git");
                done.events.push((true, DRIFT_HEALED, message));
            }
        }
        if self.to.is_on_hub(key) {
            if object::is_deleting(&live)
                && !inventory::entries(self.kustomization).contains(&entry(&live))
            {
                record_return(self.hub, &live)
                    .await
                    .map_err(|it| refused(&item.place, &item.value, &it))?;
            }
            done.written = done.written.max(object::resource_version(&live).parse().unwrap_or(0));
        }
        self.record_change(item, old.as_ref(), &live);
        self.memory.record(self.me, key.clone(), LastApply::new(item.manifest(), &live, None));
        Ok(())
    }

    /// Records an apply for the history. Applying the same manifest again only heals drift.
    fn record_change(&self, item: &Item, old: Option<&Object>, live: &Value) {
        let heals_drift = self.memory.read(self.me, &item.key, |known| match known {
            Some(known) => known.has_manifest(item.manifest()),
            None => self.already_applied.contains(entry(&item.value).id.as_str()),
        });
        if !heals_drift && let Some(change) = Change::between(old.map(Object::value), live) {
            self.changes.add(self.me, live, change);
        }
    }
}
