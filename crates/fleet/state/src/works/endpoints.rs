//! The EndpointSlices that ServiceImports desire.
//!
//! The slices bypass the other works of an import. Endpoints change far more often, and no override
//! policy may change them: its author could send traffic to the pods of other namespaces.

use std::{collections::BTreeMap, sync::Arc};

use kogge_agent::link::{Data, Mode, Propagation, Work};
use kogge_model::ObjectKey;

use super::{
    Works,
    cluster::{Completeness, Removal},
};
use crate::services::derived_key;

/// The exporting cluster of each imported slice.
pub type Sources = BTreeMap<ObjectKey, String>;

/// The slices of one import on one cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImportedSlices {
    /// Each work with its exporting cluster.
    pub works: Vec<(Arc<Work>, String)>,
    /// The cluster may have further slices that must stay. Its set is not completed meanwhile.
    pub is_partial: bool,
}

impl ImportedSlices {
    pub fn sources(&self) -> Sources {
        self.works.iter().map(|(work, source)| (work.key.clone(), source.clone())).collect()
    }
}

impl Works {
    /// The clusters on which an import desires its Service, with the mode for its slices.
    pub fn importers(&self, import: &ObjectKey) -> Vec<(String, Mode)> {
        let inner = self.lock();
        let service = derived_key(import);
        let found = inner.clusters.iter().filter_map(|(name, works)| {
            let mode = works.objects.get(&service)?.get(import)?.work.mode;
            Some((name.clone(), if mode == Mode::Overwrite { mode } else { Mode::Abort }))
        });
        found.collect()
    }

    pub fn imported(&self, cluster: &str, import: &ObjectKey) -> Sources {
        let inner = self.lock();
        let slices = inner.clusters.get(cluster).and_then(|it| it.imported.get(import));
        slices.map(ImportedSlices::sources).unwrap_or_default()
    }

    /// Counts the works without imported slices, as the guard against mass deletions does.
    pub fn guarded_count(&self, cluster: &str) -> usize {
        self.lock().clusters.get(cluster).map_or(0, |works| {
            let slices: usize = works.imported.values().map(|it| it.works.len()).sum();
            works.objects.len().saturating_sub(slices)
        })
    }

    pub fn is_complete(&self, cluster: &str) -> bool {
        let inner = self.lock();
        inner.clusters.get(cluster).is_some_and(|it| it.completeness == Completeness::Complete)
    }

    /// Replaces the slices of an import on all clusters.
    pub fn set_imported(&self, import: &ObjectKey, mut wanted: BTreeMap<String, ImportedSlices>) {
        for (cluster, works) in &mut self.lock().clusters {
            let now = wanted.remove(cluster);
            let mut unwanted = works.imported.remove(import).unwrap_or_default().sources();
            // If the whole import leaves, the guard that holds its Service holds the slices too.
            let asked = now.is_some();
            if let Some(now) = now {
                for (work, _) in &now.works {
                    works.upsert([&import.clone().into(), &work.key.clone().into()], work, false);
                    unwanted.remove(&work.key);
                }
                works.imported.insert(import.clone(), now);
            }
            // A preserved slice would soon have the addresses of other pods.
            let propagation = Propagation::default();
            let data = Data::Kept;
            let removal = Removal { asked, preserved: false, propagation, data };
            for key in unwanted.keys() {
                works.release(import, key, removal);
            }
            works.complete_if_known();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn set_is_completed_after_the_slices_are_known() {
        let works = Works::new("hub".to_owned(), false);
        let set = |is_partial| {
            let slices = ImportedSlices { works: Vec::new(), is_partial };
            let import = ObjectKey::new("", "ServiceImport", "shop", "web");
            works.set_imported(&import, [("eu".to_owned(), slices)].into());
        };
        let join = works.begin_set("eu").unwrap();
        set(false);
        assert!(!works.is_complete("eu"));
        set(true);
        works.finish_set("eu", join);
        assert!(!works.is_complete("eu"));
        set(false);
        assert!(works.is_complete("eu"));
    }
}
