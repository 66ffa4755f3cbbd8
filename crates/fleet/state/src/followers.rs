//! The policy of each placed template. A change of a cluster affects only the templates of some policies.

use std::sync::{Arc, Mutex};

use kogge_engine::links::Links;
use kogge_model::{ObjectKey, locks};
use kogge_placement::Policy;

#[derive(Clone, Default)]
pub struct Followers(Arc<Mutex<Links>>);

/// The key without a name stands for any policy.
pub(super) fn key_of(policy: Option<&Policy>) -> ObjectKey {
    let namespace = policy.and_then(|it| it.namespace.as_deref()).unwrap_or_default();
    ObjectKey::new("", "", namespace, policy.map_or("", |it| &it.name))
}

impl Followers {
    /// Records the policy that decides about a template. With `None` every cluster affects it.
    pub fn set(&self, template: &ObjectKey, policy: Option<&Policy>) {
        locks::lock(&self.0).set(template, vec![key_of(policy)]);
    }

    pub fn remove(&self, template: &ObjectKey) {
        locks::lock(&self.0).set(template, Vec::new());
    }

    /// The templates that may follow one of these policies.
    pub fn of<'a>(&self, policies: impl Iterator<Item = &'a Policy>) -> Vec<ObjectKey> {
        let keys: Vec<ObjectKey> = policies.map(Some).chain([None]).map(key_of).collect();
        let all = locks::lock(&self.0);
        keys.iter().flat_map(|it| all.referrers(it)).cloned().collect()
    }
}
