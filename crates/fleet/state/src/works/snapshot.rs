//! Copies of the works, for plans.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_agent::link::Work;
use kogge_model::ObjectKey;

use super::Works;

/// The works at one instant, by cluster.
pub type Snapshot = BTreeMap<String, ClusterSnapshot>;

#[derive(Default)]
pub struct ClusterSnapshot {
    /// Sorted by key.
    pub works: Vec<Arc<Work>>,
    /// Objects that were released while no agent listened.
    pub released: BTreeSet<ObjectKey>,
}

impl ClusterSnapshot {
    pub fn get(&self, key: &ObjectKey) -> Option<&Work> {
        self.works.binary_search_by(|it| it.key.cmp(key)).ok().map(|at| &*self.works[at])
    }
}

impl Works {
    /// Copies the works of the `wanted` templates. Returns the other objects that each one desires.
    pub fn copy_from(
        &self,
        source: &Self,
        wanted: impl Fn(&ObjectKey) -> bool,
    ) -> BTreeMap<ObjectKey, Vec<ObjectKey>> {
        let templates: Vec<_> =
            source.lock().desired.keys().filter(|it| wanted(it)).cloned().collect();
        let mut copy = self.lock();
        let mut others = BTreeMap::new();
        for template in templates {
            // One lock for each template, so that the hub's controllers go on meanwhile.
            let source = source.lock();
            let Some(desired) = source.desired.get(&template) else { continue };
            let shared = Arc::new(template.clone());
            for (cluster, key) in desired {
                let by_template =
                    source.clusters.get(&**cluster).and_then(|it| it.objects.get(key));
                if let Some(it) = by_template.and_then(|it| it.get(&template)) {
                    let works = copy.clusters.entry(cluster.to_string()).or_default();
                    works.upsert([&shared, key], &it.work, it.is_staged);
                }
            }
            copy.preserved.extend(source.preserved.get(&template).cloned());
            copy.desired.insert(template.clone(), desired.clone());
            let keys: BTreeSet<_> =
                desired.iter().map(|(_, key)| &**key).filter(|it| **it != template).collect();
            others.insert(template, keys.into_iter().cloned().collect());
        }
        others
    }

    /// Copies the results of a template's overrides.
    pub fn copy_overridden(&self, source: &Self, template: &ObjectKey) {
        let works = source.lock().overridden.get(template).cloned();
        self.set_overridden(template, works.unwrap_or_default());
    }

    pub fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot::new();
        for (name, it) in &self.lock().clusters {
            let works = it.winners().cloned().collect();
            let released = it.released.clone();
            snapshot.insert(name.clone(), ClusterSnapshot { works, released });
        }
        snapshot
    }

    /// The templates with a suspended work.
    pub fn suspended_templates(&self) -> BTreeSet<ObjectKey> {
        let inner = self.lock();
        let by_template = inner
            .clusters
            .values()
            .flat_map(|it| it.objects.values().flat_map(super::claims::Claims::iter));
        by_template
            .filter(|(_, desired)| desired.work.handling.suspended)
            .map(|(template, _)| (**template).clone())
            .collect()
    }

    /// The clusters on which an override fails, by template and message.
    pub fn override_failures(&self) -> BTreeMap<(ObjectKey, String), Vec<String>> {
        let mut failures: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (template, clusters) in &self.lock().overridden {
            for (cluster, works) in clusters {
                for message in
                    works.iter().filter_map(|it| Some(it.failure.as_ref()?.message.clone()))
                {
                    failures.entry((template.clone(), message)).or_default().push(cluster.clone());
                }
            }
        }
        failures
    }
}
