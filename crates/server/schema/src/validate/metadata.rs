//! Labels, annotations and owners of any object.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, entries},
    labels,
};
use crate::{names, path::Path};

/// The limit for the annotations of one object, keys and values together, in bytes.
const MAX_ANNOTATIONS: usize = 256 * 1024;

pub fn validate(meta: &Value, path: &Path, causes: &mut Causes) {
    labels::labels(meta, "labels", &path.field("labels"), causes);
    annotations(meta, &path.field("annotations"), causes);
    owners(meta, &path.field("ownerReferences"), causes);
}

/// The metadata of an object that the holder creates later.
pub fn of_template(meta: &Value, path: &Path, causes: &mut Causes) {
    labels::labels(meta, "labels", &path.field("labels"), causes);
    annotations(meta, &path.field("annotations"), causes);
    let others = kogge_model::json::entries(meta)
        .filter(|(field, _)| !matches!(field.as_str(), "labels" | "annotations"));
    for (field, _) in others.filter(|(_, value)| !value.is_null()) {
        causes.forbidden(&path.field(field), "cannot be set");
    }
}

/// `path` is the path of the annotations.
pub fn annotations(meta: &Value, path: &Path, causes: &mut Causes) {
    let mut size = 0;
    for (key, value) in entries(meta, "annotations") {
        size += key.len() + value.as_str().map_or(0, str::len);
        if let Some(why) = names::label_key(&key.to_lowercase()) {
            causes.invalid(path, &key.into(), why);
        }
    }
    if size > MAX_ANNOTATIONS {
        causes.too_long(path, MAX_ANNOTATIONS);
    }
}

fn owners(meta: &Value, path: &Path, causes: &mut Causes) {
    let all = items(meta, "ownerReferences");
    for (index, owner) in all.iter().enumerate() {
        self::owner(owner, &path.index(index), causes);
    }
    let mut controllers = all.iter().filter(|it| it["controller"] == true);
    let Some(first) = controllers.next() else { return };
    // Kubernetes drops a repeated reference.
    if let Some(second) = controllers.find(|it| *it != first) {
        let [first, second] =
            [first, second].map(|it| format!("{}/{}", text(it, "kind"), text(it, "name")));
        let why = format!(
            "Only one reference can have Controller set to true. Found \"true\" in references for \
             {first} and {second}"
        );
        causes.invalid(path, &all.into(), why);
    }
}

fn owner(owner: &Value, path: &Path, causes: &mut Causes) {
    let version = text(owner, "apiVersion");
    for field in ["apiVersion", "kind", "name", "uid"] {
        if text(owner, field).is_empty() {
            causes.required(&path.field(field), "must not be empty");
        }
    }
    if version.matches('/').count() > 1 || version.ends_with('/') {
        let why = "must be <group>/<version> or <version>";
        causes.invalid(&path.field("apiVersion"), &version.into(), why);
    }
    if version == "v1" && text(owner, "kind") == "Event" {
        let why = "/v1, Kind=Event is disallowed from being an owner";
        causes.invalid(path, owner, why);
    }
}
