//! The core group, except pods, services and storage.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::{
    object::{items, text},
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, entries, has},
    containers, labels, pods, resources, services, storage,
};
use crate::schema::path::Path;

/// The maximum size of all values of a ConfigMap or Secret together, in bytes.
const MAX_DATA: usize = 1024 * 1024;
const LIMITED: [&str; 3] = ["Container", "PersistentVolumeClaim", "Pod"];

pub fn validate(kind: &str, object: &Value, causes: &mut Causes) {
    let spec = &object["spec"];
    let path = Path::Root.field("spec");
    match kind {
        "Pod" => pod(spec, &path, causes),
        "PodTemplate" => {
            let context = pods::PodContext::default();
            pods::template(&object["template"], &context, &Path::Root.field("template"), causes);
        }
        "ReplicationController" => replication_controller(spec, &path, causes),
        "Service" => services::validate(spec, &path, causes),
        "ConfigMap" => config_map(object, causes),
        "Secret" => secret(object, causes),
        "PersistentVolumeClaim" => storage::claim(spec, &path, causes),
        "PersistentVolume" => storage::volume(spec, &path, causes),
        "ResourceQuota" => resources::quota(&spec["hard"], &path.field("hard"), causes),
        "LimitRange" => limit_range(spec, &path, causes),
        "Endpoints" => endpoints(object, causes),
        _ => {}
    }
}

fn pod(spec: &Value, path: &Path, causes: &mut Causes) {
    let context = pods::PodContext { is_pod: true, ..pods::PodContext::default() };
    pods::spec(spec, &context, path, causes);
    if !items(spec, "ephemeralContainers").is_empty() {
        causes.forbidden(&path.field("ephemeralContainers"), "cannot be set on create");
    }
    causes.one_of(spec, path, "restartPolicy", &["Always", "OnFailure", "Never"]);
}

fn replication_controller(spec: &Value, path: &Path, causes: &mut Causes) {
    causes.not_negative(spec, path, "minReadySeconds");
    if entries(spec, "selector").next().is_none() {
        causes.required(&path.field("selector"), "");
    }
    causes.not_negative(spec, path, "replicas");
    let at = path.field("template");
    if !has(spec, "template") {
        return causes.required(&at, "");
    }
    let picked = &spec["template"]["metadata"]["labels"];
    if !labels::matches(&json!({"matchLabels": spec["selector"]}), picked) {
        let none = json!({});
        let shown = if picked.is_null() { &none } else { picked };
        let why = "`selector` does not match template `labels`";
        causes.invalid(&at.field("metadata").field("labels"), shown, why);
    }
    let context = pods::PodContext::default();
    pods::kept_running("ReplicationController", &spec["template"], &context, &at, causes);
}

/// Keys are used as file names and variables.
fn keys(object: &Value, field: &str, causes: &mut Causes) {
    let path = Path::Root.field(field);
    for (key, _) in entries(object, field) {
        let path = path.key(key);
        let allowed = |it: u8| it.is_ascii_alphanumeric() || b"-_.".contains(&it);
        if key.is_empty() || !key.bytes().all(allowed) {
            let why = "a valid config key must consist of alphanumeric characters, '-', '_' or \
                       '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for \
                       validation is '[-._a-zA-Z0-9]+')";
            causes.invalid(&path, &key.into(), why);
        } else if key.len() > 253 {
            causes.invalid(&path, &key.into(), "must be no more than 253 characters");
        } else if matches!(key, "." | "..") {
            causes.invalid(&path, &key.into(), format!("must not be '{key}'"));
        }
    }
}

fn config_map(object: &Value, causes: &mut Causes) {
    for field in ["data", "binaryData"] {
        keys(object, field, causes);
    }
    let data = Path::Root.field("data");
    for (key, _) in entries(object, "data").filter(|it| has(&object["binaryData"], it.0)) {
        causes.invalid(&data.key(key), &key.into(), "duplicate of key present in binaryData");
    }
    let texts: usize = entries(object, "data").filter_map(|it| it.1.as_str()).map(str::len).sum();
    if MAX_DATA < texts + decoded(object, "binaryData") {
        causes.object_too_long(MAX_DATA);
    }
}

/// The decoded size of all values, which are Base64 in JSON.
fn decoded(object: &Value, field: &str) -> usize {
    let texts = entries(object, field).filter_map(|it| it.1.as_str());
    let padding = |it: &str| it.bytes().rev().take_while(|byte| *byte == b'=').count();
    texts.map(|it| it.len() / 4 * 3 - padding(it)).sum()
}

fn secret(object: &Value, causes: &mut Causes) {
    keys(object, "data", causes);
    let path = Path::Root.field("data");
    if MAX_DATA < decoded(object, "data") {
        causes.too_long(&path, MAX_DATA);
    }
    let data = &object["data"];
    let needed: &[&str] = match text(object, "type") {
        "kubernetes.io/tls" => &["tls.crt", "tls.key"],
        "kubernetes.io/dockerconfigjson" => &[".dockerconfigjson"],
        "kubernetes.io/dockercfg" => &[".dockercfg"],
        "kubernetes.io/ssh-auth" if text(data, "ssh-privatekey").is_empty() => {
            return causes.required(&path.key("ssh-privatekey"), "");
        }
        "kubernetes.io/basic-auth" if !has(data, "username") && !has(data, "password") => {
            &["username", "password"]
        }
        ACCOUNT_TOKEN_TYPE => {
            let name = ACCOUNT_NAME;
            if text(&object["metadata"]["annotations"], name).is_empty() {
                let meta = Path::Root.field("metadata");
                causes.required(&meta.field("annotations").key(name), "");
            }
            &[]
        }
        _ => &[],
    };
    for key in needed.iter().filter(|it| !has(data, it)) {
        causes.required(&path.key(key), "");
    }
    for key in [".dockerconfigjson", ".dockercfg"].iter().filter(|it| needed.contains(it)) {
        let content = data[*key].as_str().and_then(|it| STANDARD.decode(it).ok());
        let parsed = content.map(|it| serde_json::from_slice::<serde_json::Map<_, Value>>(&it));
        if let Some(Err(error)) = parsed {
            let shown = "<secret contents redacted>".into();
            causes.invalid(&path.key(key), &shown, error.to_string());
        }
    }
}

fn limit_range(spec: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("limits");
    let mut kinds = BTreeSet::new();
    for (index, limit) in items(spec, "limits").iter().enumerate() {
        let (path, kind) = (path.index(index), text(limit, "type"));
        if !LIMITED.contains(&kind) && !kind.contains('/') {
            let why = "must be a standard limit type or fully qualified";
            causes.invalid(&path.field("type"), &kind.into(), why);
        }
        if !kinds.insert(kind) {
            causes.duplicate(&path.field("type"), &kind.into());
        }
        for field in ["default", "defaultRequest"] {
            if kind == "Pod" && has(limit, field) {
                let why = "may not be specified when `type` is 'Pod'";
                causes.forbidden(&path.field(field), why);
            }
        }
        resources::ordered(limit, &path, causes);
    }
}

fn endpoints(object: &Value, causes: &mut Causes) {
    let path = Path::Root.field("subsets");
    for (index, subset) in items(object, "subsets").iter().enumerate() {
        let path = path.index(index);
        let groups = ["addresses", "notReadyAddresses"];
        if groups.iter().all(|it| items(subset, it).is_empty()) {
            causes.required(&path, "must specify `addresses` or `notReadyAddresses`");
        }
        causes.each(subset, &path, "ports", |port, path, causes| {
            containers::port_number(
                port.get("port").unwrap_or(&0.into()),
                &path.field("port"),
                causes,
            );
            causes.one_of(port, path, "protocol", &containers::PROTOCOLS);
            if 1 < items(subset, "ports").len() {
                causes.present(port, path, &["name"]);
            }
        });
        for group in groups {
            let path = path.field(group);
            for (index, it) in items(subset, group).iter().enumerate() {
                causes.non_loopback_address(text(it, "ip"), &path.index(index).field("ip"));
            }
        }
    }
}
