//! Gives kogge the fields of the tool that has deployed an object before.
//!
//! Server-side apply removes a field only when its last owner drops it. While Argo CD or kubectl still
//! owns a variable, that variable would stay after it has left Git. Controllers keep their fields.

mod earlier;
mod forecast;

use std::collections::BTreeSet;

use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    well_known::{LAST_APPLIED, RESTARTED_AT},
};
use serde_json::{Map, Value, json};

use crate::{
    fields::{self, Entry, Path, entries, show},
    marks::{ARGO_OPTIONS, HELM_POLICY},
    ownership::{HELM_MANAGER, KUSTOMIZATION_MANAGER, own_entry},
    pod::runs_once,
};

pub use self::{
    earlier::{Earlier, earlier_deployers, mentions_deployer},
    forecast::without_dropped,
};

/// The field managers of Helm, Flux and Argo CD, and those of kogge's own Kustomizations.
const DEPLOYERS: [&str; 6] = [
    HELM_MANAGER,
    "helm-controller",
    "kustomize-controller",
    "argocd-controller",
    "argocd-application-controller",
    KUSTOMIZATION_MANAGER,
];

/// The owner that the API server gives to the fields of an object that had no managedFields.
const UNKNOWN: &str = "before-first-apply";

/// After a switch to instances: the owner of the fields that others had added to a template.
const ADDED: &str = "kogge-added-on-hub";

/// A user puts this before the name of a field manager, and kogge takes its fields at the next write.
pub const OFFERED: &str = "kogge-takeover-";

/// Prefixes of the annotations and labels that stay: approvals, requests, protection from pruning,
/// and the time of `kubectl rollout restart`, without which all pods would start again.
const KEPT_PREFIXES: [&str; 6] = [
    "kogge.dev/",
    "kustomize.toolkit.fluxcd.io/",
    "reconcile.fluxcd.io/",
    HELM_POLICY,
    ARGO_OPTIONS,
    RESTARTED_AT,
];

/// The writer that takes fields over.
#[derive(Clone, Copy, Debug)]
pub struct Taker<'a> {
    pub manager: &'a str,
    /// Each write takes the fields of kubectl, as a Kustomization does in Flux. Otherwise only the first
    /// one does.
    pub reverts_edits: bool,
    /// The field manager of another owner that still has the object too.
    pub sharer: Option<&'a str>,
}

#[derive(Debug, PartialEq)]
pub struct Takeover {
    /// The JSON patch that changes the owners. It fails if the object has changed since it was read.
    pub patch: Value,
    /// Each manager that loses fields, with these fields.
    from: Vec<(String, Value)>,
}

/// Whether a field manager is a tool that people run.
pub fn is_by_hand(manager: &str) -> bool {
    manager.starts_with("kubectl") || manager == "kogge-apply"
}

/// Whether a field manager belongs to a tool that deploys objects, and not to a controller.
pub fn is_deployer(manager: &str) -> bool {
    is_by_hand(manager) || DEPLOYERS.contains(&manager) || manager == UNKNOWN
}

/// Whether a user has [offered](OFFERED) fields. The metadata of `live` is enough.
pub fn is_offered(live: &Value) -> bool {
    entries(live).any(|entry| entry.manager.starts_with(OFFERED) && has_fields_to_take(&entry))
}

fn has_fields_to_take(entry: &Entry<'_>) -> bool {
    let (_, lost) = split(entry.fields);
    entry.subresource.is_empty() && lost.is_some()
}

/// Whether the fields of an earlier deployer stay with it. Many share a Namespace, and a field that a
/// volume or a Job loses is immutable, so the API server would refuse each apply.
pub fn is_exempt(key: &ObjectKey) -> bool {
    let is_volume = key.group.is_empty() && key.kind.starts_with("PersistentVolume");
    key.is_namespace() || is_volume || runs_once(key)
}

/// `None` if the object has no fields to take. The metadata of `live` is enough.
pub fn plan(live: &Value, taker: &Taker<'_>) -> Option<Takeover> {
    let is_own = |it: &Value| {
        it["manager"] == taker.manager && it["operation"] == "Apply" && it["subresource"].is_null()
    };
    let (own, others): (Vec<&Value>, Vec<&Value>) =
        items(live, "/metadata/managedFields").iter().partition(|it| is_own(it));
    let is_first = own.is_empty() && !is_exempt(&ObjectKey::of(live));
    let mut own = own.first().map_or_else(|| new_entry(live, taker.manager), |it| (*it).clone());
    let before = own["fieldsV1"].clone();
    let mut remaining = Vec::new();
    let mut from = Vec::new();
    for entry in others {
        let mut entry = entry.clone();
        if loses_fields(&entry, taker, is_first) {
            let (kept, lost) = split(&entry["fieldsV1"]);
            if let Some(lost) = lost {
                unite(&mut own["fieldsV1"], &lost);
                from.push((text(&entry, "/manager").to_owned(), lost));
            }
            let Some(kept) = kept else { continue };
            entry["fieldsV1"] = kept;
        }
        remaining.push(entry);
    }
    // The keys of a Secret that were applied as `stringData` are stored, and so must be owned, in `data`.
    let is_kustomization = taker.manager == KUSTOMIZATION_MANAGER;
    if let Some(keys) = own["fieldsV1"].get("f:stringData").filter(|_| is_kustomization) {
        let data = json!({"f:data": keys});
        unite(&mut own["fieldsV1"], &data);
    }
    if from.is_empty() && own["fieldsV1"] == before {
        return None;
    }
    remaining.insert(0, own);
    Some(Takeover { patch: replace_owners(live, &remaining), from })
}

/// The JSON patch after which `manager` owns the fields that the agent has applied, beside the agent. Without
/// it they would have no owner after the agent's release, and would stay when they leave Git. `None` if
/// nothing is left to share. The metadata of `live` is enough.
///
/// The fields that others have added to `template` are not in Git, so they get [another owner](ADDED).
pub fn share_with(live: &Value, manager: &str, template: Option<&Value>) -> Option<Value> {
    let applied = own_entry(live).filter(|_| !is_exempt(&ObjectKey::of(live)))?;
    let (_, shared) = split(applied.fields);
    let shared = shared?;
    let (from_git, others): (Vec<_>, Vec<_>) =
        template.into_iter().flat_map(entries).partition(|it| it.manager == KUSTOMIZATION_MANAGER);
    let mut added: BTreeSet<Path<'_>> =
        others.iter().flat_map(|it| fields::paths(it.fields)).collect();
    added.retain(|path| !from_git.iter().any(|it| fields::owns(it.fields, path)));
    let before = items(live, "/metadata/managedFields");
    let mut all = before.to_vec();
    for (manager, is_added) in [(manager, false), (ADDED, true)] {
        let Some(part) = part_of(&shared, &|path| added.contains(path) == is_added, &[]) else {
            continue;
        };
        let is_own = |it: &Value| {
            it["manager"] == manager && it["operation"] == "Apply" && it["subresource"].is_null()
        };
        let at = all.iter().position(is_own).unwrap_or_else(|| {
            all.push(new_entry(live, manager));
            all.len() - 1
        });
        unite(&mut all[at]["fieldsV1"], &part);
    }
    (all != before).then(|| replace_owners(live, &all))
}

/// The paths of a field set that are `wanted`. `at` leads to the set. `None` is an empty set.
fn part_of<'a>(
    set: &'a Value,
    wanted: &dyn Fn(&Path<'a>) -> bool,
    at: &[&'a str],
) -> Option<Value> {
    let mut part = Map::new();
    for (key, inner) in set.as_object()? {
        let path = if key == "." { at.to_vec() } else { [at, &[key.as_str()]].concat() };
        let kept = if is_leaf(inner) {
            wanted(&path).then(|| inner.clone())
        } else {
            part_of(inner, wanted, &path)
        };
        part.extend(kept.map(|it| (key.clone(), it)));
    }
    (!part.is_empty()).then(|| part.into())
}

fn replace_owners(live: &Value, entries: &[Value]) -> Value {
    json!([
        {"op": "replace", "path": "/metadata/resourceVersion", "value": object::resource_version(live)},
        {"op": "replace", "path": "/metadata/managedFields", "value": entries},
    ])
}

fn new_entry(live: &Value, manager: &str) -> Value {
    json!({"manager": manager, "operation": "Apply", "apiVersion": live["apiVersion"],
        "fieldsType": "FieldsV1", "fieldsV1": {}})
}

fn loses_fields(entry: &Value, taker: &Taker<'_>, is_first: bool) -> bool {
    let manager = text(entry, "/manager");
    let is_edit = is_by_hand(manager) || manager == UNKNOWN || manager == taker.manager;
    let is_taken = manager.starts_with(OFFERED)
        || is_first && is_deployer(manager) && taker.sharer != Some(manager)
        || taker.reverts_edits && is_edit;
    is_taken && text(entry, "/subresource").is_empty()
}

/// Splits a field set into the [fields that stay](KEPT_PREFIXES) and the others. `None` is an empty set.
fn split(set: &Value) -> (Option<Value>, Option<Value>) {
    let mut kept = Map::new();
    let mut lost = Map::new();
    for (key, inner) in set.as_object().into_iter().flatten() {
        let name = key.strip_prefix("f:").unwrap_or_default();
        let (inner_kept, inner_lost) = if KEPT_PREFIXES.iter().any(|it| name.starts_with(it)) {
            (Some(inner.clone()), None)
        } else if is_leaf(inner) {
            (None, Some(inner.clone()))
        } else {
            split(inner)
        };
        kept.extend(inner_kept.map(|it| (key.clone(), it)));
        lost.extend(inner_lost.map(|it| (key.clone(), it)));
    }
    let unless_empty = |it: Map<String, Value>| (!it.is_empty()).then(|| it.into());
    (unless_empty(kept), unless_empty(lost))
}

fn is_leaf(set: &Value) -> bool {
    set.as_object().is_some_and(Map::is_empty)
}

/// Adds one field set to another.
fn unite(all: &mut Value, more: &Value) {
    for (key, inner) in more.as_object().into_iter().flatten() {
        let Some(known) = all.get_mut(key) else {
            all[key] = inner.clone();
            continue;
        };
        // A leaf that gets children must still own the field itself.
        if is_leaf(known) != is_leaf(inner) {
            known["."] = json!({});
        }
        unite(known, inner);
    }
}

impl Takeover {
    /// Names the fields that the apply after the takeover removed, by manager. Empty if it removed
    /// none.
    pub fn removed(&self, before: &Value, after: &Value) -> String {
        let own_annotation = format!("f:{LAST_APPLIED}");
        let mut removed = Vec::new();
        for (manager, set) in &self.from {
            let gone: Vec<Path<'_>> = fields::paths(set)
                .into_iter()
                .filter(|path| find(path, before).is_some() && find(path, after).is_none())
                // Each annotation is named, but for the one that kubectl writes for itself.
                .filter(|path| path.last() != Some(&own_annotation.as_str()))
                .filter(|path| path[..] != ["f:metadata", "f:annotations"])
                .collect();
            let is_below_other = |path: &Path<'_>| {
                gone.iter().any(|it| it.len() < path.len() && path.starts_with(it))
            };
            let names: Vec<String> =
                gone.iter().filter(|it| !is_below_other(it)).map(|it| show(it)).collect();
            if !names.is_empty() {
                removed.push(format!("{} of {manager}", names.join(", ")));
            }
        }
        removed.join("; ")
    }
}

fn find<'a>(path: &[&str], object: &'a Value) -> Option<&'a Value> {
    path.iter().try_fold(object, |at, key| match key.strip_prefix("f:") {
        Some(name) => at.get(name),
        None => at.get(position(key, at)?),
    })
}

/// The place of the item that a key of a field set selects in a list.
fn position(key: &str, list: &Value) -> Option<usize> {
    match key.split_once(':')? {
        ("i", index) => index.parse().ok(),
        (kind, selector) => {
            let wanted: Value = serde_json::from_str(selector).ok()?;
            let has_keys = |item: &Value| {
                wanted.as_object().into_iter().flatten().all(|(name, value)| item[name] == *value)
            };
            let mut items = list.as_array()?.iter();
            items.position(|item| if kind == "k" { has_keys(item) } else { *item == wanted })
        }
    }
}

#[cfg(test)]
mod tests;
