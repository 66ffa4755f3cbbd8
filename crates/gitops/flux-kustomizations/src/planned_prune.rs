//! Decides a prune in the hub's copy, for a plan.
//!
//! No status changes in the copy, so each owner of the planned commit looks as if it had yet to run. Their
//! two renders show what the commit will really do to them.

use std::collections::BTreeSet;

use kogge_api::kind::KUSTOMIZATION;
use kogge_flux_core::destination::Destination;
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::{kinds::is_kogges, owner::Owner};
use kogge_sync::removal::{self, Candidate, Fate, OtherOwner, Progress, Removal};
use serde_json::Value;

use super::KustomizationController;

/// The effect of a planned change on another owner.
enum Effect {
    Adds,
    /// With the namespaces of its next objects.
    Changes(BTreeSet<String>),
    /// The owner is up to date and stays so, or goes.
    None,
    Unknown,
}

impl KustomizationController {
    /// `live` reads the hub itself.
    pub(super) async fn planned_fates(
        &self,
        live: &Self,
        to: &Destination,
        mut facts: Removal,
        objects: &[Candidate],
    ) -> Vec<Fate> {
        let mut affected = BTreeSet::new();
        for other in &mut facts.others {
            match self.effect_on(live, to, other).await {
                Effect::Adds => other.progress = Progress::New,
                Effect::Changes(namespaces) => {
                    other.progress = Progress::Changed;
                    other.namespaces = namespaces;
                }
                Effect::None => other.progress = Progress::Unchanged,
                Effect::Unknown => continue,
            }
            affected.insert(other.key.clone());
        }
        let planned = removal::plan(&facts, &affected, objects);
        let warnings = objects.iter().zip(&planned).filter_map(|(object, planned)| {
            Some((to.owner().clone(), planned.warning(&object.key)?))
        });
        locks::lock(&self.planned_warnings).extend(warnings);
        planned.into_iter().map(|planned| planned.fate).collect()
    }

    /// The warnings about the data that the runs of a plan leave, each with its Kustomization.
    pub fn take_warnings(&self) -> BTreeSet<(ObjectKey, removal::Warning)> {
        std::mem::take(&mut locks::lock(&self.planned_warnings))
    }

    async fn effect_on(&self, live: &Self, to: &Destination, other: &OtherOwner) -> Effect {
        let key = &other.key;
        let is_planned = self.hub.cache.get(key).is_some_and(|stored| !stored.is_deleting());
        let present = match (Owner::find(&live.hub.cache, key), is_planned) {
            (None, true) => return Effect::Adds,
            (None, false) => return Effect::Unknown,
            (Some(_), false) => return Effect::None,
            (Some(present), true) => present,
        };
        let is_rendered = KUSTOMIZATION.matches(key) && !self.is_parent(key);
        if other.progress != Progress::Behind || !is_rendered {
            return Effect::Unknown;
        }
        let (Some(before), Some(after)) =
            (live.rendered_by(key).await, self.rendered_by(key).await)
        else {
            return Effect::Unknown;
        };
        if before.iter().map(|old| &old.value).eq(after.iter().map(|new| &new.value)) {
            return if object::is_ready(&present.stored) { Effect::None } else { Effect::Unknown };
        }
        // A guessed namespace would be a doubt that hides a deletion, so objects of unknown kinds do not count.
        let manifests: Vec<Value> = after.iter().map(|new| new.value.clone()).collect();
        let located = to.locate(manifests, "default").await.into_iter().flatten();
        let keys = located.map(|(_, manifest)| ObjectKey::of(&manifest));
        Effect::Changes(keys.filter(|key| !is_kogges(key)).map(|key| key.namespace).collect())
    }
}
