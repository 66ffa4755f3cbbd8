//! The propagation policies of deleted templates: whether the pods of a workload are deleted with
//! it.

use std::{collections::BTreeMap, sync::Mutex};

use kogge_agent::link::Propagation;
use kogge_client::{ObjectKey, object};
use kogge_model::locks;
use serde_json::Value;

use crate::works::claims::propagation;

/// The uid and the policy of each deletion.
#[derive(Default)]
pub(super) struct Deletions(Mutex<BTreeMap<ObjectKey, (String, Propagation)>>);

impl Deletions {
    /// Records the policy as soon as a deletion has begun. The controller may run between the
    /// removal of the template from the cache and the event about it, and would then delete
    /// orphaned pods.
    pub fn record(&self, key: &ObjectKey, latest: &Value) {
        let propagation = propagation(latest);
        if !propagation.is_default() {
            locks::lock(&self.0).insert(key.clone(), (object::uid(latest).to_owned(), propagation));
        }
    }

    /// Returns the policy of a template's deletion. It is stored until the template has no binding,
    /// and that of orphaned pods until the template exists again.
    pub fn propagation(
        &self,
        key: &ObjectKey,
        template: Option<&Value>,
        is_bound: bool,
    ) -> Propagation {
        let mut deletions = locks::lock(&self.0);
        if let Some(template) = template {
            // The caller may have read the template just before its deletion began.
            if deletions.get(key).is_some_and(|it| it.0 != object::uid(template)) {
                deletions.remove(key);
            }
            return Propagation::default();
        }
        let propagation = deletions.get(key).map(|it| it.1).unwrap_or_default();
        if !is_bound && propagation != Propagation::Orphan {
            deletions.remove(key);
        }
        propagation
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn orphaned_pods_stay_until_the_template_exists_again() {
        let (deletions, key) =
            (Deletions::default(), ObjectKey::new("apps", "Deployment", "n", "a"));
        let live = json!({"metadata": {"uid": "1"}});
        let deleting = json!({"metadata": {"uid": "1", "deletionTimestamp": "2026-01-01T00:00:00Z",
            "finalizers": ["orphan"]}});
        let policy = |template, is_bound| deletions.propagation(&key, template, is_bound);
        deletions.record(&key, &live);
        assert_eq!(policy(None, true), Propagation::Background);
        deletions.record(&key, &deleting);
        assert_eq!(policy(Some(&live), true), Propagation::Background);
        assert_eq!(policy(Some(&deleting), true), Propagation::Background);
        // The template is gone from the cache, and no event has reported that yet.
        assert_eq!(policy(None, true), Propagation::Orphan);
        assert_eq!(policy(None, false), Propagation::Orphan);
        let next = json!({"metadata": {"uid": "2"}});
        assert_eq!(policy(Some(&next), true), Propagation::Background);
        assert_eq!(policy(None, true), Propagation::Background);
    }
}
