//! The core group, except pods, services and storage.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::{
    Quantity,
    object::{items, text},
    well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_TYPE},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, entries, has},
    endpoints, labels, pods, resources, services, storage, texts,
};
use crate::path::Path;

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
        "PersistentVolumeClaim" => storage::claim(&storage::without_ignored(spec), &path, causes),
        "PersistentVolume" => storage::volume(spec, &path, causes),
        "ResourceQuota" => {
            resources::quota(&spec["hard"], &path.field("hard"), causes);
            for name in
                ["storage", "limits.storage"].into_iter().filter(|it| has(&spec["hard"], it))
            {
                let why = "must be a standard resource for quota";
                causes.invalid(&path.field("hard").key(name), &name.into(), why);
            }
            resources::scopes(spec, &path, causes);
        }
        "LimitRange" => limit_range(spec, &path, causes),
        "Endpoints" => endpoints::of_service(object, causes),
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

fn keys(object: &Value, field: &str, causes: &mut Causes) {
    for (key, _) in entries(object, field) {
        causes.check(key, &Path::Root.field(field).key(key), texts::config_key);
    }
}

fn config_map(object: &Value, causes: &mut Causes) {
    for field in ["data", "binaryData"] {
        keys(object, field, causes);
    }
    let data = Path::Root.field("data");
    for (key, _) in entries(object, "data").filter(|(key, _)| has(&object["binaryData"], key)) {
        causes.invalid(&data.key(key), &key.into(), "duplicate of key present in binaryData");
    }
    let texts: usize =
        entries(object, "data").filter_map(|(_, value)| value.as_str()).map(str::len).sum();
    if texts + decoded(object, "binaryData") > MAX_DATA {
        causes.object_too_long(MAX_DATA);
    }
}

/// The decoded size of all values, which are Base64 in JSON.
fn decoded(object: &Value, field: &str) -> usize {
    let texts = entries(object, field).filter_map(|(_, value)| value.as_str());
    let padding = |it: &str| it.bytes().rev().take_while(|byte| *byte == b'=').count();
    texts.map(|it| it.len() / 4 * 3 - padding(it)).sum()
}

fn secret(object: &Value, causes: &mut Causes) {
    keys(object, "data", causes);
    let path = Path::Root.field("data");
    if decoded(object, "data") > MAX_DATA {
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
        let path = path.index(index);
        let kind = text(limit, "type");
        if !LIMITED.contains(&kind) && !kind.contains('/') {
            let why = "must be a standard limit type or fully qualified";
            causes.invalid(&path.field("type"), &kind.into(), why);
        }
        causes.text(limit, &path, "type", texts::label_key);
        if !kinds.insert(kind) {
            causes.duplicate(&path.field("type"), &kind.into());
        }
        for field in ["default", "defaultRequest"] {
            if kind == "Pod" && has(limit, field) {
                let why = "may not be specified when `type` is 'Pod'";
                causes.forbidden(&path.field(field), why);
            }
        }
        for field in ["min", "max", "default", "defaultRequest", "maxLimitRequestRatio"] {
            for (name, _) in entries(limit, field).filter(|_| matches!(kind, "Container" | "Pod")) {
                resources::name(name, &path.field(field).key(name), causes);
            }
        }
        if kind == "PersistentVolumeClaim"
            && ["min", "max"].iter().all(|it| !has(&limit[it], "storage"))
        {
            causes.required(
                &path.field("limits"),
                "either minimum or maximum storage value is required",
            );
        }
        for (name, ratio) in entries(limit, "maxLimitRequestRatio") {
            if ratio
                .as_str()
                .and_then(|it| it.parse::<Quantity>().ok())
                .is_some_and(|it| it.milli() < 1000)
            {
                causes.invalid(
                    &path.field("maxLimitRequestRatio").key(name),
                    ratio,
                    "must be at least 1",
                );
            }
        }
        resources::ordered(limit, &path, causes);
    }
}
