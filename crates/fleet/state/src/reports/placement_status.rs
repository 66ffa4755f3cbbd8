//! The reasons for each template's placement. They complement the bindings.
//!
//! They are in memory only, since a restarted hub decides everything again with the same reasons.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_api::work::PolicyReference;
use kogge_model::{ObjectKey, locks};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlacementStatus {
    pub scheduled: bool,
    pub reason: String,
    /// The chosen clusters and the policy, then a line for each cluster that is omitted.
    pub message: String,
    /// Fields, labels and annotations that are set but have no effect.
    pub unsupported: Vec<String>,
    /// The clusters of the policy's workloads, if the template does not follow them.
    pub parted_from: Vec<String>,
    /// The policy from which a policy for `*` keeps the template.
    pub kept_from: Option<PolicyReference>,
}

#[derive(Clone, Default)]
pub struct PlacementStatuses(Arc<Mutex<BTreeMap<ObjectKey, PlacementStatus>>>);

impl PlacementStatuses {
    pub fn get(&self, template: &ObjectKey) -> Option<PlacementStatus> {
        locks::lock(&self.0).get(template).cloned()
    }

    /// The templates that could not be placed.
    pub fn unscheduled(&self) -> Vec<ObjectKey> {
        let all = locks::lock(&self.0);
        all.iter().filter(|(_, it)| !it.scheduled).map(|(key, _)| key.clone()).collect()
    }

    /// Replaces a template's status. Returns whether it changed.
    pub fn set(&self, template: &ObjectKey, status: Option<&PlacementStatus>) -> bool {
        let mut all = locks::lock(&self.0);
        let before = match status.cloned() {
            Some(it) => all.insert(template.clone(), it),
            None => all.remove(template),
        };
        before.as_ref() != status
    }
}
