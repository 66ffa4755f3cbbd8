//! Opens the bucket or the directory of a BackupStorageLocation.

use std::path::{Component, Path, PathBuf};

use kogge_api::velero::LOCATION;
use kogge_backup::names::FILESYSTEM;
use kogge_bucket::{KEY_SECRET, Keys, Secrets};
use kogge_model::{
    ObjectKey,
    object::{secret_data, secret_fields, text},
    well_known::SYSTEM_NAMESPACE,
};
use serde_json::Value;

use super::{Backups, faults::Faults, objects};

/// The only directory in the hub's data directory that may be a location.
const OWN_DIR: &str = "backups";

/// The reason why a step failed, for a status.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Failure {
    pub message: String,
    /// Whether a later attempt may succeed without a change by the user.
    pub is_transient: bool,
}

impl Failure {
    pub fn lasting(message: String) -> Self {
        Self { message, is_transient: false }
    }

    pub fn transient(message: String) -> Self {
        Self { message, is_transient: true }
    }

    /// `grant` is the command that gives the missing rights.
    pub fn of_transfer(error: &kogge_transfer::Error, grant: &str) -> Self {
        let message = error.to_string();
        match error {
            kogge_transfer::Error::Denied { .. } => {
                Self::lasting(format!("{message}; run: {grant}"))
            }
            _ => Self { message, is_transient: error.is_transient() },
        }
    }
}

impl From<kogge_bucket::Error> for Failure {
    fn from(error: kogge_bucket::Error) -> Self {
        let is_transient = matches!(error, kogge_bucket::Error::Unavailable { .. });
        Self { message: error.to_string(), is_transient }
    }
}

impl Backups {
    /// Sends no request to the bucket.
    pub(super) async fn open(&self, name: &str) -> Result<kogge_bucket::Location, Failure> {
        let location = self.location(name)?;
        let faults = Faults::of(LOCATION, &location).messages();
        if !faults.is_empty() {
            return Err(Failure::lasting(faults.join("; ")));
        }
        let spec = &location["spec"];
        if spec["provider"] == FILESYSTEM {
            if !self.host.allows_directories() {
                return Err(Failure::lasting(
                    "spec.provider: the next leader may run on another machine; use a bucket, or mount the \
                     directory on all replicas and set: kogge hub --shared-backup-directories".to_owned()));
            }
            let dir = Path::new(text(spec, "/objectStorage/bucket"));
            let dir = dir.join(text(spec, "/objectStorage/prefix").trim_start_matches('/'));
            let private = self.private_dir.clone();
            // The directory may be on a file server that does not answer.
            let checked = tokio::task::spawn_blocking(move || check_directory(&dir, &private));
            checked.await.unwrap_or_else(|it| Err(it.to_string())).map_err(Failure::lasting)?;
        }
        let secrets = Secrets {
            credential: self.secret_value("spec.credential", &spec["credential"])?,
            ca: self.secret_value(
                "spec.objectStorage.caCertRef",
                &spec["objectStorage"]["caCertRef"],
            )?,
        };
        Ok(kogge_bucket::Location::from_spec(spec, &secrets)?)
    }

    /// The private keys in the Secret that a location names.
    pub(super) fn keys(&self, location: &str) -> Result<Keys, Failure> {
        let location = self.location(location)?;
        let mut keys = Keys::default();
        if let Some(name) = location["spec"]["config"][KEY_SECRET].as_str() {
            let field = format!("spec.config[{KEY_SECRET}]");
            for (key, value) in secret_fields(&self.secret(&field, name)?) {
                keys.add(&String::from_utf8_lossy(&value)).map_err(|_| {
                    Failure::lasting(format!("{field}: {key} of the Secret {name} is no age key"))
                })?;
            }
        }
        Ok(keys)
    }

    fn location(&self, name: &str) -> Result<Value, Failure> {
        let missing = || Failure::lasting(format!("the {LOCATION} {name:?} does not exist"));
        self.hub.cache.value(&objects::key(LOCATION, name)).ok_or_else(missing)
    }

    fn secret(&self, field: &str, name: &str) -> Result<Value, Failure> {
        self.hub.cache.value(&secret_key(name)).ok_or_else(|| {
            Failure::lasting(format!("{field}: {SYSTEM_NAMESPACE} has no Secret {name:?}"))
        })
    }

    fn secret_value(&self, field: &str, reference: &Value) -> Result<Option<Vec<u8>>, Failure> {
        if reference.is_null() {
            return Ok(None);
        }
        let name = text(reference, "/name");
        let key = text(reference, "/key");
        let missing = || Failure::lasting(format!("{field}: the Secret {name} has no key {key:?}"));
        secret_data(&self.secret(field, name)?, key).ok_or_else(missing).map(Some)
    }
}

fn secret_key(name: &str) -> ObjectKey {
    ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, name)
}

/// The Secrets that are needed to open a location.
pub(super) fn secrets_of(location: &Value) -> [ObjectKey; 2] {
    ["/spec/credential/name", "/spec/objectStorage/caCertRef/name"]
        .map(|it| secret_key(text(location, it)))
}

/// Refuses a directory through which backups could read or delete the hub's store and keys.
fn check_directory(dir: &Path, private: &Path) -> Result<(), String> {
    let field = "spec.objectStorage";
    if !dir.is_absolute() || dir.components().any(|it| it == Component::ParentDir) {
        return Err(format!("{field}: the directory must be an absolute path without \"..\""));
    }
    let dir = resolve(dir);
    let private = resolve(private);
    let is_inside = dir.starts_with(&private) && !dir.starts_with(private.join(OWN_DIR));
    if is_inside || private.starts_with(&dir) {
        return Err(format!(
            "{field}: the directory overlaps with the hub's data directory; choose another one, \
             or {OWN_DIR}/ in the data directory"
        ));
    }
    Ok(())
}

/// Follows the symbolic links in the part of a path that exists.
fn resolve(path: &Path) -> PathBuf {
    let resolved = path.ancestors().find_map(|existing| {
        Some(existing.canonicalize().ok()?.join(path.strip_prefix(existing).ok()?))
    });
    resolved.unwrap_or_else(|| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_stays_away_from_the_store_and_the_keys() {
        let root = tempfile::tempdir().unwrap();
        let private = root.path().join("data");
        std::fs::create_dir_all(private.join("hub/pki")).unwrap();
        std::os::unix::fs::symlink(private.join("hub"), root.path().join("link")).unwrap();
        let is_allowed = |dir: &str| check_directory(&root.path().join(dir), &private).is_ok();
        for dir in ["", "data", "data/hub/pki", "data/new", "link/new", "other/../data"] {
            assert!(!is_allowed(dir), "{dir}");
        }
        for dir in ["data-2", "data/backups", "data/backups/eu"] {
            assert!(is_allowed(dir), "{dir}");
        }
        assert!(check_directory(Path::new("backups"), &private).is_err());
    }
}
