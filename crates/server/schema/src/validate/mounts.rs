//! The volumes and the devices of a container.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers::Pod,
    texts,
    volumes::Volumes,
};
use crate::path::Path;

/// Validates the volume mounts and devices of the container at `path`.
pub fn of_container(
    container: &Value,
    Pod { spec: pod, volumes, .. }: &Pod,
    path: &Path,
    causes: &mut Causes,
) {
    let at = path.field("volumeMounts");
    let mut places = BTreeSet::new();
    for (index, mount) in items(container, "volumeMounts").iter().enumerate() {
        let path = at.index(index);
        let name = text(mount, "name");
        let place = text(mount, "mountPath");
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
            causes.check(text(mount, field), &at.field(field), texts::relative_path);
        }
        options(mount, container, &path, causes);
        if has(mount, "subPath") && has(mount, "subPathExpr") {
            let why = "subPathExpr and subPath are mutually exclusive";
            causes.invalid(&path.field("subPathExpr"), &mount["subPathExpr"], why);
        }
    }
    devices(container, volumes, &path.field("volumeDevices"), causes);
    for key in ["name", "devicePath"] {
        causes.unique(container, path, "volumeDevices", key);
    }
    if pod["hostUsers"] == false {
        causes.absent(container, path, &["volumeDevices"], "when `hostUsers` is false");
    }
}

fn options(mount: &Value, container: &Value, path: &Path, causes: &mut Causes) {
    const RECURSIVE: &str = "recursiveReadOnly";
    causes.one_of(mount, path, "mountPropagation", &["Bidirectional", "HostToContainer", "None"]);
    let propagation = text(mount, "mountPropagation");
    if propagation == "Bidirectional" && container["securityContext"]["privileged"] != true {
        let why = "Bidirectional mount propagation is available only to privileged containers";
        causes.forbidden(&path.field("mountPropagation"), why);
    }
    causes.one_of(mount, path, RECURSIVE, &["Disabled", "Enabled", "IfPossible"]);
    let is_plain = mount["readOnly"] == true && matches!(propagation, "" | "None");
    if !is_plain && matches!(text(mount, RECURSIVE), "Enabled" | "IfPossible") {
        let why = "may only be specified when readOnly is true, and without a mountPropagation";
        causes.forbidden(&path.field(RECURSIVE), why);
    }
}

fn devices(container: &Value, volumes: &Volumes, path: &Path, causes: &mut Causes) {
    let mounted =
        |field| items(container, "volumeMounts").iter().map(|it| text(it, field)).collect();
    let [names, places]: [BTreeSet<&str>; 2] = ["name", "mountPath"].map(mounted);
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
        let place = causes.required_text(device, &path, "devicePath", texts::no_parent_steps);
        let is_mounted = names.contains(name) || places.contains(place);
        causes.refuse(is_mounted, device, &path, "name", "must not already exist in volumeMounts");
    }
}
