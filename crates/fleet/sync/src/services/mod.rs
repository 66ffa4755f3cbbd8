//! The rules of the Multi-Cluster Services API (KEP-1645) within a cluster set.
//!
//! Each agent reads an [`Offer`] from each export of its cluster (`survey`). The hub merges the
//! offers of one name into an [`Import`] (`merge`), which becomes two works (`objects`). The agent
//! then completes the exports and imports (`updates`). `withdrawal` is for the time without a hub.

mod merge;
mod objects;
mod offer;
mod survey;
#[cfg(test)]
mod tests;
mod updates;
pub mod withdrawal;

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::services::{GROUP, IMPORT};
use kogge_model::{
    ObjectKey,
    budget::{Budget, is_unknown},
    names::dns_label,
};
use serde::{Deserialize, Serialize};

pub use self::{
    merge::{Conflict, Merged, drop_blocking_ports, merge},
    objects::{DERIVED, derived_key, derived_service, is_headless, is_imported, needs_new_service},
    offer::{Offer, Port, Spec},
    survey::{Local, Objects, Survey},
    updates::{Part, Update, Verdicts},
};
pub use crate::health::general::CONFLICT;

/// The labels of an imported EndpointSlice.
pub const IMPORT_NAME: &str = "multicluster.kubernetes.io/service-name";
pub const SOURCE_CLUSTER: &str = "multicluster.kubernetes.io/source-cluster";

/// The standard's condition `Valid`, and reasons of `Ready`.
pub const VALID: &str = "Valid";
pub const PENDING: &str = "Pending";
pub const FAILED: &str = "Failed";

/// The Service that the exports of one name form together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Import {
    pub spec: Spec,
    /// The exporting clusters, each with the creation of its export.
    pub sources: BTreeMap<String, Timestamp>,
}

/// The state of one Service's name on one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Found {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offer: Option<Offer>,
    /// The hub's last decision. The hub stores none, so it continues from this one after a restart.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub import: Option<Import>,
    /// The ServiceImport or its derived Service has another owner.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_foreign: bool,
    /// The export has its Service, and a fault.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_invalid: bool,
}

/// The report of an agent in a cluster set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ServicesReport {
    /// Each namespace that can take an import, with its exported and imported names.
    pub namespaces: BTreeMap<String, BTreeMap<String, Found>>,
    /// The reason why the report is incomplete.
    pub fault: Option<String>,
    /// The error of an update that the cluster keeps refusing.
    pub refusal: Option<String>,
    /// The namespaces whose names have exceeded their share.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub cut: BTreeSet<String>,
}

impl ServicesReport {
    pub fn get(&self, key: &ObjectKey) -> Option<&Found> {
        self.namespaces.get(&key.namespace)?.get(&key.name)
    }

    /// The keys of the ServiceImports for all reported names.
    pub fn keys(&self) -> impl Iterator<Item = ObjectKey> {
        self.namespaces.iter().flat_map(|(namespace, names)| {
            names.keys().map(move |name| ObjectKey::new(GROUP, IMPORT, namespace, name))
        })
    }

    /// Whether the cluster may export a name although the report has no offer for it.
    pub fn may_omit(&self, key: &ObjectKey) -> bool {
        is_unknown(&self.cut, &key.namespace) && self.get(key).is_none_or(|it| it.offer.is_none())
    }

    /// Returns the entries of a budget, and records the namespaces that it has cut.
    fn take_from<T>(&mut self, budget: Budget<T>) -> Vec<T> {
        let kept = budget.finish().with_cut(&self.cut);
        self.cut.clone_from(kept.cut());
        kept.into_entries()
    }

    /// Drops the entries that no agent of kogge sends, since other clusters would apply them.
    pub fn retain_valid(&mut self) {
        self.namespaces.retain(|name, _| dns_label(name).is_ok());
        for names in self.namespaces.values_mut() {
            names.retain(|name, found| {
                dns_label(name).is_ok() && found.offer.iter().all(|it| it.spec.check().is_ok())
            });
        }
        let mut budget = Budget::new(survey::EXPORTS);
        for (namespace, names) in &mut self.namespaces {
            for (name, found) in names {
                let Some(offer) = found.offer.take() else { continue };
                let bytes = offer.spec.bytes() + survey::ENTRY_BYTES;
                budget.add(namespace, bytes, (namespace.clone(), name.clone(), offer));
            }
        }
        for (namespace, name, offer) in self.take_from(budget) {
            let names = self.namespaces.entry(namespace).or_default();
            names.entry(name).or_default().offer = Some(offer);
        }
    }
}

/// The ServiceImport with the namespace and name of another object.
pub fn import_key(of: &ObjectKey) -> ObjectKey {
    ObjectKey::new(GROUP, IMPORT, &of.namespace, &of.name)
}
