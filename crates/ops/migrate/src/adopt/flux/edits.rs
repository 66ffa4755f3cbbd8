//! Adapts the objects of one Flux to a hub that several clusters share. Pure.
//!
//! The hub leaves out Flux's own components and the kinds that it does not run. An object whose
//! spec differs between clusters gets its cluster's name as a suffix. Git knows of neither change,
//! so the Kustomization that applies such an object gets a patch for it.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::placing::owner_labels;
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
};
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use super::{
    installation::Installation,
    marks::{self, COMPONENTS, KUSTOMIZATION, RELEASE},
};
use crate::adopt::tool::without;

/// Ends the descent into Kustomizations that apply each other.
const MAX_DEPTH: usize = 16;

/// The fields of `spec` that name other objects of Flux, each one or a list.
const REFERENCES: [&str; 10] = [
    "sourceRef",
    "sources",
    "artifacts",
    "chartRef",
    "chart/spec/sourceRef",
    "dependsOn",
    "healthChecks",
    "eventSources",
    "providerRef",
    "resources",
];

pub struct Edits<'a> {
    pub cluster: &'a str,
    pub found: &'a Installation,
    /// The keys that get a suffix.
    pub renamed: &'a BTreeSet<ObjectKey>,
}

/// Returns the keys that need a suffix. A new name also changes the objects that refer to it.
pub fn renamed(clusters: &BTreeMap<String, Installation>) -> BTreeSet<ObjectKey> {
    let mut renamed = BTreeSet::new();
    loop {
        let mut specs = BTreeMap::new();
        let mut next = renamed.clone();
        for (cluster, found) in clusters {
            let edits = Edits { cluster, found, renamed: &renamed };
            // A HelmRelease's name is in the labels of its stored release. Helm applies no patch.
            let is_fixed = |object: &Value| {
                object["kind"] == RELEASE
                    || marks::owner(object).is_some_and(|it| it.kind == RELEASE)
            };
            for (key, it) in edits.kept().filter(|(_, object)| !is_fixed(object)) {
                let (mut object, _) = edits.edited(it, 0);
                let spec = object["spec"].take();
                if *specs.entry(key).or_insert_with(|| spec.clone()) != spec {
                    next.insert(key.clone());
                }
                if renamed.contains(key) {
                    next.extend(artifacts(it));
                }
            }
        }
        if next == renamed {
            return renamed;
        }
        renamed = next;
    }
}

impl<'a> Edits<'a> {
    /// The objects of Flux's kinds that the hub gets.
    pub fn kept(&self) -> impl Iterator<Item = (&'a ObjectKey, &'a Value)> {
        self.found.flux.iter().filter(|(key, _)| !self.is_omitted(key))
    }

    pub fn is_omitted(&self, key: &ObjectKey) -> bool {
        let installs_flux = key.kind == RELEASE && self.found.installers.contains(key);
        installs_flux || marks::key(&key.kind, &key.namespace, &key.name).as_ref() != Some(key)
    }

    /// Returns the key on the hub.
    pub fn key(&self, key: &ObjectKey) -> ObjectKey {
        let mut key = key.clone();
        if self.renamed.contains(&key) {
            key.name = format!("{}-{}", key.name, self.cluster);
        }
        key
    }

    /// Returns an object of any kind with the name that its Kustomization has on the hub.
    pub fn with_owner(&self, mut object: Value) -> Value {
        match marks::owner(&object) {
            Some(owner) if owner == ObjectKey::of(&object) => {
                without(object, marks::is_owner_label)
            }
            Some(owner) => {
                let label = owner_labels(&owner.kind)[1];
                object["metadata"]["labels"][label] = self.key(&owner).name.into();
                object
            }
            None => object,
        }
    }

    /// Returns an object of Flux as the hub gets it, and the JSON patch that has this effect on its
    /// manifest in Git.
    pub fn edited(&self, original: &Value, depth: usize) -> (Value, Vec<Value>) {
        let key = ObjectKey::of(original);
        let mut object = self.with_owner(original.clone());
        let mut operations = Vec::new();
        let names =
            references(original).into_iter().chain([("/metadata/name".into(), key.clone())]);
        for (path, old) in names.filter(|(_, old)| self.renamed.contains(old)) {
            let new = self.key(&old).name;
            // The test fails the build if a commit reorders a list.
            operations.push(json!({"op": "test", "path": path, "value": old.name}));
            operations.push(json!({"op": "replace", "path": path, "value": new}));
            if let Some(name) = object.pointer_mut(&path) {
                *name = new.into();
            }
        }
        let mut patches = items(original, "/spec/patches").to_vec();
        for patch in self.patches(&key, depth) {
            if patches.is_empty() {
                operations.push(json!({"op": "add", "path": "/spec/patches", "value": []}));
            }
            operations.push(json!({"op": "add", "path": "/spec/patches/-", "value": patch}));
            patches.push(patch);
            object["spec"]["patches"] = json!(patches);
        }
        (object, operations)
    }

    /// Returns the patches that a Kustomization needs for its objects.
    fn patches(&self, parent: &ObjectKey, depth: usize) -> Vec<Value> {
        if parent.kind != KUSTOMIZATION || depth == MAX_DEPTH {
            return Vec::new();
        }
        let delete = "$patch: delete\napiVersion: v1\nkind: Any\nmetadata: {name: any}\n";
        let mut patches = Vec::new();
        if self.found.installers.contains(parent) {
            patches.push(json!({"target": {"labelSelector": COMPONENTS}, "patch": delete}));
        }
        let is_child =
            |(_, object): &(&ObjectKey, &Value)| marks::owner(object).as_ref() == Some(parent);
        let children: Vec<_> = self.found.flux.iter().filter(is_child).collect();
        for (key, child) in &children {
            let mut target = json!({"group": key.group, "kind": key.kind, "name": key.name});
            // A build may set the namespace after its patches, so only namesakes need it.
            if children
                .iter()
                .any(|(other, _)| other != key && other.kind == key.kind && other.name == key.name)
            {
                target["namespace"] = key.namespace.clone().into();
            }
            // A Kustomization that applies itself could remove these patches.
            if *key == parent || self.is_omitted(key) {
                patches.push(json!({"target": target, "patch": delete}));
                continue;
            }
            let (_, operations) = self.edited(child, depth + 1);
            if !operations.is_empty() {
                patches.push(json!({"target": target, "patch": json!(operations).to_string()}));
            }
        }
        patches
    }

    /// Returns the entries of a Kustomization's inventory for the objects that the hub gets.
    pub fn inventory(&self, kustomization: &Value) -> Vec<Value> {
        let entry = |listed: &Value| {
            let id = Id::parse(text(listed, "/id"))?;
            let key = ObjectKey::new(&id.group, &id.kind, &id.namespace, &id.name);
            let is_child =
                self.found.flux.contains_key(&key) && key != ObjectKey::of(kustomization);
            let is_kept =
                self.found.manifests.contains_key(&key) || is_child && !self.is_omitted(&key);
            let id = Id { name: self.key(&key).name, ..id };
            is_kept.then(|| json!({"id": id.to_string(), "v": listed["v"]}))
        };
        items(kustomization, "/status/inventory/entries").iter().filter_map(entry).collect()
    }
}

/// Returns the ExternalArtifacts of a generator. With a `pathPattern`, its spec has their patterns.
fn artifacts(generator: &Value) -> impl Iterator<Item = ObjectKey> {
    let all =
        ["/spec/artifacts", "/status/inventory"].into_iter().flat_map(|it| items(generator, it));
    all.filter_map(|it| {
        marks::key("ExternalArtifact", object::namespace(generator), text(it, "/name"))
    })
}

/// Returns the objects of Flux that an object names, each with the JSON pointer of that name.
fn references(object: &Value) -> Vec<(String, ObjectKey)> {
    let mut found = Vec::new();
    for field in REFERENCES {
        let at = format!("/spec/{field}");
        let listed = (0..items(object, &at).len()).map(|index| format!("{at}/{index}"));
        for at in listed.chain([at.clone()]) {
            let Some(reference) = object.pointer(&at) else { continue };
            let usual = match field {
                "providerRef" => "Provider",
                "artifacts" => "ExternalArtifact",
                _ => text(object, "/kind"),
            };
            let kind = reference["kind"].as_str().unwrap_or(usual);
            let namespace = reference["namespace"].as_str().unwrap_or(object::namespace(object));
            let key = marks::key(kind, namespace, text(reference, "/name"));
            found.extend(key.map(|it| (format!("{at}/name"), it)));
        }
    }
    found
}
