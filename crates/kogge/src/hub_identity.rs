//! The identity of a hub: the keys that agents and members trust, and the id of its store. It can
//! be exported without the hub's state, and restored to an empty disk.
//!
//! Its files in a data directory are `hub/id`, `hub/pki/`, `hub/gossip/fleet.json` and,
//! if the hub created the store's encryption keys, `hub/encryption.yaml`.

use std::{
    cmp::Ordering,
    fmt, fs, io,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_apiserver::pki::{self, Authority};
use kogge_engine::recovery::Recovering;
use kogge_net::{check_keys, compare_keys, keys_file};
use kogge_store::{Revision, encryption::Keys};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::data_dir::{self, ENCRYPTION_FILE};

/// Version 2 has no encryption keys.
const VERSION: u32 = 3;
const OLDEST: u32 = 2;
/// The version after a rotation of the CA. Earlier releases can read all other identities.
const ROTATED: u32 = 4;

const ID: &str = "hub/id";
const PKI: &str = "hub/pki";
pub const STORE: &str = "hub/store/store.redb";

/// More writes than a hub makes after its last backup. Kubernetes' manual adds as many to etcd.
const REVISION_GAP: Revision = 1_000_000_000;

/// Clients in JavaScript read no larger number exactly.
const LAST_REVISION: Revision = 1 << 53;

/// The hint in errors about the file.
const EXPORTED: &str = "--identity needs a file from: kogge identity export";

/// The exported identity, one JSON object. `Debug` leaves out the keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct HubIdentity {
    version: u32,
    /// The id of the hub's store. Agents accept no other, and the fleet's signatures include it.
    id: String,
    /// The certificate authority of servers and agents, PEM.
    ca_certificate: String,
    ca_key: String,
    /// The whole CA. Only a rotated CA has this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rotated_ca: Option<Authority>,
    /// The file with the fleet's signing keys, base64. They sign members and fences.
    fleet_keys: String,
    /// The file with the store's encryption keys. `None` if there is none, or if the user provides
    /// it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    encryption_config: Option<String>,
}

/// The version of an exported identity. It is read first, since the other fields depend on it.
#[derive(Deserialize)]
struct Versioned {
    version: u32,
}

impl fmt::Debug for HubIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HubIdentity").field("id", &self.id).finish_non_exhaustive()
    }
}

impl HubIdentity {
    /// Reads the identity from the data directory of a hub, which may be running.
    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        let Some(id) = id(dir)? else {
            bail!("no hub has run in {}; set its directory with --data-dir", dir.display());
        };
        let pki = dir.join(PKI);
        let [.., fleet_keys] = files(dir);
        let ca = Authority::load(&pki)?.with_context(|| format!("{} has no CA", pki.display()))?;
        Ok(Self {
            version: if ca.was_rotated() { ROTATED } else { VERSION },
            id: id.to_string(),
            ca_certificate: ca.certificate_pem().to_owned(),
            ca_key: ca.key_pem().to_owned(),
            rotated_ca: Some(ca).filter(Authority::was_rotated),
            fleet_keys: STANDARD.encode(read_file(&fleet_keys)?),
            encryption_config: encryption_config(dir)?,
        })
    }

    /// Reads an exported identity.
    pub fn from_file(path: &Path) -> anyhow::Result<Self> {
        let file = path.display();
        let text = kogge_files::read_text(path).map_err(|cause| {
            anyhow!("could not read the hub's identity from {file}: {cause}; {EXPORTED}")
        })?;
        Self::parse(text.as_bytes(), &file.to_string())
    }

    /// Parses an exported identity. Errors name it `file`.
    pub fn parse(bytes: &[u8], file: &str) -> anyhow::Result<Self> {
        let invalid = |cause: anyhow::Error| {
            anyhow!("{file} is not the identity of a hub: {cause:#}; {EXPORTED}")
        };
        let Versioned { version } =
            serde_json::from_slice(bytes).map_err(|it| invalid(it.into()))?;
        if !(OLDEST..=ROTATED).contains(&version) {
            bail!(
                "{file} has version {version} of the identity format, and this kogge supports up \
                 to {ROTATED}: use the kogge that exported it, or a newer one"
            );
        }
        let identity: Self = serde_json::from_slice(bytes).map_err(|it| invalid(it.into()))?;
        identity.content().map_err(invalid)?;
        Ok(identity)
    }

    /// The id of the hub's store.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the id of the store, and the content of the files that `files` lists.
    fn content(&self) -> anyhow::Result<(Uuid, [Vec<u8>; 3])> {
        let id = self.id.parse().context("id is not a UUID")?;
        pki::certificate_info(&self.ca_certificate).context("caCertificate")?;
        if !self.ca_key.contains("PRIVATE KEY") {
            bail!("caKey is not a private key in PEM");
        }
        let fleet_keys = STANDARD.decode(&self.fleet_keys).context("fleetKeys is not base64")?;
        check_keys(&fleet_keys).context("fleetKeys")?;
        if let Some(text) = &self.encryption_config {
            Keys::parse(text).context("encryptionConfig")?;
        }
        let content = [
            self.ca_certificate.clone().into_bytes(),
            self.ca_key.clone().into_bytes(),
            fleet_keys,
        ];
        Ok((id, content))
    }

    /// Returns one JSON object, with a line end.
    pub fn to_json(&self) -> anyhow::Result<String> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }

    /// Writes this identity to a data directory, atomically. If the directory has this identity
    /// already, only missing files are written.
    ///
    /// # Errors
    /// If the directory belongs to another hub.
    pub fn restore(&self, dir: &Path) -> anyhow::Result<()> {
        const HELP: &str = "start without --identity, or set an empty directory with --data-dir";
        let (own, content) = self.content()?;
        let present = id(dir)?;
        if let Some(other) = present.filter(|it| *it != own) {
            bail!(
                "{} belongs to hub {other}, but the identity belongs to hub {own}; {HELP}",
                dir.display()
            );
        }
        if present.is_none() && dir.join(STORE).exists() {
            bail!("{} has a store of an unknown hub; {HELP}", dir.display());
        }
        // The first two files are those of the CA. They differ before and after its rotation.
        let ca = self.authority();
        let stored = Authority::load(&dir.join(PKI))?;
        let is_same_ca = stored.is_some_and(|it| it == ca || it.succeeds(&ca) || ca.succeeds(&it));
        for (path, content) in files(dir).iter().zip(&content).skip(if is_same_ca { 2 } else { 0 })
        {
            // Two versions of the fleet's keys, from before and after a rotation, match.
            let matches = |it: &[u8]| it == content || compare_keys(it, content).is_some();
            if fs::read(path).is_ok_and(|it| !matches(&it)) {
                bail!(
                    "{} differs from the identity of hub {own}: it belongs to another fleet, or \
                     its keys were rotated after the identity was exported; {HELP}",
                    path.display()
                );
            }
        }
        if dir.join("hub").exists() {
            return self.fill(dir, own, &content);
        }
        let staged = dir.join("identity.part");
        if staged.exists() {
            // Left by an interrupted attempt.
            fs::remove_dir_all(&staged)
                .with_context(|| format!("could not remove {}", staged.display()))?;
        }
        self.fill(&staged, own, &content)?;
        let from = staged.join("hub");
        let to = dir.join("hub");
        let moved = fs::rename(&from, &to).and_then(|()| kogge_files::sync_dir(&to));
        moved.with_context(|| format!("could not move {} to {}", from.display(), to.display()))?;
        // The directory is empty, and harmless if it stays.
        let _ = fs::remove_dir(&staged);
        Ok(())
    }

    fn authority(&self) -> Authority {
        let first = || Authority::first(self.ca_certificate.clone(), self.ca_key.clone());
        self.rotated_ca.clone().unwrap_or_else(first)
    }

    /// Writes the missing files. The file with the id comes last.
    fn fill(&self, dir: &Path, id: Uuid, content: &[Vec<u8>; 3]) -> anyhow::Result<()> {
        // An existing file stays, since its keys may have been rotated after the export.
        if let Some(text) = &self.encryption_config
            && encryption_config(dir)?.is_none()
        {
            write_private(&dir.join(ENCRYPTION_FILE), text.as_bytes())?;
        }
        let pki = dir.join(PKI);
        if let Some(ca) = &self.rotated_ca
            && Authority::load(&pki)?.is_none_or(|it| ca.succeeds(&it))
        {
            data_dir::create(&pki)?;
            ca.save(&pki)?;
        }
        fill(dir, id, content)
    }
}

/// Returns the identity in a data directory as `kogge identity export` writes it, for a backup.
pub fn export(dir: &Path) -> io::Result<Vec<u8>> {
    let text = HubIdentity::read(dir).and_then(|it| it.to_json());
    text.map(String::into_bytes).map_err(|it| io::Error::other(format!("{it:#}")))
}

/// Reads the file with the store's encryption keys. `None` if the hub created none.
fn encryption_config(dir: &Path) -> anyhow::Result<Option<String>> {
    let path = dir.join(ENCRYPTION_FILE);
    match fs::read_to_string(&path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("could not read {}", path.display())),
    }
}

/// Writes the missing files of an identity. Replaces the fleet's signing keys if these are newer.
fn fill(dir: &Path, id: Uuid, content: &[Vec<u8>; 3]) -> anyhow::Result<()> {
    for (path, content) in files(dir).iter().zip(content) {
        let is_due = match fs::read(path) {
            Ok(present) => compare_keys(content, &present) == Some(Ordering::Greater),
            Err(error) if error.kind() == io::ErrorKind::NotFound => true,
            Err(error) => {
                return Err(error).with_context(|| format!("could not read {}", path.display()));
            }
        };
        if is_due {
            write_private(path, content)?;
        }
    }
    // Last, since this file marks the directory as the hub's.
    write_id(dir, id)
}

/// Reads the id of the hub's store. `None` if no hub has run in the directory.
pub fn id(dir: &Path) -> anyhow::Result<Option<Uuid>> {
    let path = dir.join(ID);
    match fs::read_to_string(&path) {
        Ok(text) => {
            let id = text.trim().parse();
            Ok(Some(id.with_context(|| format!("{} does not contain a UUID", path.display()))?))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error).with_context(|| format!("could not read {}", path.display())),
    }
}

/// Writes the id of the store to a file of its own, which other processes can read while the hub
/// runs.
pub fn write_id(dir: &Path, id: Uuid) -> anyhow::Result<()> {
    let path = dir.join(ID);
    let text = format!("{id}\n");
    if fs::read_to_string(&path).is_ok_and(|it| it == text) {
        return Ok(());
    }
    write_private(&path, text.as_bytes())
}

/// Starts a recovery if the hub has an identity but no store.
pub fn mark_lost(dir: &Path, now: Timestamp) -> anyhow::Result<()> {
    if id(dir)?.is_none() || dir.join(STORE).exists() {
        return Ok(());
    }
    let why = "the hub started with its identity and an empty store".to_owned();
    let marked =
        kogge_engine::recovery::mark(&dir.join("hub"), &Recovering { since: now, why, epoch: 0 });
    marked.context("could not record that the hub is in recovery")
}

/// Returns a revision above all that clients have seen. The clock covers the revisions of a hub
/// that was restored from the same backup before: no store makes a write in each microsecond.
pub fn first_revision(saved: Revision, now: Timestamp) -> anyhow::Result<Revision> {
    ensure!(saved < LAST_REVISION, "the backup is damaged: its revision {saved} is too large");
    Ok((saved + REVISION_GAP).max(u64::try_from(now.as_microsecond()).unwrap_or(0)))
}

fn files(dir: &Path) -> [PathBuf; 3] {
    let hub = dir.join("hub");
    [hub.join("pki/ca.crt"), hub.join("pki/ca.key"), keys_file(&hub.join("gossip"))]
}

fn read_file(path: &Path) -> anyhow::Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("could not read {}", path.display()))
}

fn write_private(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let failed = || format!("could not write {}", path.display());
    data_dir::create(path.parent().with_context(failed)?)?;
    kogge_files::replace(path, bytes).with_context(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the identity of a hub whose store has this id, with new keys.
    fn identity(id: u128) -> HubIdentity {
        let dir = tempfile::tempdir().expect("temp dir");
        let pki = dir.path().join("hub/pki");
        let gossip = dir.path().join("hub/gossip");
        let id = Uuid::from_u128(id);
        let now = Timestamp::UNIX_EPOCH;
        Authority::load_or_create(&pki, "test", now).expect("made");
        kogge_net::Authority::load_or_create(&gossip, &id.to_string(), now).expect("made");
        write_id(dir.path(), id).expect("written");
        write_private(&dir.path().join(ENCRYPTION_FILE), Keys::generate("key1").as_bytes())
            .expect("written");
        HubIdentity::read(dir.path()).expect("there")
    }

    #[track_caller]
    fn refused<T: fmt::Debug>(result: anyhow::Result<T>, parts: &[&str]) {
        let error = format!("{:#}", result.expect_err("refused"));
        assert!(parts.iter().all(|it| error.contains(it)), "{error}");
    }

    #[test]
    fn identity_is_restored_but_not_over_another_hub() {
        let dir = tempfile::tempdir().expect("temp dir");
        let one = identity(1);
        refused(HubIdentity::read(dir.path()), &["no hub has run in", "--data-dir"]);
        // The rest of an interrupted attempt is removed.
        write_private(&dir.path().join("identity.part/hub/pki/ca.key"), b"half").expect("written");
        one.restore(dir.path()).expect("it is empty");
        assert_eq!(HubIdentity::read(dir.path()).expect("there"), one);
        assert_eq!(fs::read_dir(dir.path()).expect("read").count(), 1, "only the hub's directory");
        one.restore(dir.path()).expect("it is the same identity");
        let ids = [1, 2].map(|it| Uuid::from_u128(it).to_string());
        refused(identity(2).restore(dir.path()), &[&ids[0], &ids[1], "an empty directory"]);
        let other_keys = ["pki/ca.crt differs", &ids[0], "another fleet"];
        refused(identity(1).restore(dir.path()), &other_keys);
        fs::remove_file(dir.path().join("hub/gossip/fleet.json")).expect("removed");
        fs::remove_file(dir.path().join(ENCRYPTION_FILE)).expect("removed");
        one.restore(dir.path()).expect("missing files are written");
        assert_eq!(HubIdentity::read(dir.path()).expect("there"), one);
    }

    #[test]
    fn identity_of_version_2_has_no_encryption_keys() {
        let dir = tempfile::tempdir().expect("temp dir");
        let older = HubIdentity { version: 2, encryption_config: None, ..identity(1) };
        let file = dir.path().join("exported");
        fs::write(&file, older.to_json().expect("JSON")).expect("written");
        assert!(!fs::read_to_string(&file).expect("read").contains("encryption"));
        let data = dir.path().join("data");
        HubIdentity::from_file(&file).expect("read").restore(&data).expect("it is empty");
        assert!(!data.join(ENCRYPTION_FILE).exists());
    }

    #[test]
    fn rotated_encryption_keys_are_not_replaced() {
        let dir = tempfile::tempdir().expect("temp dir");
        let before = identity(1);
        before.restore(dir.path()).expect("it is empty");
        let rotated = Keys::generate("key2");
        write_private(&dir.path().join(ENCRYPTION_FILE), rotated.as_bytes()).expect("written");
        before.restore(dir.path()).expect("it is the same hub's");
        let now = HubIdentity::read(dir.path()).expect("there").encryption_config;
        assert_eq!(now, Some(rotated));
    }

    #[test]
    fn newer_signing_keys_are_kept() {
        let dir = tempfile::tempdir().expect("temp dir");
        let before = identity(1);
        before.restore(dir.path()).expect("it is empty");
        let gossip = dir.path().join("hub/gossip");
        let now = Timestamp::UNIX_EPOCH;
        let fleet = kogge_net::Authority::load_or_create(&gossip, &before.id, now).expect("there");
        fleet.rotate(std::time::Duration::from_hours(24), now).expect("written");
        let after = HubIdentity::read(dir.path()).expect("there");
        assert_ne!(after, before);
        before.restore(dir.path()).expect("it is the same hub's");
        assert_eq!(HubIdentity::read(dir.path()).expect("there"), after);
        // The directory is restored from a backup that is older than the rotation.
        write_private(&keys_file(&gossip), &STANDARD.decode(&before.fleet_keys).expect("base64"))
            .expect("written");
        assert_eq!(HubIdentity::read(dir.path()).expect("there"), before);
        after.restore(dir.path()).expect("it is the same hub's");
        assert_eq!(HubIdentity::read(dir.path()).expect("there"), after);
    }

    #[test]
    fn store_without_an_id_is_refused() {
        let dir = tempfile::tempdir().expect("temp dir");
        let store = dir.path().join(STORE);
        fs::create_dir_all(store.parent().expect("has one")).expect("made");
        fs::write(&store, "").expect("written");
        refused(identity(1).restore(dir.path()), &["has a store", "an empty directory"]);
    }

    type Change = fn(&mut HubIdentity);

    #[test]
    fn invalid_file_is_refused_with_the_faulty_field() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("exported");
        let read = || HubIdentity::from_file(&file);
        refused(
            read(),
            &[
                "could not read the hub's identity from",
                "exported: No such file",
                "identity export",
            ],
        );
        let one = identity(1);
        let write = |it: &HubIdentity| fs::write(&file, it.to_json().expect("JSON"));
        write(&one).expect("written");
        assert_eq!(read().expect("read"), one);
        fs::write(&file, "{}").expect("written");
        refused(
            read(),
            &["exported is not the identity of a hub", "missing field", "identity export"],
        );
        let faults: [(Change, &str); 6] = [
            (|it| it.version = 5, "has version 5 of the identity format"),
            (|it| it.id = "one".into(), "not the identity of a hub: id is not a UUID"),
            (|it| it.ca_certificate = "x".into(), "caCertificate"),
            (|it| it.ca_key = "x".into(), "caKey is not a private key"),
            (
                |it| it.fleet_keys = STANDARD.encode("[]"),
                "fleetKeys: the fleet's key cannot be used",
            ),
            (|it| it.encryption_config = Some("{}".into()), "encryptionConfig: apiVersion"),
        ];
        for (change, want) in faults {
            let mut faulty = one.clone();
            change(&mut faulty);
            write(&faulty).expect("written");
            refused(read(), &["exported", want]);
        }
    }

    #[test]
    fn debug_output_contains_no_key() {
        let one = identity(1);
        let shown = format!("{one:?}");
        assert!(shown.contains(&one.id) && !shown.contains("PRIVATE"), "{shown}");
        assert!(!shown.contains(&one.fleet_keys) && !shown.contains("aesgcm"), "{shown}");
    }

    #[test]
    fn each_restore_starts_above_the_revisions_of_the_one_before() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let first = first_revision(900, at("2027-01-01T00:00:00Z")).unwrap();
        let again = first_revision(900, at("2027-01-01T00:00:01Z")).unwrap();
        assert_eq!(again - first, 1_000_000);
        assert_eq!(first_revision(first, Timestamp::UNIX_EPOCH).unwrap(), first + REVISION_GAP);
        assert!(first_revision(u64::MAX, Timestamp::UNIX_EPOCH).is_err());
    }
}
