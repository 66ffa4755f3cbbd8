//! Finds the parents that a version of the hub gets from Applications of Argo CD.
//!
//! The copy of a plan runs no instance and no controller of Applications, so it lacks the parents that
//! these would write, and still has those that they would delete.

use kogge_api::{
    argo::{APPLICATION, Definition},
    flux::{Instance, KustomizationSpec},
    kind::KUSTOMIZATION,
};
use kogge_flux_core::context::Versions;
use kogge_flux_kustomizations::deletes_objects;
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    kinds,
    lineage::{MAX_DEPTH, kustomization_of},
};
use serde::Deserialize as _;
use serde_json::Value;

use super::side::{Expanded, Replaced, Side};
use crate::applications::{is_derived_from, kustomization_for};

impl Side {
    /// Fills [`Side::replaced`]. A rollout's revisions have their own parents.
    pub async fn follow_applications(&mut self, versions: Versions) {
        if versions == Versions::Staged || !kinds::runs_applications(&self.hub.cache) {
            return;
        }
        let of_users = self.of_users();
        self.replaced = of_users.clone();
        for _ in 0..MAX_DEPTH {
            let mut results = Vec::new();
            let (roots, _) = self.roots(versions);
            for owners in roots.into_values() {
                results.push(self.expand(owners, None).await);
            }
            let mut next = self.of_instances(&results);
            next.extend(of_users.clone());
            if next == self.replaced {
                return;
            }
            self.replaced = next;
        }
    }

    fn of_users(&self) -> Replaced {
        let cache = &self.hub.cache;
        let stored = cache.values(KUSTOMIZATION.group, KUSTOMIZATION.name);
        let derived = stored.iter().filter(|it| is_derived_from(it, APPLICATION));
        let mut all: Replaced = derived.map(|it| (ObjectKey::of(it), None)).collect();
        for application in cache.values(APPLICATION.group, APPLICATION.name) {
            let key =
                KUSTOMIZATION.key(object::namespace(&application), object::name(&application));
            let is_free = all.contains_key(&key) || cache.get(&key).is_none();
            if is_free
                && !object::is_deleting(&application)
                && !is_derived_from(&application, KUSTOMIZATION)
            {
                let parent = kustomization_for(&application).ok().or_else(|| cache.value(&key));
                all.insert(key, parent);
            }
        }
        all
    }

    fn of_instances(&self, results: &[Expanded]) -> Replaced {
        let cache = &self.hub.cache;
        let is_parent = |it: &Value| Definition::of(it).is_some() && Instance::of(it).is_none();
        let read = |it: &Value| KustomizationSpec::deserialize(&it["spec"]).unwrap_or_default();
        let is_dropped = |parent: &Value| {
            let writer = kustomization_of(parent).and_then(|it| cache.value(&it));
            let Some(writer) = writer.filter(|it| Instance::of(it).is_some()) else { return false };
            match results.iter().find_map(|it| it.owners.get(&ObjectKey::of(&writer))) {
                Some(planned) => planned.failure.is_none() && read(&planned.manifest).prune,
                // An unknown result of the writer's own writer removes nothing.
                None => deletes_objects(&read(&writer)) && !has_failure(results, &writer),
            }
        };
        let stored = cache.values(KUSTOMIZATION.group, KUSTOMIZATION.name);
        let dropped = stored.iter().filter(|it| is_parent(it) && is_dropped(it));
        let mut all: Replaced = dropped.map(|it| (ObjectKey::of(it), None)).collect();
        let rendered =
            results.iter().flat_map(|it| &it.objects).filter(|(_, (_, it))| is_parent(it));
        all.extend(rendered.map(|(key, (_, it))| (key.clone(), Some(it.clone()))));
        all
    }
}

fn has_failure(results: &[Expanded], instance: &Value) -> bool {
    let writer = kogge_owners::lineage::writer(instance);
    let mut owners = results.iter().filter_map(|it| it.owners.get(writer.as_ref()?));
    owners.any(|it| it.failure.is_some())
}
