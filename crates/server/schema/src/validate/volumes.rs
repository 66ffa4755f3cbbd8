//! The sources of volumes, in pods and in PersistentVolumes.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, entries, has},
    containers, environment, labels, metadata, storage, texts,
};
use crate::{builtin_defaults, names::NameRule, path::Path};

/// The required fields of each volume source that are texts or lists.
const REQUIRED_FIELDS: [(&str, &[&str]); 24] = [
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
    ("image", &["reference"]),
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
/// The fields in which a source of a projected volume names its own files.
const PLACES: [&str; 4] = ["path", "credentialBundlePath", "keyPath", "certificateChainPath"];
/// `0777`.
const LARGEST_MODE: i64 = 511;

/// The volumes that containers may mount. The value is true for a claim.
pub type Volumes<'a> = BTreeMap<&'a str, bool>;

/// Validates the volumes of the pod spec at `path`. The `claims` of its owner replace volumes of the same
/// name.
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
    let needed = REQUIRED_FIELDS
        .into_iter()
        .find(|(source, _)| *source == kind)
        .map_or(&[][..], |(_, fields)| fields);
    for field in needed {
        if text(source, field).is_empty() && items(source, field).is_empty() {
            causes.required(&path.field(field), "");
        }
    }
    mode(source, "defaultMode", path, causes);
    match kind {
        "hostPath" => {
            causes.text(source, path, "path", texts::no_parent_steps);
            causes.one_of(source, path, "type", &HOST_PATHS);
        }
        "nfs" if !text(source, "path").starts_with('/') => {
            let given = &source["path"];
            causes.invalid(&path.field("path"), given, "must be an absolute path");
        }
        "local" => causes.text(source, path, "path", texts::no_parent_steps),
        "configMap" | "secret" | "downwardAPI" => files(kind, source, path, causes),
        "emptyDir" if text(source, "sizeLimit").starts_with('-') => {
            causes.forbidden(
                &path.field("sizeLimit"),
                "SizeLimit field must be a valid resource quantity",
            );
        }
        "image" => causes.one_of(source, path, "pullPolicy", &containers::PULL),
        "csi" => csi(source, path, causes),
        "projected" => projected(source, path, causes),
        "ephemeral" => {
            let path = path.field("volumeClaimTemplate");
            if has(source, "volumeClaimTemplate") {
                let claim = &source["volumeClaimTemplate"];
                metadata::of_template(&claim["metadata"], &path.field("metadata"), causes);
                storage::claim(&claim["spec"], &path.field("spec"), causes);
            } else {
                causes.required(&path, "");
            }
        }
        _ => {}
    }
}

fn csi(source: &Value, path: &Path, causes: &mut Causes) {
    causes.at_most(source, path, "driver", 63);
    causes.text(source, path, "driver", |it| {
        texts::subdomain(&it.to_lowercase()).filter(|_| !it.is_empty())
    });
    let secrets =
        kogge_model::json::entries(source).filter(|(field, _)| field.ends_with("SecretRef"));
    for (field, secret) in secrets {
        causes.required_text(secret, &path.field(field), "name", texts::subdomain);
        // Only a PersistentVolume has a handle, and its Secrets have a namespace.
        if has(source, "volumeHandle") {
            causes.required_text(secret, &path.field(field), "namespace", texts::label);
        }
    }
}

fn projected(volume: &Value, path: &Path, causes: &mut Causes) {
    let mut places = BTreeSet::new();
    causes.each(volume, path, "sources", |sources, at, causes| {
        for (kind, source) in kogge_model::json::entries(sources) {
            projection(kind, source, &at.field(kind), causes);
            let files = items(source, "items").iter().map(|it| text(it, "path"));
            let own =
                PLACES.iter().filter(|_| kind != "serviceAccountToken").map(|it| text(source, it));
            for place in files.chain(own).filter(|it| !it.is_empty()) {
                if !places.insert(place) {
                    causes.invalid(path, &place.into(), "conflicting duplicate paths");
                }
            }
        }
        if sources.as_object().is_some_and(|it| it.len() > 1) {
            causes.forbidden(at, "may not specify more than 1 volume type per source");
        }
    });
}

fn projection(kind: &str, source: &Value, path: &Path, causes: &mut Causes) {
    files(kind, source, path, causes);
    for field in PLACES {
        causes.text(source, path, field, texts::file);
    }
    match kind {
        "secret" | "configMap" => causes.present(source, path, &["name"]),
        "serviceAccountToken" => {
            causes.present(source, path, &["path"]);
            causes.within(source, path, "expirationSeconds", 600, 1 << 32);
        }
        "clusterTrustBundle" => {
            causes.present(source, path, &["path"]);
            if has(source, "name") == has(source, "signerName") {
                causes.required(path, "exactly one of name and signerName must be specified");
            }
            causes.text(source, path, "name", |it| {
                texts::subdomain(it.rsplit(':').next().unwrap_or(it))
            });
            causes.text(source, path, "signerName", texts::signer);
            let is_idle = has(source, "name") && has(source, "labelSelector");
            causes.refuse(
                is_idle,
                source,
                path,
                "labelSelector",
                "must be unset if name is specified",
            );
            labels::selector(&source["labelSelector"], &path.field("labelSelector"), causes);
        }
        "podCertificate" => {
            causes.required_text(source, path, "signerName", texts::signer);
            let keys = ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];
            causes.required_one_of(source, path, "keyType", &keys);
            causes.within(source, path, "maxExpirationSeconds", 3600, 91 * 86_400);
            for (key, _) in entries(source, "userAnnotations") {
                causes.check(key, &path.field("userAnnotations"), |it| {
                    texts::domain_path(it).or(texts::label_key(it))
                });
            }
            if !PLACES.iter().any(|it| has(source, it)) {
                causes.required(path, "specify at least one of credentialBundlePath, keyPath, and certificateChainPath");
            }
        }
        _ => {}
    }
}

/// The mapping of keys, or of the pod's fields, to files.
fn files(kind: &str, source: &Value, path: &Path, causes: &mut Causes) {
    causes.each(source, path, "items", |item, path, causes| {
        if kind == "downwardAPI" {
            environment::of_file(item, path, causes);
        } else {
            causes.present(item, path, &["key"]);
        }
        causes.required_text(item, path, "path", texts::file);
        mode(item, "mode", path, causes);
    });
}

fn mode(holder: &Value, field: &str, path: &Path, causes: &mut Causes) {
    let mode = &holder[field];
    if mode.as_i64().is_some_and(|it| !(0..=LARGEST_MODE).contains(&it)) {
        let why = "must be a number between 0 and 0777 (octal), both inclusive";
        causes.invalid(&path.field(field), mode, why);
    }
}
