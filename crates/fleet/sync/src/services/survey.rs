//! Turns the objects of one cluster into its report, and into the updates of these objects.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    ObjectKey,
    budget::{Budget, Limit, json_bytes},
    object,
};
use serde_json::Value;

use super::{
    DERIVED, Found, Offer, ServicesReport, Update, Verdicts, derived_key, import_key, is_imported,
    objects::Record,
    offer::{Invalid, NO_SERVICE},
    updates,
};
use crate::ownership::own_entry;

/// The budget of each part of a report. Together they stay below the hub's limit of 8 MiB. The oldest
/// objects of a namespace come first.
pub(super) const EXPORTS: Limit = Limit { entries: 10_000, bytes: 1 << 20 };
const IMPORTS: Limit = Limit { entries: 40_000, bytes: 4 << 20 };
const FOREIGN: Limit = Limit { entries: 10_000, bytes: 1 << 20 };

/// The bytes of an entry's name and keys.
pub(super) const ENTRY_BYTES: usize = 120;

pub type Objects = BTreeMap<ObjectKey, Value>;

pub struct Local<'a> {
    /// The namespaces in which the agent can create objects.
    pub namespaces: Vec<&'a str>,
    pub services: &'a Objects,
    pub exports: &'a Objects,
    pub imports: &'a Objects,
    pub verdicts: &'a Verdicts,
}

#[derive(Default)]
pub struct Survey {
    pub report: ServicesReport,
    pub updates: Vec<Update>,
}

fn by_age(all: &Objects) -> Vec<(&ObjectKey, &Value)> {
    let mut living: Vec<_> = all.iter().filter(|(_, it)| !object::is_deleting(it)).collect();
    living.sort_by_key(|&(_, it)| object::text(it, "/metadata/creationTimestamp"));
    living
}

impl Survey {
    pub fn of(local: &Local<'_>) -> Self {
        let mut survey = Self::default();
        let namespaces = local.namespaces.iter().map(|it| ((*it).to_owned(), BTreeMap::new()));
        survey.report.namespaces = namespaces.collect();
        survey.add_exports(local);
        survey.add_records(local);
        survey.add_imports(local);
        survey
    }

    fn record(&mut self, namespace: &str, name: &str, change: impl FnOnce(&mut Found)) {
        if let Some(names) = self.report.namespaces.get_mut(namespace) {
            change(names.entry(name.to_owned()).or_default());
        }
    }

    fn add_exports(&mut self, local: &Local<'_>) {
        let mut all = Vec::new();
        let mut budget = Budget::new(EXPORTS);
        for (key, export) in by_age(local.exports) {
            let service = ObjectKey::new("", "Service", &key.namespace, &key.name);
            let offer = Offer::read(export, local.services.get(&service));
            let bytes = offer.as_ref().map_or(0, |it| it.spec.bytes());
            budget.add(&key.namespace, bytes + ENTRY_BYTES, key);
            all.push((key, export, offer));
        }
        let fitting = BTreeSet::from_iter(self.report.take_from(budget));
        for (key, export, mut offer) in all {
            let fits = fitting.contains(key);
            if !fits && offer.is_ok() {
                let message = format!("the cluster's exports exceed {} MiB", EXPORTS.bytes >> 20);
                offer = Err(Invalid::export(message));
            }
            let verdict = local.verdicts.get(&import_key(key)).map(Vec::as_slice);
            self.updates.push(updates::of_export(export, offer.as_ref().err(), verdict));
            match offer {
                Ok(offer) => self.record(&key.namespace, &key.name, |it| it.offer = Some(offer)),
                Err(why) if fits && why.reason != NO_SERVICE => {
                    self.record(&key.namespace, &key.name, |it| it.is_invalid = true);
                }
                Err(_) => {}
            }
        }
    }

    fn add_records(&mut self, local: &Local<'_>) {
        let mut budget = Budget::new(IMPORTS);
        for (key, service) in by_age(local.services) {
            if let Some(record) = Record::read(service) {
                let bytes = json_bytes(&record.import) + ENTRY_BYTES;
                budget.add(&key.namespace, bytes, (&key.namespace, record));
            }
        }
        for (namespace, Record { name, import }) in self.report.take_from(budget) {
            self.record(namespace, &name, |it| it.import = Some(import));
        }
    }

    fn add_imports(&mut self, local: &Local<'_>) {
        let mut foreign = Budget::new(FOREIGN);
        let is_own = |found: &&Value| own_entry(found).is_some() || is_imported(found);
        // Imported slices would add endpoints to another owner's Service.
        for (key, _) in local.services.iter().filter(|(_, it)| !is_own(it)) {
            if let Some(name) = key.name.strip_prefix(DERIVED) {
                foreign.add(&key.namespace, name.len() + ENTRY_BYTES, (&key.namespace, name));
            }
        }
        for (key, import) in by_age(local.imports) {
            if is_own(&import) {
                let service = local.services.get(&derived_key(key)).filter(is_own);
                self.updates.extend(updates::of_import(import, service));
            } else {
                let entry = (&key.namespace, key.name.as_str());
                foreign.add(&key.namespace, key.name.len() + ENTRY_BYTES, entry);
            }
        }
        for (namespace, name) in self.report.take_from(foreign) {
            self.record(namespace, name, |it| it.is_foreign = true);
        }
    }
}
