//! Environment variables of a container and the sources of their values.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::causes::{Causes, entries, has};
use crate::{names, schema::path::Path};

/// Pod fields that `fieldRef` supports.
const FIELDS: [&str; 9] = [
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];
/// Pod fields that exist but that `fieldRef` does not support. Kubernetes has a different error for
/// them.
const KNOWN_FIELDS: [&str; 5] = [
    "metadata.annotations",
    "metadata.labels",
    "spec.restartPolicy",
    "spec.schedulerName",
    "status.phase",
];
const AMOUNTS: [&str; 6] = [
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
];

pub fn variables(container: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("env");
    for (index, variable) in items(container, "env").iter().enumerate() {
        let path = path.index(index);
        let name = text(variable, "name");
        if name.is_empty() {
            causes.required(&path.field("name"), "");
        } else if !name.bytes().all(|it| (b' '..=b'~').contains(&it) && it != b'=') {
            let why = "a valid environment variable name must consist only of printable ASCII \
                       characters other than '='";
            causes.invalid(&path.field("name"), &name.into(), why);
        }
        if has(variable, "valueFrom") {
            value_from(variable, &path.field("valueFrom"), causes);
        }
    }
}

fn value_from(variable: &Value, path: &Path, causes: &mut Causes) {
    let from = &variable["valueFrom"];
    for (source, reference) in entries(variable, "valueFrom") {
        let path = path.field(source);
        match source {
            "fieldRef" => field(text(reference, "fieldPath"), &path, causes),
            "resourceFieldRef" => amount(text(reference, "resource"), &path, causes),
            "configMapKeyRef" | "secretKeyRef" => key(reference, &path, causes),
            _ => {}
        }
    }
    let sources = entries(variable, "valueFrom").count();
    let why = if from.as_object().is_none_or(serde_json::Map::is_empty) {
        "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or \
         `fileKeyRef`"
    } else if !text(variable, "value").is_empty() {
        "may not be specified when `value` is not empty"
    } else if 1 < sources {
        "may not have more than one field specified at a time"
    } else {
        return;
    };
    causes.invalid(path, &"".into(), why);
}

fn field(name: &str, path: &Path, causes: &mut Causes) {
    let at = path.field("fieldPath");
    if name.is_empty() {
        return causes.required(&at, "");
    }
    if let Some((holder, key)) = name.strip_suffix("']").and_then(|it| it.split_once("['")) {
        if !matches!(holder, "metadata.annotations" | "metadata.labels") {
            let why = format!(
                "error converting fieldPath: field label does not support subscript: {name}"
            );
            causes.invalid(&at, &name.into(), why);
        } else if let Some(why) = names::label_key(&key.to_lowercase()) {
            causes.invalid(path, &key.into(), why);
        }
        return;
    }
    if KNOWN_FIELDS.contains(&name) {
        causes.unsupported(&at, &name.into(), &FIELDS);
    } else if !FIELDS.contains(&name) && name != "spec.host" {
        let why = format!("error converting fieldPath: field label not supported: {name}");
        causes.invalid(&at, &name.into(), why);
    }
}

fn amount(name: &str, path: &Path, causes: &mut Causes) {
    let at = path.field("resource");
    let is_pages =
        ["limits.hugepages-", "requests.hugepages-"].iter().any(|it| name.starts_with(it));
    if name.is_empty() {
        causes.required(&at, "");
    } else if !is_pages && !AMOUNTS.contains(&name) {
        causes.unsupported(&at, &name.into(), &AMOUNTS);
    }
}

fn key(reference: &Value, path: &Path, causes: &mut Causes) {
    object_name(reference, path, causes);
    if text(reference, "key").is_empty() {
        causes.required(&path.field("key"), "");
    }
}

/// The name of the ConfigMap or Secret.
fn object_name(reference: &Value, path: &Path, causes: &mut Causes) {
    let name = text(reference, "name");
    if let Some(why) = names::NameRule::Subdomain.check(name) {
        causes.invalid(&path.field("name"), &name.into(), why);
    }
}

/// `envFrom`: whole ConfigMaps and Secrets.
pub fn sources(container: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("envFrom");
    for (index, source) in items(container, "envFrom").iter().enumerate() {
        let here = path.index(index);
        let given: Vec<&str> =
            ["configMapRef", "secretRef"].into_iter().filter(|it| has(source, it)).collect();
        for kind in &given {
            let name = text(&source[*kind], "name");
            if name.is_empty() {
                causes.required(&here.field(kind).field("name"), "");
            } else {
                object_name(&source[*kind], &here.field(kind), causes);
            }
        }
        match given.len() {
            0 => {
                let why = "must specify one of: `configMapRef` or `secretRef`";
                causes.invalid(&path, &"".into(), why);
            }
            1 => {}
            _ => {
                let why = "may not have more than one field specified at a time";
                causes.invalid(&path, &"".into(), why);
            }
        }
    }
}
