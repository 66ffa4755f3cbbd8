//! Compares a prepared object with a live one, field by field.

use std::{collections::BTreeSet, fmt};

use kogge_model::{
    json::text,
    object::label,
    secrets::is_secret_field,
    well_known::{
        ACCOUNT_TOKEN_TYPE, ACCOUNT_UID, DEPLOYMENT_REVISION, LAST_APPLIED, NAMESPACE_NAME_LABEL,
        RESTORE_NAME_LABEL,
    },
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{
    marks::remove_marks,
    requests::remove_requests,
    scrub::{BINDING_ANNOTATIONS, JOB_LABELS},
};
use crate::{
    json::{is_empty, remove, set},
    names::BACKUP_NAME_LABEL,
    text::start_of,
};

const CONCEALED: &str = "(concealed)";
const LONGEST_VALUE: usize = 80;
const LONGEST_PATH: usize = 200;

/// Annotations that repeat other fields, or that count events on one cluster.
const IGNORED_ANNOTATIONS: [&str; 8] = [
    LAST_APPLIED,
    ACCOUNT_UID,
    DEPLOYMENT_REVISION,
    "deployment.kubernetes.io/revision-history",
    "deployment.kubernetes.io/desired-replicas",
    "deployment.kubernetes.io/max-replicas",
    "deprecated.daemonset.template.generation",
    "batch.kubernetes.io/job-tracking",
];

/// A field with another value in the backup than in the target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// A path such as `spec.containers[web].image`.
    pub path: String,
    /// The value as JSON, shortened or concealed. `None` if the field is absent.
    pub backup: Option<String>,
    pub live: Option<String>,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = &self.path;
        match (&self.backup, &self.live) {
            (Some(backup), Some(live)) if backup == live => write!(f, "{path}: differs {live}"),
            (Some(backup), Some(live)) => write!(f, "{path}: {backup} in the backup, {live} now"),
            (Some(backup), None) => write!(f, "{path}: {backup} in the backup, absent now"),
            (None, live) => {
                write!(
                    f,
                    "{path}: absent in the backup, {} now",
                    live.as_deref().unwrap_or("absent")
                )
            }
        }
    }
}

/// Returns the differences, without those in fields that servers set.
///
/// If the same restore has created `live`, its further fields are the target's defaults, and do not
/// count either.
pub fn compare(prepared: &Value, live: &Value) -> Vec<Difference> {
    let (differences, _) = differences_and_patch(prepared, live);
    differences
}

/// Returns the differences, and the merge patch that removes them from `live`.
pub(super) fn differences_and_patch(prepared: &Value, live: &Value) -> (Vec<Difference>, Value) {
    let restore = label(prepared, RESTORE_NAME_LABEL);
    let mut comparison = Comparison {
        assigned: assigned_fields(prepared),
        ignores_additions: restore.is_some() && restore == label(live, RESTORE_NAME_LABEL),
        objects: [prepared, live],
        differences: Vec::new(),
    };
    let patch = comparison.values("", &content(prepared), &content(live));
    (comparison.differences, patch.unwrap_or_else(|| json!({})))
}

/// Returns the part of an object that is compared.
fn content(object: &Value) -> Value {
    let mut content = object.clone();
    remove(&mut content, "", &["apiVersion", "kind", "metadata", "status"]);
    // An absent map becomes an empty one, so that a patch removes single keys and not all.
    let map = |it: &Value| if it.is_object() { it.clone() } else { json!({}) };
    for name in ["labels", "annotations"] {
        set(&mut content, &["metadata", name], map(&object["metadata"][name]));
    }
    if object["kind"] == "Secret" || object["kind"] == "ConfigMap" {
        set(&mut content, &["data"], map(&object["data"]));
    }
    if object["kind"] == "ClusterRole" && object["aggregationRule"].is_object() {
        remove(&mut content, "", &["rules"]);
    }
    remove_marks(&mut content);
    remove_requests(&mut content);
    remove(&mut content, "/metadata/labels", &[BACKUP_NAME_LABEL, RESTORE_NAME_LABEL]);
    remove(&mut content, "/metadata/annotations", &IGNORED_ANNOTATIONS);
    remove(&mut content, "/metadata/annotations", &BINDING_ANNOTATIONS);
    content
}

/// Returns the names of the fields that a restore leaves to the target.
fn assigned_fields(object: &Value) -> &'static [&'static str] {
    match text(&object["kind"]) {
        "Service" => &["clusterIP", "clusterIPs", "nodePort", "healthCheckNodePort"],
        "Pod" => &["nodeName", "priority", "ephemeralContainers"],
        "Job" => &["selector", JOB_LABELS[0], JOB_LABELS[1]],
        "PersistentVolumeClaim" => &["volumeName", "dataSource", "dataSourceRef", "selector"],
        "PersistentVolume" => &["uid", "resourceVersion"],
        "Namespace" => &[NAMESPACE_NAME_LABEL],
        "ServiceAccount" => &["secrets"],
        "Secret" if object["type"] == ACCOUNT_TOKEN_TYPE => &["token", "ca.crt", "namespace"],
        _ => &[],
    }
}

struct Comparison<'a> {
    assigned: &'static [&'static str],
    ignores_additions: bool,
    objects: [&'a Value; 2],
    differences: Vec<Difference>,
}

impl Comparison<'_> {
    /// Records the differences at and below `path`. Returns their merge patch, if there are any.
    fn values(&mut self, path: &str, backup: &Value, live: &Value) -> Option<Value> {
        if backup == live || is_same_number(backup, live) {
            return None;
        }
        match (backup, live) {
            (Value::Object(ours), Value::Object(theirs)) => {
                let keys: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
                let patches = keys.into_iter().filter_map(|key| {
                    Some((key.clone(), self.field(path, key, &backup[key], &live[key])?))
                });
                Some(patches.collect::<Value>()).filter(|it| *it != json!({}))
            }
            (Value::Array(ours), Value::Array(theirs)) if let Some(pairs) = pairs(ours, theirs) => {
                let before = self.differences.len();
                for (key, backup, live) in pairs {
                    self.values(&format!("{path}[{key}]"), backup, live);
                }
                (self.differences.len() > before).then(|| backup.clone())
            }
            (Value::Null, _) if self.ignores_additions && !path.starts_with("data") => None,
            _ => {
                self.record(path, backup, live);
                Some(backup.clone())
            }
        }
    }

    fn field(&mut self, path: &str, key: &str, backup: &Value, live: &Value) -> Option<Value> {
        // An empty selector selects everything, and an absent one nothing.
        let is_omitted = is_empty(backup)
            && is_empty(live)
            && !matches!(key, "podSelector" | "namespaceSelector" | "selector");
        if is_omitted || (backup.is_null() && self.assigned.contains(&key)) {
            return None;
        }
        let path = match (path, key.contains(['.', '/'])) {
            ("", _) => key.to_owned(),
            (_, true) => format!("{path}[{key}]"),
            (_, false) => format!("{path}.{key}"),
        };
        self.values(&path, backup, live)
    }

    fn record(&mut self, path: &str, backup: &Value, live: &Value) {
        let is_concealed = self.objects.iter().any(|it| is_secret_field(it, path));
        let show = |value: &Value| match value {
            Value::Null => None,
            _ if is_concealed => Some(CONCEALED.to_owned()),
            _ => Some(value.to_string()),
        };
        let backup = show(backup);
        let live = show(live);
        let skipped = backup.as_ref().zip(live.as_ref()).map_or(0, |(a, b)| common_start(a, b));
        let excerpt = |text: String| {
            let dots = if skipped > 0 { "..." } else { "" };
            start_of(&format!("{dots}{}", &text[skipped..]), LONGEST_VALUE)
        };
        let backup = backup.map(excerpt);
        let live = live.map(excerpt);
        self.differences.push(Difference { path: start_of(path, LONGEST_PATH), backup, live });
    }
}

/// Returns the bytes to skip, so that excerpts of two long texts show their first difference.
fn common_start(a: &str, b: &str) -> usize {
    let common = a.bytes().zip(b.bytes()).take_while(|(a, b)| a == b).count();
    if common < LONGEST_VALUE / 2 { 0 } else { a.floor_char_boundary(common - LONGEST_VALUE / 4) }
}

fn is_same_number(a: &Value, b: &Value) -> bool {
    (a.is_f64() || b.is_f64()) && a.as_f64() == b.as_f64()
}

/// Pairs the items of two lists by name, or else by position. Returns `None` if neither works.
fn pairs<'a>(
    ours: &'a [Value],
    theirs: &'a [Value],
) -> Option<Vec<(String, &'a Value, &'a Value)>> {
    if let Some((our_names, their_names)) = unique_names(ours).zip(unique_names(theirs)) {
        let shared = our_names.iter().filter(|it| their_names.contains(it));
        if shared.eq(their_names.iter().filter(|it| our_names.contains(it))) {
            let find = |items: &'a [Value], name: &str| {
                items.iter().find(|it| it["name"] == name).unwrap_or(&Value::Null)
            };
            let added = their_names.iter().filter(|it| !our_names.contains(it));
            let names = our_names.iter().chain(added);
            return Some(
                names.map(|it| ((*it).to_owned(), find(ours, it), find(theirs, it))).collect(),
            );
        }
    }
    let by_position = ours.iter().zip(theirs).enumerate();
    (ours.len() == theirs.len())
        .then(|| by_position.map(|(at, (a, b))| (at.to_string(), a, b)).collect())
}

fn unique_names(items: &[Value]) -> Option<Vec<&str>> {
    // Pairing by name takes quadratic time.
    const LONGEST_LIST: usize = 500;
    let names: Vec<&str> = items.iter().map(|it| it["name"].as_str()).collect::<Option<_>>()?;
    let is_unique = names.iter().collect::<BTreeSet<_>>().len() == names.len();
    (is_unique && names.len() <= LONGEST_LIST).then_some(names)
}
