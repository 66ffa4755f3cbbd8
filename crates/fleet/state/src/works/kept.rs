//! Old objects that clusters keep while an override fails.
//!
//! No template desires these objects any more. So the binding's status lists them, and a restarted
//! hub restores them from that list.

use std::sync::Arc;

use kogge_agent::link::{Mode, Work};
use kogge_api::work::{KeptObject, ObjectReference};
use kogge_model::{ObjectKey, object::group_of};

use super::{DesiredObjects, Works, render};

impl Works {
    /// `None` while the hub may not have rendered the template.
    pub fn kept(&self, template: &ObjectKey) -> Option<Vec<KeptObject>> {
        let kept = {
            let inner = self.lock();
            let is_rendered = self.is_all_rendered() || inner.desired.contains_key(template);
            is_rendered.then(|| inner.kept.get(template).cloned().unwrap_or_default())?
        };
        let entry = |(cluster_name, key): (String, ObjectKey)| {
            let api_version = self.get(&cluster_name, &key)?.api_version.clone();
            let ObjectKey { kind, namespace, name, .. } = key;
            let resource = ObjectReference {
                api_version,
                kind,
                namespace,
                name,
                ..ObjectReference::default()
            };
            Some(KeptObject { cluster_name, resource })
        };
        Some(kept.into_iter().filter_map(entry).collect())
    }

    /// Restores the earlier works of a template that has none yet, as far as `wanted` keeps them.
    pub fn restore_kept(&self, template: &ObjectKey, kept: &[KeptObject], wanted: &DesiredObjects) {
        let mut inner = self.lock();
        if inner.desired.contains_key(template) {
            return;
        }
        for KeptObject { cluster_name, resource } in kept {
            let group = group_of(&resource.api_version);
            let key = ObjectKey::new(group, &resource.kind, &resource.namespace, &resource.name);
            if wanted.keeps(cluster_name, &key) {
                // With this mode, any work of another template is stronger.
                let held = Arc::unwrap_or_clone(render::held(&key, &resource.api_version));
                let work = Arc::new(Work { mode: Mode::Ensure, ..held });
                let shared = Arc::new(template.clone());
                let key = Arc::new(key);
                let works = inner.clusters.entry(cluster_name.clone()).or_default();
                works.upsert([&shared, &key], &work, false);
                let desired = inner.desired.entry(template.clone()).or_default();
                desired.insert((cluster_name.as_str().into(), key));
            }
        }
    }
}
