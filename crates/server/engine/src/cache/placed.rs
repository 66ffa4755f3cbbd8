//! The indexes of bindings: the template of each, and the templates on each cluster.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use kogge_api::work::ObjectReference;
use kogge_model::ObjectKey;
use serde::Deserialize;

use super::Object;
use crate::bindings::{choose, key_for};

/// The indexed part of a binding.
#[derive(PartialEq)]
pub(super) struct Placement {
    pub template: ObjectKey,
    clusters: Vec<String>,
}

impl Placement {
    /// Skips the status, which is most of a binding.
    pub fn of(binding: &Object) -> Option<Arc<Self>> {
        #[derive(Deserialize)]
        struct Target {
            #[serde(default)]
            name: String,
        }
        #[derive(Deserialize)]
        struct Spec {
            resource: ObjectReference,
            clusters: Option<Vec<Target>>,
        }
        #[derive(Deserialize)]
        struct Binding {
            spec: Spec,
        }
        binding.derive(|stored| {
            let spec = serde_json::from_slice::<Binding>(&stored.bytes).ok()?.spec;
            let clusters = spec.clusters.into_iter().flatten().map(|it| it.name).collect();
            Some(Self { template: spec.resource.key(), clusters })
        })
    }
}

#[derive(Default)]
pub(super) struct Placed {
    by_binding: HashMap<Arc<ObjectKey>, Arc<Placement>>,
    /// The bindings that do not have the first choice of a name. Most hubs have none.
    renamed: BTreeSet<Arc<ObjectKey>>,
    /// The keys of bindings.
    by_cluster: BTreeMap<String, BTreeSet<Arc<ObjectKey>>>,
}

impl Placed {
    pub fn update(&mut self, binding: &ObjectKey, now: Option<Arc<Placement>>) {
        if let Some((known, now)) = self.by_binding.get_mut(binding).zip(now.as_ref())
            && known == now
        {
            return known.clone_from(now);
        }
        for cluster in self.by_binding.remove(binding).iter().flat_map(|it| &it.clusters) {
            let bindings = self.by_cluster.get_mut(cluster);
            if bindings.is_some_and(|it| it.remove(binding) && it.is_empty()) {
                self.by_cluster.remove(cluster);
            }
        }
        self.renamed.remove(binding);
        let Some(now) = now else { return };
        let binding = Arc::new(binding.clone());
        if key_for(&now.template) != *binding {
            self.renamed.insert(binding.clone());
        }
        for cluster in &now.clusters {
            self.by_cluster.entry(cluster.clone()).or_default().insert(binding.clone());
        }
        self.by_binding.insert(binding, now);
    }

    /// The key of a template's binding, or the key for a new one.
    pub fn binding(&self, template: &ObjectKey) -> ObjectKey {
        choose(template, !self.renamed.is_empty(), |it| self.template(it))
    }

    fn template(&self, binding: &ObjectKey) -> Option<&ObjectKey> {
        Some(&self.by_binding.get(binding)?.template)
    }

    pub fn templates_on(&self, cluster: &str) -> Vec<ObjectKey> {
        let bindings = self.by_cluster.get(cluster).into_iter().flatten();
        bindings.filter_map(|it| self.template(it).cloned()).collect()
    }
}
