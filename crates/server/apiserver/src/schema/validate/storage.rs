//! Claims, persistent volumes and storage classes.

use kogge_model::{
    Quantity,
    object::{items, text},
};
use serde_json::{Value, json};

use super::{
    causes::{Causes, entries, has},
    labels, resources, volumes,
};
use crate::{
    names::{self, NameRule},
    schema::path::Path,
};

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

/// The name of the storage class, and the volume mode.
fn class(spec: &Value, path: &Path, causes: &mut Causes) {
    let name = text(spec, "storageClassName");
    if !name.is_empty()
        && let Some(why) = NameRule::Subdomain.check(name)
    {
        causes.invalid(&path.field("storageClassName"), &name.into(), why);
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
    if entries(spec, "capacity").any(|it| it.0 != "storage") || !has(&spec["capacity"], "storage") {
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
    }
    class(spec, path, causes);
}

pub fn storage_class(object: &Value, causes: &mut Causes) {
    let (root, provisioner) = (Path::Root, text(object, "provisioner"));
    let at = root.field("provisioner");
    if provisioner.is_empty() {
        causes.required(&at, "");
    } else if let Some(why) = names::label_key(&provisioner.to_lowercase()) {
        causes.invalid(&at, &provisioner.into(), why);
    }
    causes.one_of(object, &root, "reclaimPolicy", &["Delete", "Retain"]);
    causes.one_of(object, &root, "volumeBindingMode", &["Immediate", "WaitForFirstConsumer"]);
}
