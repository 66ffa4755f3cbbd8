//! Claims, persistent volumes, storage classes and their drivers.

use kogge_model::{
    Quantity,
    object::{items, text},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, entries, has},
    labels, resources, scheduling, texts, volumes,
};
use crate::{names, path::Path};

const MODES: [&str; 4] = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];
const AFTERWARDS: [&str; 3] = ["Delete", "Recycle", "Retain"];

/// The spec of a claim.
pub fn claim(spec: &Value, path: &Path, causes: &mut Causes) {
    if items(spec, "accessModes").is_empty() {
        causes.required(&path.field("accessModes"), "at least 1 access mode is required");
    }
    labels::selector(&spec["selector"], &path.field("selector"), causes);
    access_modes(spec, path, causes);
    let at = path.field("resources");
    let storage = &spec["resources"]["requests"]["storage"];
    match storage.as_str().and_then(|it| it.parse::<Quantity>().ok()) {
        None => causes.required(&at.key("storage"), ""),
        Some(amount) if amount.is_negative() || amount.is_zero() => {
            causes.invalid(&at.key("storage"), storage, "must be greater than zero");
        }
        Some(_) => {}
    }
    class(spec, path, causes);
    for field in ["dataSource", "dataSourceRef"].into_iter().filter(|it| has(spec, it)) {
        let source = &spec[field];
        let at = path.field(field);
        causes.present(source, &at, &["name", "kind"]);
        let group = text(source, "apiGroup");
        if group.is_empty() {
            let why = "must be 'PersistentVolumeClaim' when referencing the default apiGroup";
            causes.refuse(source["kind"] != "PersistentVolumeClaim", spec, path, field, why);
        } else {
            causes.text(source, &at, "apiGroup", texts::subdomain);
        }
        causes.text(source, &at, "namespace", |it| texts::label(it).filter(|_| !it.is_empty()));
    }
    if let (Some(old), Some(new)) = (spec.get("dataSource"), spec.get("dataSourceRef"))
        && ["apiGroup", "kind", "name"].iter().any(|it| text(old, it) != text(new, it))
    {
        causes.invalid(&path.field("dataSource"), old, "must match dataSourceRef");
    }
}

/// Kubernetes drops these sources from a claim, though not from a template of claims.
pub fn without_ignored(spec: &Value) -> Value {
    let mut spec = spec.clone();
    let is_foreign = !text(&spec, "/dataSourceRef/namespace").is_empty();
    let is_alone = is_foreign || !has(&spec, "dataSourceRef");
    let source = ["/dataSource/apiGroup", "/dataSource/kind"].map(|it| text(&spec, it));
    let is_known = matches!(
        source,
        ["", "PersistentVolumeClaim"] | ["snapshot.storage.k8s.io", "VolumeSnapshot"]
    );
    if let Some(fields) = spec.as_object_mut() {
        fields.retain(|name, _| match name.as_str() {
            "dataSource" => is_known || !is_alone,
            "dataSourceRef" => !is_foreign,
            _ => true,
        });
    }
    spec
}

fn access_modes(spec: &Value, path: &Path, causes: &mut Causes) {
    let at = path.field("accessModes");
    let modes = items(spec, "accessModes");
    for mode in modes.iter().filter(|it| !MODES.contains(&it.as_str().unwrap_or_default())) {
        causes.unsupported(&at, mode, &MODES);
    }
    let alone = modes.iter().any(|it| *it == "ReadWriteOncePod");
    if alone && modes.iter().any(|it| *it != "ReadWriteOncePod") {
        causes.forbidden(&at, "may not use ReadWriteOncePod with other access modes");
    }
}

/// The names of the classes, and the volume mode.
fn class(spec: &Value, path: &Path, causes: &mut Causes) {
    for field in ["storageClassName", "volumeAttributesClassName"] {
        causes.text(spec, path, field, |it| texts::subdomain(it).filter(|_| !it.is_empty()));
    }
    causes.one_of(spec, path, "volumeMode", &["Block", "Filesystem"]);
}

/// The spec of a persistent volume.
pub fn volume(spec: &Value, path: &Path, causes: &mut Causes) {
    if items(spec, "accessModes").is_empty() {
        causes.required(&path.field("accessModes"), "");
    }
    access_modes(spec, path, causes);
    let at = path.field("capacity");
    if entries(spec, "capacity").next().is_none() {
        causes.required(&at, "");
    }
    if entries(spec, "capacity").any(|(name, _)| name != "storage")
        || !has(&spec["capacity"], "storage")
    {
        let none = json!({});
        let shown = if has(spec, "capacity") { &spec["capacity"] } else { &none };
        causes.unsupported(&at, shown, &["storage"]);
    }
    resources::amounts(spec, "capacity", path, causes);
    let size = &spec["capacity"]["storage"];
    if size.as_str().and_then(|it| it.parse::<Quantity>().ok()).is_some_and(Quantity::is_zero) {
        causes.invalid(&at.key("storage"), size, "must be greater than zero");
    }
    causes.one_of(spec, path, "persistentVolumeReclaimPolicy", &AFTERWARDS);
    if volumes::sources(spec, path, causes) == 0 {
        causes.required(path, "must specify a volume type");
    }
    if has(spec, "csi") && text(&spec["csi"], "volumeHandle").is_empty() {
        causes.required(&path.field("csi").field("volumeHandle"), "");
    }
    if has(spec, "local") && !has(&spec["nodeAffinity"], "required") {
        causes.required(&path.field("nodeAffinity"), "Local volume requires node affinity");
    } else if let Some(affinity) = spec.get("nodeAffinity") {
        let at = path.field("nodeAffinity");
        scheduling::node_selector(&affinity["required"], &at.field("required"), causes);
    }
    if has(spec, "volumeAttributesClassName") {
        causes.present(spec, path, &["csi", "volumeAttributesClassName"]);
    }
    class(spec, path, causes);
}

pub fn storage_class(object: &Value, causes: &mut Causes) {
    let root = Path::Root;
    let provisioner = text(object, "provisioner");
    let at = root.field("provisioner");
    if provisioner.is_empty() {
        causes.required(&at, "");
    } else if let Some(why) = names::label_key(&provisioner.to_lowercase()) {
        causes.invalid(&at, &provisioner.into(), why);
    }
    if object["reclaimPolicy"] != "" {
        causes.one_of(object, &root, "reclaimPolicy", &["Delete", "Retain"]);
    }
    causes.one_of(object, &root, "volumeBindingMode", &["Immediate", "WaitForFirstConsumer"]);
    if has(&object["parameters"], "") {
        causes.invalid(&root.field("parameters"), &"".into(), "field can not be empty.");
    }
    causes.distinct(object, &root, "allowedTopologies");
    causes.each(object, &root, "allowedTopologies", |term, path, causes| {
        causes.present(term, path, &["matchLabelExpressions"]);
        causes.unique(term, path, "matchLabelExpressions", "key");
        causes.each(term, path, "matchLabelExpressions", |it, path, causes| {
            causes.required_text(it, path, "key", texts::label_key);
            causes.present(it, path, &["values"]);
            causes.distinct(it, path, "values");
        });
    });
}

/// The spec of a CSIDriver.
pub fn driver(spec: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(spec, path, "fsGroupPolicy", &["File", "None", "ReadWriteOnceWithFSType"]);
    causes.within(spec, path, "nodeAllocatableUpdatePeriodSeconds", 10, i64::MAX);
    causes.unique(spec, path, "tokenRequests", "audience");
    causes.each(spec, path, "tokenRequests", |it, path, causes| {
        causes.within(it, path, "expirationSeconds", 600, 1 << 32);
    });
    let is_idle = has(spec, "serviceAccountTokenInSecrets") && !has(spec, "tokenRequests");
    causes.refuse(is_idle, spec, path, "serviceAccountTokenInSecrets", "needs tokenRequests");
    causes.each(spec, path, "volumeLifecycleModes", |it, path, causes| {
        if it != "Persistent" && it != "Ephemeral" {
            causes.unsupported(path, it, &["Persistent", "Ephemeral"]);
        }
    });
}
