//! The keys that encrypt Secrets in the hub's store. They come from the user's file, or from a file
//! that the hub creates at its first start.

use std::{
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_model::command;
use kogge_store::{
    Embedded, Found, OpenError, Options,
    encryption::{KeyError, Keys},
};
use uuid::Uuid;

use crate::data_dir::ENCRYPTION_FILE;

/// A key prefix in the store, to check whether Secrets are encrypted.
const SECRETS: &str = "/core/secrets/";

/// The store of a hub.
pub struct Opened {
    pub store: Embedded,
    /// Identities that were exported earlier lack the encryption keys of this store.
    pub outdates_exports: bool,
}

#[derive(Clone, Debug, Default, clap::Args)]
pub struct EncryptionArgs {
    /// File with the keys that encrypt Secrets in the hub's store [default: hub/encryption.yaml in
    /// the data directory]
    ///
    /// An EncryptionConfiguration, as for kube-apiserver. The hub creates the default file at its
    /// first start, with a random key.
    #[arg(long, value_name = "FILE")]
    encryption_provider_config: Option<PathBuf>,
}

impl EncryptionArgs {
    pub const FLAG: &str = "--encryption-provider-config";

    pub fn with_file(encryption_provider_config: Option<PathBuf>) -> Self {
        Self { encryption_provider_config }
    }

    /// Returns the flag with its file, if it is set.
    pub fn flag(&self) -> Option<String> {
        let file = self.encryption_provider_config.as_ref()?;
        Some(format!("{}={}", Self::FLAG, file.display()))
    }

    /// Checks the user's file, if there is one. Writes nothing.
    pub fn check(&self, dir: &Path) -> anyhow::Result<()> {
        // With `true`, no missing file is created.
        self.encryption_provider_config.as_ref().map_or(Ok(()), |_| self.keys(dir, true).map(drop))
    }

    /// Opens the store in a data directory. `id` is the expected id of the store, if the hub ran
    /// before. Blocks while the store loads.
    pub fn open(&self, dir: &Path, id: Option<Uuid>) -> anyhow::Result<Opened> {
        let is_own_file = self.encryption_provider_config.is_none();
        let mut outdates_exports = false;
        let keys = |found: Found| {
            let is_new = !dir.join(ENCRYPTION_FILE).exists();
            let keys = self.keys(dir, found.is_encrypted)?;
            // An earlier start may have created the key without encrypting the store.
            let is_due = if found.is_empty { is_new && id.is_some() } else { !found.is_encrypted };
            outdates_exports = is_own_file && is_due && keys.encrypts(SECRETS);
            if outdates_exports {
                tracing::warn!("{}", export_again(dir));
            }
            Ok(keys)
        };
        let options = Options { id, encrypts_later: is_own_file, ..Options::default() };
        match Embedded::open_encrypted(&dir.join("hub/store"), options, keys) {
            Ok(store) => Ok(Opened { store, outdates_exports }),
            Err(error) if is_own_file && lacks_key(&error) => Err(error).context(format!(
                "{} is not the key file of this store: restore the original file. If the hub was \
                 restored with --identity, its export is older than the encryption of the store \
                 and contains no keys: use a later export",
                dir.join(ENCRYPTION_FILE).display()
            )),
            Err(error) => Err(error.into()),
        }
    }

    /// Reads the keys for the store in a data directory. Creates new ones only if the store is not
    /// encrypted yet.
    pub fn keys(&self, dir: &Path, is_encrypted: bool) -> anyhow::Result<Keys> {
        let own_file = dir.join(ENCRYPTION_FILE);
        let path = self.encryption_provider_config.as_ref().unwrap_or(&own_file);
        let text = match kogge_files::read_text(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && *path == own_file => {
                if is_encrypted {
                    bail!(
                        "{} is missing, and the store cannot be read without its keys. Restore the \
                         file, or set the file that the hub used before with \
                         --encryption-provider-config, or start with --identity and an identity \
                         that was exported after the hub encrypted its store (older exports \
                         contain no keys)",
                        path.display()
                    );
                }
                create(path)?
            }
            read => read.with_context(|| format!("could not read {}", path.display()))?,
        };
        let keys = Keys::parse(&text).with_context(|| {
            format!("{} is not a valid encryption configuration", path.display())
        })?;
        if !keys.encrypts(SECRETS) {
            tracing::warn!("{} leaves Secrets in the hub's store unencrypted", path.display());
        }
        Ok(keys)
    }
}

fn lacks_key(error: &OpenError) -> bool {
    let OpenError::Key { source, .. } = error else { return false };
    matches!(source, KeyError::Missing { .. } | KeyError::Wrong { .. })
}

/// Returns the advice to export the identity again, since earlier exports lack the keys.
pub fn export_again(dir: &Path) -> String {
    format!(
        "The hub encrypts its store with a new key. Earlier exports of its identity do not \
         contain it. Export the identity again: {run}",
        run = command!("kogge identity export FILE --data-dir {}", dir.display().to_string())
    )
}

fn create(path: &Path) -> anyhow::Result<String> {
    let text = Keys::generate("key1");
    kogge_files::create(path, text.as_bytes())
        .with_context(|| format!("could not write {}", path.display()))?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use bytes::Bytes;
    use kogge_store::{Change, Expect, Op, Store as _};

    use super::{super::open_encrypted, *};
    use crate::hub_identity;

    const EXPORT: &str = "Export the identity again: kogge identity export FILE";

    fn data_dir() -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("temp dir");
        std::fs::create_dir(dir.path().join("hub")).expect("made");
        dir
    }

    /// Creates the unencrypted store of a hub of version 0.1, with a Secret.
    async fn fill_plain(dir: &Path) -> Uuid {
        let store = Embedded::open(&dir.join("hub/store"), Options::default()).expect("opens");
        let change = Change::Put(Bytes::from_static(b"hunter2"));
        let key = "/core/secrets/shop/db".into();
        store.txn(vec![Op { key, expect: Expect::Anything, change }]).await.expect("written");
        store.id()
    }

    /// Returns the output of the hub's start about its store.
    async fn printed(dir: &Path) -> String {
        let mut out = Vec::new();
        open_encrypted(dir, EncryptionArgs::default(), &mut out).await.expect("opens");
        String::from_utf8(out).expect("text")
    }

    #[tokio::test]
    async fn first_encryption_of_a_store_asks_for_a_new_export() {
        let dir = data_dir();
        let id = fill_plain(dir.path()).await;
        hub_identity::write_id(dir.path(), id).expect("written");
        let output = printed(dir.path()).await;
        assert!(output.contains(EXPORT), "{output}");
        assert_eq!(printed(dir.path()).await, "", "once");
    }

    #[tokio::test]
    async fn restore_from_an_export_without_keys_asks_for_a_new_export() {
        let dir = data_dir();
        hub_identity::write_id(dir.path(), Uuid::from_u128(1)).expect("written");
        assert!(printed(dir.path()).await.contains(EXPORT));
        assert_eq!(printed(data_dir().path()).await, "", "a new hub has no exports");
    }

    #[tokio::test]
    async fn wrong_keys_are_refused_with_a_hint_about_the_export() {
        let dir = data_dir();
        fill_plain(dir.path()).await;
        printed(dir.path()).await;
        // A hub that was restored from an export without keys has such a file.
        std::fs::write(dir.path().join(ENCRYPTION_FILE), Keys::generate("key1")).expect("written");
        let opened = EncryptionArgs::default().open(dir.path(), None);
        let error = format!("{:#}", opened.err().expect("refused"));
        assert!(error.contains("use a later export") && error.contains("key1"), "{error}");
    }

    #[tokio::test]
    async fn store_of_another_hub_is_not_encrypted() {
        let dir = data_dir();
        fill_plain(dir.path()).await;
        hub_identity::write_id(dir.path(), Uuid::from_u128(1)).expect("written");
        let mut out = Vec::new();
        let opened = open_encrypted(dir.path(), EncryptionArgs::default(), &mut out).await;
        let error = opened.err().expect("refused").to_string();
        assert!(error.contains("is the store of another hub"), "{error}");
        assert!(!dir.path().join(ENCRYPTION_FILE).exists() && out.is_empty());
        // Without keys, only an unencrypted store can be opened.
        Embedded::open(&dir.path().join("hub/store"), Options::default()).expect("unencrypted");
    }

    #[test]
    fn new_hub_creates_one_key_file_for_its_owner_only() {
        let dir = data_dir();
        let args = EncryptionArgs::default();
        assert!(args.keys(dir.path(), false).expect("made").encrypts("/core/secrets/a/b"));
        let path = dir.path().join(ENCRYPTION_FILE);
        let text = std::fs::read_to_string(&path).expect("there");
        assert_eq!(path.metadata().expect("there").permissions().mode() & 0o777, 0o600);
        args.keys(dir.path(), true).expect("read");
        assert_eq!(std::fs::read_to_string(&path).expect("there"), text);
    }

    #[test]
    fn encrypted_store_gets_no_new_keys() {
        let dir = data_dir();
        let error = EncryptionArgs::default().keys(dir.path(), true).expect_err("refused");
        assert!(error.to_string().contains("hub/encryption.yaml is missing"), "{error}");
        assert!(error.to_string().contains("older exports contain no keys"));
        assert!(!dir.path().join(ENCRYPTION_FILE).exists());
    }

    #[test]
    fn file_of_the_user_is_never_created() {
        let dir = data_dir();
        let given = dir.path().join("given.yaml");
        let args = EncryptionArgs { encryption_provider_config: Some(given.clone()) };
        let error = format!("{:#}", args.keys(dir.path(), false).expect_err("refused"));
        assert!(error.contains("could not read") && error.contains("given.yaml"), "{error}");
        std::fs::write(&given, "kind: EncryptionConfiguration").expect("written");
        let error = format!("{:#}", args.keys(dir.path(), false).expect_err("refused"));
        assert!(error.ends_with("apiVersion: must be apiserver.config.k8s.io/v1"), "{error}");
        assert!(!given.with_file_name("hub").join("encryption.yaml").exists());
    }
}
