//! The policy of each placed template. A change of a cluster affects only the templates of some policies.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use kogge_engine::links::Links;
use kogge_model::{ObjectKey, locks};
use kogge_placement::Policy;

#[derive(Clone, Default)]
pub struct Followers {
    links: Arc<Mutex<Links>>,
    /// The templates that no policy selects.
    unselected: Arc<Mutex<BTreeSet<ObjectKey>>>,
}

/// The key without a name stands for any policy.
pub(super) fn key_of(policy: Option<&Policy>) -> ObjectKey {
    let namespace = policy.and_then(|it| it.namespace.as_deref()).unwrap_or_default();
    ObjectKey::new("", "", namespace, policy.map_or("", |it| &it.name))
}

impl Followers {
    /// Records the policy that decides about a template. With `None` every cluster affects it.
    pub fn set(&self, template: &ObjectKey, policy: Option<&Policy>) {
        locks::lock(&self.links).set(template, vec![key_of(policy)]);
        locks::lock(&self.unselected).remove(template);
    }

    /// Records that a template has neither a policy nor a binding, or that it is gone.
    pub fn remove(&self, template: &ObjectKey, exists: bool) {
        locks::lock(&self.links).set(template, Vec::new());
        let mut unselected = locks::lock(&self.unselected);
        if exists {
            unselected.insert(template.clone());
        } else {
            unselected.remove(template);
        }
    }

    /// The first of the `wanted` templates that had no policy at their last placement.
    pub fn without_policy(
        &self,
        wanted: impl Fn(&ObjectKey) -> bool,
        most: usize,
    ) -> Vec<ObjectKey> {
        locks::lock(&self.unselected).iter().filter(|it| wanted(it)).take(most).cloned().collect()
    }

    /// The templates that may follow one of these policies.
    pub fn of<'a>(&self, policies: impl Iterator<Item = &'a Policy>) -> Vec<ObjectKey> {
        let keys: Vec<ObjectKey> = policies.map(Some).chain([None]).map(key_of).collect();
        let all = locks::lock(&self.links);
        keys.iter().flat_map(|it| all.referrers(it)).cloned().collect()
    }
}
