//! Combines the Flux of all clusters into the objects of one hub. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{ObjectKey, object};
use kogge_sync::{diff::changed_fields, strip::strip};
use serde_json::{Value, json};

use super::{
    edits::{self, Edits},
    installation::Installation,
    marks::{self, KUSTOMIZATION, RELEASE},
    policies::Placements,
    rights, risks,
    start::{self, Start},
};
use crate::adopt::{copy::Item, requests::MANAGER, tool::without};

/// The number of differing fields that a conflict names.
const NAMED_FIELDS: usize = 3;

pub const STRICT: &str = "kogge.dev/strict-substitute";

#[derive(Default)]
pub struct Combined {
    /// Each item with the first cluster that has it.
    pub items: BTreeMap<ObjectKey, (String, Item)>,
    pub start: Start,
    pub notes: BTreeSet<String>,
    pub risks: BTreeSet<String>,
    /// The obstacles that `--force` cannot remove, such as templates of one name that differ.
    pub conflicts: BTreeSet<String>,
    placements: Placements,
}

impl Combined {
    pub fn of(clusters: &BTreeMap<String, Installation>) -> Self {
        let mut combined = Self::default();
        let renamed = edits::renamed(clusters);
        let all =
            || clusters.iter().map(|(cluster, found)| Edits { cluster, found, renamed: &renamed });
        for edits in all() {
            combined.add_manifests(&edits);
        }
        for edits in all() {
            combined.add_needed(&edits);
            combined.add_flux(&edits);
            rights::add(&mut combined, &edits);
        }
        combined.add_namespaces(&json!({}));
        combined.notes.extend(combined.placements.notes());
        for policy in combined.placements.policies() {
            combined.add_new(&policy);
        }
        combined
    }

    /// Adds an object that the takeover itself creates.
    pub fn add_new(&mut self, object: &Value) {
        let item = Item::new(object, None);
        self.items.entry(item.key.clone()).or_insert((String::new(), item));
    }

    fn add(&mut self, cluster: &str, item: Item) {
        if let Some(difference) = self.difference(cluster, &item) {
            self.conflicts.insert(difference);
        }
        self.items.entry(item.key.clone()).or_insert((cluster.to_owned(), item));
    }

    /// Describes how an item differs from that of an earlier cluster, without values.
    pub fn difference(&self, cluster: &str, item: &Item) -> Option<String> {
        let (first, known) = self.items.get(&item.key).filter(|(first, _)| *first != cluster)?;
        let content = |item: &Item| {
            let is_configuration = marks::is_fluxs_group(&item.key.group);
            strip(without(item.object.clone(), |it| is_configuration || marks::is_owner_label(it)))
        };
        let mut fields = changed_fields(&content(known), &content(item));
        fields.truncate(NAMED_FIELDS);
        let fields = Some(fields.join(", ")).filter(|it| !it.is_empty())?;
        Some(format!("{} differs between {first} and {cluster} in {fields}", item.key))
    }

    fn add_manifests(&mut self, edits: &Edits<'_>) {
        for manifest in edits.found.manifests.values() {
            let Some(owner) = marks::owner(manifest).filter(|it| !edits.is_omitted(it)) else {
                continue;
            };
            let item =
                Item::applied(&edits.with_owner(manifest.clone()), marks::manager(&owner.kind));
            self.placements.add_object(edits.cluster, &item.object, edits.key(&owner));
            self.add(edits.cluster, item);
        }
    }

    /// Adds the objects that only the hub needs. Without the labels of an owner, no policy of the
    /// takeover selects them.
    fn add_needed(&mut self, edits: &Edits<'_>) {
        for (user, object) in &edits.found.needed {
            let item = Item::new(&without(object.clone(), marks::is_owner_label), None);
            let key = item.key.clone();
            // Each cluster has its own history of a release. The hub continues the first.
            let is_later_history =
                marks::is_stored_release(object) && self.items.contains_key(user);
            if is_later_history || edits.found.manifests.contains_key(&key) {
                continue;
            }
            if object["metadata"]["ownerReferences"].is_array() {
                self.notes.insert(format!(
                    "{key} is copied once; its controller does not update the copy"
                ));
            }
            // Each cluster has its own deploy key, and any of them reads the repository.
            if marks::is_owner(user) || !self.items.contains_key(&key) {
                self.add(edits.cluster, item);
            } else if let Some(difference) = self.difference(edits.cluster, &item) {
                self.notes.insert(format!("{difference}; the hub gets the first"));
            }
        }
    }

    fn add_flux(&mut self, edits: &Edits<'_>) {
        let cluster = edits.cluster;
        for (key, it) in edits.found.flux.iter().filter(|(key, _)| edits.is_omitted(key)) {
            let text = format!("{key} stays on {cluster}, since the hub does not run it");
            if marks::owner(it).is_some() && key.kind != RELEASE {
                self.risks.insert(format!("{text}; it gets no more changes from Git"));
            } else {
                self.notes.insert(text);
            }
        }
        for (key, original) in edits.kept() {
            let (mut object, _) = edits.edited(original, 0);
            let new = edits.key(key);
            if new != *key {
                self.notes
                    .insert(format!("{key} of {cluster} becomes {}, since it differs", new.name));
            }
            if edits.found.installers.contains(key) {
                self.notes.insert(format!("{new} gets patches that leave out Flux and itself"));
            }
            let risks = risks::of(original, edits.found).into_iter();
            self.risks.extend(risks.map(|it| format!("{key} on {cluster}: {it}")));
            if key.kind == KUSTOMIZATION {
                self.start
                    .inventories
                    .entry(new.clone())
                    .or_default()
                    .extend(edits.inventory(original));
                keep_substitution(&mut object, edits.found);
            }
            if marks::is_owner(key) {
                self.placements.add_owner(cluster, new);
                start::hold(&mut object);
            }
            if let Some(parent) = marks::owner(&object) {
                self.placements.add_parent(&edits.key(key), parent);
            }
            self.add(cluster, Item::new(&with_successors(object), None));
        }
    }

    /// The hub needs the Namespace of each object, also if Flux does not own it.
    pub fn add_namespaces(&mut self, annotations: &Value) {
        let names: BTreeSet<String> = self.items.keys().map(|it| it.namespace.clone()).collect();
        for name in names.iter().filter(|it| !it.is_empty()) {
            self.add_new(
                &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "annotations": annotations}}),
            );
        }
    }
}

/// Until version 2.8, Flux replaces a variable without a value with nothing.
pub fn keep_substitution(kustomization: &mut Value, found: &Installation) {
    let version =
        found.controllers.iter().find_map(|it| object::label(it, "app.kubernetes.io/version"));
    let minor = version.and_then(|it| it.split('.').nth(1)?.parse::<u32>().ok());
    let gates = found.flag(KUSTOMIZATION, "--feature-gates").join(",");
    let has_gate = |value| gates.contains(&format!("StrictPostBuildSubstitutions={value}"));
    let is_strict = has_gate(true) || minor.is_some_and(|it| it > 8) && !has_gate(false);
    if kustomization["spec"]["postBuild"].is_object() && !is_strict {
        kustomization["metadata"]["annotations"][STRICT] = "false".into();
    }
}

/// Gives the fields from Git to the hub's manager. Fields that people have set stay theirs.
pub fn with_successors(mut object: Value) -> Value {
    if let Some(Value::Array(entries)) = object["metadata"].get_mut("managedFields") {
        let is_stop = |it: &Value| it["manager"] == MANAGER;
        entries.retain(|it| it["fieldsV1"]["f:spec"].is_object() && !is_stop(it));
        for entry in entries {
            if let Some(manager) = marks::successor(entry) {
                entry["manager"] = manager.into();
            }
        }
    }
    object
}
