//! Flux's kinds, labels and field managers. Pure.

use kogge_api::{kind::ARTIFACT_GENERATOR, placing::owner_labels};
use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use serde_json::{Map, Value};

use crate::adopt::tool::{ADOPTED, Tool, Unplaced};

pub const KUSTOMIZATION: &str = "Kustomization";
pub const RELEASE: &str = "HelmRelease";

/// The label selector for Flux's own controllers, definitions and roles. Users give the first label
/// to their monitors and dashboards too.
pub const COMPONENTS: &str = "app.kubernetes.io/part-of=flux,app.kubernetes.io/instance";

/// The kinds of Flux's toolkit that a hub runs, with their groups.
const KINDS: [(&str, &str); 10] = [
    (KUSTOMIZATION, "kustomize"),
    (RELEASE, "helm"),
    ("GitRepository", "source"),
    ("OCIRepository", "source"),
    ("HelmRepository", "source"),
    ("HelmChart", "source"),
    ("ExternalArtifact", "source"),
    ("Alert", "notification"),
    ("Provider", "notification"),
    ("Receiver", "notification"),
];

pub static FLUX: Tool = Tool {
    name: "Flux",
    owns,
    is_manager: |it| successor(it).is_some(),
    is_record: is_owner_label,
    // The hub's Kustomizations and HelmReleases set the same labels.
    is_removed: |_| false,
    successors,
    unplaced: |_| Unplaced::Needed,
};

fn owns(live: &Value) -> bool {
    let has_manager = object::items(live, "/metadata/managedFields").iter().any(FLUX.is_manager);
    let is_kogges = [ADOPTED, MANAGED_LABEL].iter().any(|it| object::label(live, it).is_some());
    owner(live).is_some() && !is_component(live) && (has_manager || !is_kogges)
}

/// Returns the hub's field manager in place of an entry of `managedFields` that is Flux's.
pub fn successor(entry: &Value) -> Option<&'static str> {
    match object::text(entry, "/manager") {
        _ if entry["subresource"].is_string() => None,
        "kustomize-controller" | "kogge-kustomization" => Some(manager(KUSTOMIZATION)),
        // Flux may have taken over a release of the helm program.
        "helm-controller" | "helm" => Some(manager(RELEASE)),
        _ => None,
    }
}

/// After the way back, an object has Flux's manager and the hub's. Their entries become one.
fn successors(live: &Value) -> Value {
    let mut all: Vec<Value> = Vec::new();
    for entry in object::items(live, "/metadata/managedFields") {
        let mut entry = entry.clone();
        if let Some(manager) = successor(&entry) {
            entry["manager"] = manager.into();
        }
        let id = ["manager", "operation", "apiVersion", "subresource"];
        match all.iter_mut().find(|it| id.iter().all(|name| it[name] == entry[name])) {
            Some(known) => unite(&mut known["fieldsV1"], &entry["fieldsV1"]),
            None => all.push(entry),
        }
    }
    all.into()
}

/// Adds the fields of one `FieldsV1` set to another.
pub fn unite(all: &mut Value, more: &Value) {
    if !all.is_object() {
        *all = Map::new().into();
    }
    for (name, inner) in more.as_object().into_iter().flatten() {
        unite(&mut all[name], inner);
    }
}

/// Returns the field manager with which the hub applies the objects of an owner of this kind.
pub fn manager(kind: &str) -> &'static str {
    if kind == RELEASE { "helm" } else { "kogge-kustomization" }
}

/// Returns `None` unless a hub runs the kind.
pub fn key(kind: &str, namespace: &str, name: &str) -> Option<ObjectKey> {
    if kind == ARTIFACT_GENERATOR.name {
        return Some(ARTIFACT_GENERATOR.key(namespace, name));
    }
    let (_, group) = KINDS.iter().find(|(name, _)| *name == kind)?;
    Some(ObjectKey::new(&format!("{group}.toolkit.fluxcd.io"), kind, namespace, name))
}

pub fn is_fluxs_group(group: &str) -> bool {
    group.ends_with(".fluxcd.io")
}

/// Whether objects of this kind apply other objects.
pub fn is_owner(key: &ObjectKey) -> bool {
    is_fluxs_group(&key.group) && [KUSTOMIZATION, RELEASE].contains(&key.kind.as_str())
}

pub fn is_owner_label(name: &str) -> bool {
    [KUSTOMIZATION, RELEASE].iter().any(|it| owner_labels(it).contains(&name))
}

/// Returns the HelmRelease or the Kustomization that the labels of an object name.
pub fn owner(object: &Value) -> Option<ObjectKey> {
    [RELEASE, KUSTOMIZATION].into_iter().find_map(|kind| {
        let [namespace, name] = owner_labels(kind).map(|it| object::label(object, it));
        key(kind, namespace?, name?)
    })
}

pub fn is_stored_release(object: &Value) -> bool {
    object["type"] == "helm.sh/release.v1"
}

pub fn is_component(object: &Value) -> bool {
    COMPONENTS.split(',').all(|rule| match rule.split_once('=') {
        Some((name, value)) => object::label(object, name) == Some(value),
        None => object::label(object, rule).is_some(),
    })
}

/// Whether a Kustomization neither creates nor changes this object.
pub fn is_ignored(object: &Value) -> bool {
    [("reconcile", "disabled"), ("ssa", "ignore")].iter().any(|(name, value)| {
        let name = format!("kustomize.toolkit.fluxcd.io/{name}");
        let found = [object::annotation(object, &name), object::label(object, &name)];
        found.into_iter().flatten().any(|it| it.eq_ignore_ascii_case(value))
    })
}
