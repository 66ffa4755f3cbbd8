//! Finds the deployers that still own fields of an object which kogge writes, as after a takeover by
//! version 0.4.

use kogge_model::{
    ObjectKey, object,
    well_known::{HELM_RELEASE_NAME, LAST_APPLIED},
};
use serde_json::Value;

use super::{DEPLOYERS, UNKNOWN, is_exempt, split};
use crate::{
    fields::{self, Entry, Path, entries, show},
    marks,
    ownership::{FIELD_MANAGER, HELM_MANAGER, KUSTOMIZATION_MANAGER},
};

/// The field managers with which kubectl writes whole files. The others are single edits.
const WHOLE_FILES: [&str; 4] = ["kubectl-client-side-apply", "kubectl-create", "kubectl", UNKNOWN];

/// The maps whose keys a person has chosen. Most other fields of an old deployer are defaults.
const OWN_KEYS: [&str; 4] = ["f:labels", "f:annotations", "f:data", "f:nodeSelector"];

#[derive(Debug, PartialEq, Eq)]
pub struct Earlier {
    /// The place of its entry in managedFields.
    pub index: usize,
    /// The fields that no other manager has, so that a takeover would remove them. List items and the keys
    /// of maps come first.
    pub sole_fields: Vec<String>,
}

/// Whether the compact JSON of objects can have an earlier deployer. The text is searched much faster
/// than its managedFields are parsed.
pub fn mentions_deployer(json: &str) -> bool {
    let mut others =
        DEPLOYERS.iter().chain(&WHOLE_FILES).filter(|name| **name != KUSTOMIZATION_MANAGER);
    others.any(|name| json.contains(&format!("\"manager\":\"{name}\"")))
}

/// Empty if kogge does not write the object, or is meant to share it.
pub fn earlier_deployers(live: &Value) -> Vec<Earlier> {
    let has = |name: &str| entries(live).any(|entry| entry.manager == name);
    // The template of a release has the label too. Its `helm` on a cluster is somebody else's.
    let is_release = object::label(live, HELM_RELEASE_NAME).is_some() && !has(FIELD_MANAGER);
    let is_own = |name: &str| {
        name == FIELD_MANAGER || name == KUSTOMIZATION_MANAGER || is_release && name == HELM_MANAGER
    };
    let merges = marks::has(live, "ssa", "Merge");
    if !entries(live).any(|entry| is_own(entry.manager))
        || merges
        || is_exempt(&ObjectKey::of(live))
    {
        return Vec::new();
    }
    let is_earlier = |entry: &Entry<'_>| {
        let deploys = DEPLOYERS.contains(&entry.manager) || WHOLE_FILES.contains(&entry.manager);
        deploys && entry.subresource.is_empty() && !is_own(entry.manager)
    };
    let staying: Vec<&Value> =
        entries(live).filter(|entry| !is_earlier(entry)).map(|entry| entry.fields).collect();
    let found = entries(live).enumerate().filter(|(_, entry)| is_earlier(entry));
    let described = found.filter_map(|(index, entry)| {
        let (_, lost) = split(entry.fields);
        Some(Earlier { index, sole_fields: sole_fields(&lost?, &staying) })
    });
    described.collect()
}

fn sole_fields(set: &Value, staying: &[&Value]) -> Vec<String> {
    let kubectls_note = format!("f:{LAST_APPLIED}");
    let is_used = |path: &Path<'_>| {
        let reaches = |set: &Value| path.iter().try_fold(set, |at, key| at.get(*key)).is_some();
        staying.iter().any(|set| reaches(set) || fields::owns(set, path))
    };
    let is_named = |path: &Path<'_>| {
        path.last().is_some_and(|last| *last != kubectls_note && !OWN_KEYS.contains(last))
    };
    let sole: Vec<Path<'_>> =
        fields::paths(set).into_iter().filter(|path| is_named(path) && !is_used(path)).collect();
    let is_inner =
        |path: &Path<'_>| sole.iter().any(|outer| outer != path && path.starts_with(outer));
    let is_chosen = |path: &Path<'_>| match path[..] {
        [.., parent, last] => OWN_KEYS.contains(&parent) || !last.starts_with("f:"),
        _ => false,
    };
    let mut outermost: Vec<&Path<'_>> = sole.iter().filter(|path| !is_inner(path)).collect();
    outermost.sort_by_key(|path| !is_chosen(path));
    outermost.into_iter().map(|path| show(path)).collect()
}
