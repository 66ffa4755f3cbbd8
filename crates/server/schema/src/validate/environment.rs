//! Environment variables of a container and the sources of their values.

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, entries, has},
    containers::Pod,
    texts,
};
use crate::{names, path::Path};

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

/// Pod fields that a file of the downward API supports.
const FILE_FIELDS: [&str; 5] = [
    "metadata.annotations",
    "metadata.labels",
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
];

pub fn variables(container: &Value, pod: &Pod, path: &Path, causes: &mut Causes) {
    causes.each(container, path, "env", |variable, path, causes| {
        causes.required_text(variable, path, "name", texts::variable);
        if has(variable, "valueFrom") {
            value_from(variable, pod, &path.field("valueFrom"), causes);
        }
    });
}

/// The source of a file of the downward API.
pub fn of_file(file: &Value, path: &Path, causes: &mut Causes) {
    match (file.get("fieldRef"), file.get("resourceFieldRef")) {
        (Some(reference), None) => field(reference, &FILE_FIELDS, &path.field("fieldRef"), causes),
        (None, Some(reference)) => {
            causes.present(reference, &path.field("resourceFieldRef"), &["containerName"]);
            amount(reference, &path.field("resourceFieldRef"), causes);
        }
        (None, None) => causes.required(path, "one of fieldRef and resourceFieldRef is required"),
        _ => {
            let why = "fieldRef and resourceFieldRef can not be specified simultaneously";
            causes.invalid(path, &"resource".into(), why);
        }
    }
}

fn value_from(variable: &Value, pod: &Pod, path: &Path, causes: &mut Causes) {
    let from = &variable["valueFrom"];
    for (source, reference) in entries(variable, "valueFrom") {
        let path = path.field(source);
        match source {
            "fieldRef" => field(reference, &FIELDS, &path, causes),
            "resourceFieldRef" => amount(reference, &path, causes),
            "configMapKeyRef" | "secretKeyRef" => key(reference, &path, causes),
            "fileKeyRef" => file_key(reference, pod, &path, causes),
            _ => {}
        }
    }
    let sources = entries(variable, "valueFrom").count();
    let why = if from.as_object().is_none_or(serde_json::Map::is_empty) {
        "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or \
         `fileKeyRef`"
    } else if !text(variable, "value").is_empty() {
        "may not be specified when `value` is not empty"
    } else if sources > 1 {
        "may not have more than one field specified at a time"
    } else {
        return;
    };
    causes.invalid(path, &"".into(), why);
}

fn field(reference: &Value, supported: &[&str], path: &Path, causes: &mut Causes) {
    let name = text(reference, "fieldPath");
    let at = path.field("fieldPath");
    if name.is_empty() {
        return causes.required(&at, "");
    }
    if !matches!(text(reference, "apiVersion"), "" | "v1") {
        return causes.invalid(
            &at,
            &name.into(),
            "error converting fieldPath: unsupported pod version",
        );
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
    let name = if name == "spec.host" { "spec.nodeName" } else { name };
    if supported.contains(&name) {
        return;
    }
    if KNOWN_FIELDS.contains(&name) || FIELDS.contains(&name) {
        causes.unsupported(&at, &name.into(), supported);
    } else {
        let why = format!("error converting fieldPath: field label not supported: {name}");
        causes.invalid(&at, &name.into(), why);
    }
}

fn amount(reference: &Value, path: &Path, causes: &mut Causes) {
    let name = text(reference, "resource");
    let at = path.field("resource");
    let units: &[&str] = if matches!(name, "limits.cpu" | "requests.cpu") {
        &["1m", "1"]
    } else {
        &["1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei"]
    };
    let divisor = text(reference, "divisor");
    let is_odd = !matches!(divisor, "" | "0") && !units.contains(&divisor);
    causes.refuse(
        is_odd,
        reference,
        path,
        "divisor",
        &format!("must be one of {}", units.join(", ")),
    );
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
    causes.required_text(reference, path, "key", texts::config_key);
}

fn file_key(reference: &Value, pod: &Pod, path: &Path, causes: &mut Causes) {
    causes.required_text(reference, path, "key", texts::variable);
    causes.required_text(reference, path, "path", texts::no_parent_steps);
    let name = causes.required_text(reference, path, "volumeName", texts::label);
    if !pod.volumes.contains_key(name) {
        causes.not_found(&path.field("volumeName"), &name.into());
    } else if !pod.empty_dirs.contains(name) {
        causes.invalid(
            &path.field("volumeName"),
            &name.into(),
            "referenced volume must be of type emptyDir",
        );
    }
}

/// The name of the ConfigMap or Secret.
fn object_name(reference: &Value, path: &Path, causes: &mut Causes) {
    causes.check(text(reference, "name"), &path.field("name"), texts::subdomain);
}

/// `envFrom`: whole ConfigMaps and Secrets.
pub fn sources(container: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("envFrom");
    for (index, source) in items(container, "envFrom").iter().enumerate() {
        let here = path.index(index);
        causes.text(source, &here, "prefix", texts::variable);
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
