//! Volumes: deprecated drivers and files with overlapping paths.

use serde_json::Value;

use super::claim_spec;
use crate::path::Path;

/// Deprecated drivers: field, name in the message, and state.
const DEPRECATED_DRIVERS: [(&str, &str, &str); 9] = [
    (
        "photonPersistentDisk",
        "photonPersistentDisk",
        "deprecated in v1.11, non-functional in v1.16+",
    ),
    ("gitRepo", "gitRepo", "deprecated in v1.11, and disabled by default in v1.33+"),
    ("scaleIO", "scaleIO", "deprecated in v1.16, non-functional in v1.22+"),
    ("flocker", "flocker", "deprecated in v1.22, non-functional in v1.25+"),
    ("storageos", "storageOS", "deprecated in v1.22, non-functional in v1.25+"),
    ("quobyte", "quobyte", "deprecated in v1.22, non-functional in v1.25+"),
    ("glusterfs", "glusterfs", "deprecated in v1.25, non-functional in v1.26+"),
    ("cephfs", "cephfs", "deprecated in v1.28, non-functional in v1.31+"),
    ("rbd", "rbd", "deprecated in v1.28, non-functional in v1.31+"),
];

/// Warnings about deprecated drivers. `holder` contains the volume source.
pub fn deprecated_drivers(holder: &Value, path: &Path, found: &mut Vec<String>) {
    for (field, named, why) in DEPRECATED_DRIVERS {
        if !holder[field].is_null() {
            found.push(format!("{}: {why}", path.field(named)));
        }
    }
}

/// Warnings about the volumes of the pod spec at `path`.
pub fn warn(spec: &Value, path: &Path, found: &mut Vec<String>) {
    let path = path.field("volumes");
    let volumes = || spec["volumes"].as_array().into_iter().flatten();
    for (index, volume) in volumes().enumerate() {
        let path = path.index(index);
        deprecated_drivers(volume, &path, found);
        let claim = &volume["ephemeral"]["volumeClaimTemplate"]["spec"];
        if !claim.is_null() {
            let template = path.field("ephemeral");
            claim_spec(claim, &template.field("volumeClaimTemplate").field("spec"), found);
        }
    }
    for volume in volumes() {
        overlapping_files(volume, found);
    }
}

/// Keys that are mapped to the same file, or to a file where another one needs a directory.
fn overlapping_files(volume: &Value, found: &mut Vec<String>) {
    let text = |of: &Value, field: &str| of[field].as_str().unwrap_or_default().to_owned();
    let sources = [
        ("configMap", format!("ConfigMap {:?}", text(&volume["configMap"], "name"))),
        ("secret", format!("Secret {:?}", text(&volume["secret"], "secretName"))),
        ("downwardAPI", "DownwardAPI".to_owned()),
    ];
    for (source, named) in sources {
        let mut file_paths: Vec<String> = Vec::new();
        for item in volume[source]["items"].as_array().into_iter().flatten() {
            let file_path = text(item, "path").trim_end_matches('/').to_owned();
            for other in file_paths.iter().filter(|it| overlap(it, &file_path)) {
                found.push(format!(
                    "volume {:?} ({named}): overlapping paths: {file_path:?} with {other:?}",
                    text(volume, "name")
                ));
            }
            file_paths.push(file_path);
        }
    }
}

fn overlap(one: &str, other: &str) -> bool {
    let folder = |it: &str| format!("{it}/");
    !one.is_empty()
        && !other.is_empty()
        && (folder(one).starts_with(&folder(other)) || folder(other).starts_with(&folder(one)))
}
