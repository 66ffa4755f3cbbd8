//! Finds the parents that a version of the hub gets from Applications and ApplicationSets of Argo CD.
//!
//! The copy of a plan runs no instance and no controller of Applications, so it lacks the parents that
//! these would write, and still has those that they would delete.

use kogge_api::{
    argo::{APPLICATION, APPLICATION_SET, Definition, runs_either, runs_set},
    condition::PRUNE_HELD,
    flux::{Instance, Kustomization, KustomizationSpec},
    kind::KUSTOMIZATION,
};
use kogge_argo::set::{convert::kustomization_name, is_created_only};
use kogge_engine::cache::Cache;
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
use crate::applications::{is_derived_from, kustomization_for, kustomization_for_set};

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
            self.add_generated(&mut next).await;
            if next == self.replaced {
                return;
            }
            self.replaced = next;
        }
    }

    fn of_users(&self) -> Replaced {
        let cache = &self.hub.cache;
        let kinds = [APPLICATION, APPLICATION_SET];
        let stored = cache.values(KUSTOMIZATION.group, KUSTOMIZATION.name);
        let derived =
            stored.iter().filter(|it| kinds.iter().any(|kind| is_derived_from(it, *kind)));
        let mut all: Replaced = derived.map(|it| (ObjectKey::of(it), None)).collect();
        for own in kinds.iter().flat_map(|it| cache.values(it.group, it.name)) {
            let (name, converted) = if own["kind"] == APPLICATION.name {
                (object::name(&own).to_owned(), kustomization_for(&own))
            } else {
                (kustomization_name(object::name(&own)), kustomization_for_set(&own))
            };
            let key = KUSTOMIZATION.key(object::namespace(&own), &name);
            let is_free = all.contains_key(&key) || cache.get(&key).is_none();
            if is_free && !object::is_deleting(&own) && !is_derived_from(&own, KUSTOMIZATION) {
                let parent = converted.ok().or_else(|| cache.value(&key));
                all.insert(key, parent);
            }
        }
        all
    }

    /// Adds the parents that ApplicationSets write and delete. A set that fails keeps its parents.
    async fn add_generated(&mut self, replaced: &mut Replaced) {
        let hub = self.hub.clone();
        let stored = hub.cache.values(KUSTOMIZATION.group, KUSTOMIZATION.name);
        let live = |it: &Value| {
            (ObjectKey::of(it), Some(it.clone()).filter(|it| !object::is_deleting(it)))
        };
        let mut sets: Replaced = stored.iter().filter(|it| runs_set(it)).map(live).collect();
        for (key, planned) in &*replaced {
            if sets.contains_key(key) || planned.as_ref().is_some_and(runs_set) {
                sets.insert(key.clone(), planned.clone());
            }
        }
        self.failed_sets.clear();
        let mut generated = Vec::new();
        for (key, set) in sets {
            let set = set.map(|it| Kustomization::deserialize(it).unwrap_or_default());
            if let Some(set) = &set {
                match self.kustomizations.preview(set, &|_| None).await {
                    Ok(objects) => generated.extend(objects),
                    Err(obstacle) => {
                        self.failed_sets.push((key, obstacle));
                        continue;
                    }
                }
            }
            let own = stored.iter().filter(|it| kustomization_of(it).as_ref() == Some(&key));
            let prunes = |set: &Kustomization| set.spec.prune && !holds_removals(&hub.cache, &key);
            for parent in own.filter(|_| set.as_ref().is_none_or(prunes)) {
                replaced.entry(ObjectKey::of(parent)).or_default();
            }
        }
        for parent in generated.into_iter().filter(|it| Definition::of(it).is_some()) {
            let key = ObjectKey::of(&parent);
            let kept = hub.cache.value(&key).filter(|_| is_created_only(&parent));
            replaced.insert(key, kept.or(Some(parent)));
        }
    }

    fn of_instances(&self, results: &[Expanded]) -> Replaced {
        let cache = &self.hub.cache;
        let is_parent = |it: &Value| runs_either(it) && Instance::of(it).is_none();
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

/// A removal that waits for an approval is no part of the hub's present version. A copy with the approval
/// has made it by now.
fn holds_removals(cache: &Cache, set: &ObjectKey) -> bool {
    let is_held = |condition: &Value| condition["reason"] == PRUNE_HELD;
    cache
        .unmanaged(set)
        .is_some_and(|it| object::items(&it, "/status/conditions").iter().any(is_held))
}

fn has_failure(results: &[Expanded], instance: &Value) -> bool {
    let writer = kogge_owners::lineage::writer(instance);
    let mut owners = results.iter().filter_map(|it| it.owners.get(writer.as_ref()?));
    owners.any(|it| it.failure.is_some())
}
