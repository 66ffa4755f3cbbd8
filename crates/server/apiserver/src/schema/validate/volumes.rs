//! Volumes of pods, PersistentVolumes, and volume mounts.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers, storage,
};
use crate::{
    names::NameRule,
    schema::{builtin_defaults, path::Path},
};

/// The required fields of each volume source that are texts or lists.
const REQUIRED_FIELDS: [(&str, &[&str]); 23] = [
    ("awsElasticBlockStore", &["volumeID"]),
    ("azureDisk", &["diskName", "diskURI"]),
    ("azureFile", &["secretName", "shareName"]),
    ("cephfs", &["monitors"]),
    ("cinder", &["volumeID"]),
    ("configMap", &["name"]),
    ("csi", &["driver"]),
    ("flexVolume", &["driver"]),
    ("gcePersistentDisk", &["pdName"]),
    ("gitRepo", &["repository"]),
    ("glusterfs", &["endpoints", "path"]),
    ("hostPath", &["path"]),
    ("iscsi", &["targetPortal", "iqn"]),
    ("local", &["path"]),
    ("nfs", &["server", "path"]),
    ("persistentVolumeClaim", &["claimName"]),
    ("photonPersistentDisk", &["pdID"]),
    ("portworxVolume", &["volumeID"]),
    ("quobyte", &["registry", "volume"]),
    ("rbd", &["monitors", "image"]),
    ("scaleIO", &["gateway", "system", "volumeName"]),
    ("secret", &["secretName"]),
    ("vsphereVolume", &["volumePath"]),
];
const HOST_PATHS: [&str; 8] = [
    "",
    "BlockDevice",
    "CharDevice",
    "Directory",
    "DirectoryOrCreate",
    "File",
    "FileOrCreate",
    "Socket",
];
/// `0777`.
const LARGEST_MODE: i64 = 511;

/// The volumes that containers may mount. The value is true for a claim.
pub type Volumes<'a> = BTreeMap<&'a str, bool>;

/// Validates the volumes of the pod spec at `path`. `claims` are the volumes that the pod's owner
/// adds; they replace volumes of the same name.
pub fn of_pod<'a>(
    spec: &'a Value,
    claims: &BTreeSet<&'a str>,
    path: &Path,
    causes: &mut Causes,
) -> Volumes<'a> {
    let path = path.field("volumes");
    let mut found: Volumes = claims.iter().map(|it| (*it, true)).collect();
    // The claims become volumes of the pods, so Kubernetes reports an invalid name there.
    for (index, name) in claims.iter().enumerate() {
        if let Some(why) = NameRule::Label.check(name) {
            causes.invalid(&path.index(index).field("name"), &(*name).into(), why);
        }
    }
    for (index, volume) in items(spec, "volumes").iter().enumerate() {
        if claims.contains(text(volume, "name")) {
            continue;
        }
        let path = path.index(index);
        let before = causes.len();
        sources(volume, &path, causes);
        let name = containers::name(volume, &path, causes);
        if found.contains_key(name) {
            causes.duplicate(&path.field("name"), &name.into());
        }
        // Kubernetes reports an invalid volume as missing to the containers that mount it.
        if causes.len() == before {
            found.insert(name, has(volume, "persistentVolumeClaim") || has(volume, "ephemeral"));
        }
    }
    found
}

/// Validates the source of a volume and rejects additional ones. Returns their number.
pub fn sources(volume: &Value, path: &Path, causes: &mut Causes) -> usize {
    let found = builtin_defaults::volume_sources(volume);
    if let Some(first) = found.first() {
        let named = if *first == "gcePersistentDisk" { "persistentDisk" } else { *first };
        source(first, &volume[*first], &path.field(named), causes);
    }
    for source in found.iter().skip(1) {
        causes.forbidden(&path.field(source), "may not specify more than 1 volume type");
    }
    found.len()
}

fn source(kind: &str, source: &Value, path: &Path, causes: &mut Causes) {
    let needed = REQUIRED_FIELDS.into_iter().find(|it| it.0 == kind).map_or(&[][..], |it| it.1);
    for field in needed {
        if text(source, field).is_empty() && items(source, field).is_empty() {
            causes.required(&path.field(field), "");
        }
    }
    mode(source, "defaultMode", path, causes);
    match kind {
        "hostPath" => {
            no_parent_steps(text(source, "path"), &path.field("path"), causes);
            causes.one_of(source, path, "type", &HOST_PATHS);
        }
        "nfs" if !text(source, "path").starts_with('/') => {
            let given = &source["path"];
            causes.invalid(&path.field("path"), given, "must be an absolute path");
        }
        "configMap" | "secret" => files(source, path, causes),
        "projected" => projected(source, path, causes),
        "ephemeral" => {
            let path = path.field("volumeClaimTemplate");
            if has(source, "volumeClaimTemplate") {
                let spec = &source["volumeClaimTemplate"]["spec"];
                storage::claim(spec, &path.field("spec"), causes);
            } else {
                causes.required(&path, "");
            }
        }
        _ => {}
    }
}

fn projected(source: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("sources");
    for (index, source) in items(source, "sources").iter().enumerate() {
        let path = path.index(index);
        for kind in ["secret", "configMap"].into_iter().filter(|it| has(source, it)) {
            let path = path.field(kind);
            if text(&source[kind], "name").is_empty() {
                causes.required(&path.field("name"), "");
            }
            files(&source[kind], &path, causes);
        }
        if source.as_object().is_some_and(|it| 1 < it.len()) {
            causes.forbidden(&path, "may not specify more than 1 volume type per source");
        }
    }
}

/// The mapping of keys to files.
fn files(source: &Value, path: &Path, causes: &mut Causes) {
    let path = path.field("items");
    for (index, item) in items(source, "items").iter().enumerate() {
        let here = path.index(index);
        for field in ["key", "path"] {
            if text(item, field).is_empty() {
                causes.required(&here.field(field), "");
            }
        }
        relative_path(text(item, "path"), &here.field("path"), causes);
        mode(item, "mode", &here, causes);
    }
}

fn mode(holder: &Value, field: &str, path: &Path, causes: &mut Causes) {
    let mode = &holder[field];
    if mode.as_i64().is_some_and(|it| !(0..=LARGEST_MODE).contains(&it)) {
        let why = "must be a number between 0 and 0777 (octal), both inclusive";
        causes.invalid(&path.field(field), mode, why);
    }
}

fn relative_path(place: &str, path: &Path, causes: &mut Causes) {
    if place.starts_with('/') {
        causes.invalid(path, &place.into(), "must be a relative path");
    }
    no_parent_steps(place, path, causes);
}

fn no_parent_steps(place: &str, path: &Path, causes: &mut Causes) {
    if place.split('/').any(|it| it == "..") {
        causes.invalid(path, &place.into(), "must not contain '..'");
    }
}

/// Validates the volume mounts and devices of the container at `path`.
pub fn mounts(container: &Value, volumes: &Volumes, path: &Path, causes: &mut Causes) {
    let at = path.field("volumeMounts");
    let mut places = BTreeSet::new();
    for (index, mount) in items(container, "volumeMounts").iter().enumerate() {
        let path = at.index(index);
        let (name, place) = (text(mount, "name"), text(mount, "mountPath"));
        if name.is_empty() {
            causes.required(&path.field("name"), "");
        }
        if !volumes.contains_key(name) {
            causes.not_found(&path.field("name"), &name.into());
        }
        if place.is_empty() {
            causes.required(&path.field("mountPath"), "");
        }
        if !places.insert(place) {
            causes.invalid(&path.field("mountPath"), &place.into(), "must be unique");
        }
        // Kubernetes reports the path of the list here, not of the mount.
        for field in ["subPath", "subPathExpr"] {
            relative_path(text(mount, field), &at.field(field), causes);
        }
        if has(mount, "subPath") && has(mount, "subPathExpr") {
            let why = "subPathExpr and subPath are mutually exclusive";
            causes.invalid(&path.field("subPathExpr"), &mount["subPathExpr"], why);
        }
    }
    devices(container, volumes, &path.field("volumeDevices"), causes);
}

fn devices(container: &Value, volumes: &Volumes, path: &Path, causes: &mut Causes) {
    for (index, device) in items(container, "volumeDevices").iter().enumerate() {
        let path = path.index(index);
        let name = text(device, "name");
        match volumes.get(name) {
            Some(true) => {}
            Some(false) => {
                let why = "can only use volume source type of PersistentVolumeClaim or Ephemeral \
                           for block mode";
                causes.invalid(&path.field("name"), &name.into(), why);
            }
            None => causes.not_found(&path.field("name"), &name.into()),
        }
        if text(device, "devicePath").is_empty() {
            causes.required(&path.field("devicePath"), "");
        }
    }
}
