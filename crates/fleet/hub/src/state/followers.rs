//! The policy of each placed template. A cluster's label affects only the templates of some policies.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use kogge_model::{ObjectKey, locks};
use kogge_placement::Policy;

/// The namespace and the name of a policy.
type PolicyName = (Option<String>, String);

#[derive(Clone, Default)]
pub(crate) struct Followers(Arc<Mutex<BTreeMap<ObjectKey, Option<PolicyName>>>>);

impl Followers {
    /// Records the policy that decides about a template. With `None` every label affects it.
    pub fn set(&self, template: &ObjectKey, policy: Option<&Policy>) {
        let name = policy.map(|it| (it.namespace.clone(), it.name.clone()));
        locks::lock(&self.0).insert(template.clone(), name);
    }

    pub fn remove(&self, template: &ObjectKey) {
        locks::lock(&self.0).remove(template);
    }

    /// The templates that may follow one of these policies.
    pub fn of<'a>(&self, policies: impl Iterator<Item = &'a Policy>) -> Vec<ObjectKey> {
        let names: BTreeSet<_> = policies.map(|it| (&it.namespace, &it.name)).collect();
        let is_listed = |it: &PolicyName| names.contains(&(&it.0, &it.1));
        let all = locks::lock(&self.0);
        all.iter().filter(|it| it.1.as_ref().is_none_or(is_listed)).map(|it| it.0.clone()).collect()
    }
}
