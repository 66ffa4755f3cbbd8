//! Writes the files of a hub beside their place, and moves them there with one rename.

use std::{
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_engine::recovery::Recovering;
use kogge_model::command;
use kogge_store::{Import, Revision};
use uuid::Uuid;

use crate::{
    commands::hub::EncryptionArgs,
    data_dir::{self, RESTORING},
    hub_identity::{self, HubIdentity},
};

/// An unfinished data directory. Dropping it removes its files. After a kill they stay, and keep a
/// hub from starting until the next restore has replaced them.
pub struct Staging {
    dir: PathBuf,
    staged: PathBuf,
    _lock: File,
}

/// Refuses a data directory in which a hub has run, or into which one was restored.
pub fn refuse_hub(dir: &Path) -> anyhow::Result<()> {
    match fs::read_dir(dir.join("hub")).map(|mut it| it.next()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error).with_context(|| format!("could not read {}", dir.display())),
        Ok(None) => Ok(()),
        Ok(Some(_)) => bail!(
            "{} has a hub already, which stays as it is. To start it, run: {}. To replace it, \
             stop it and move {} away",
            dir.display(),
            command!("kogge hub --data-dir {}", dir.display().to_string()),
            dir.join("hub").display()
        ),
    }
}

impl Staging {
    /// Locks a data directory against other restores, and removes the files of a killed one.
    pub fn begin(dir: &Path) -> anyhow::Result<Self> {
        data_dir::create(dir)?;
        let staged = dir.join(RESTORING);
        let failed = || format!("could not use {}", dir.display());
        let lock = File::open(dir).with_context(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => bail!("another restore writes to {}", dir.display()),
            Err(TryLockError::Error(error)) => return Err(error).with_context(failed),
        }
        refuse_hub(dir)?;
        data_dir::create(&staged)?;
        if staged.join("hub").exists() {
            fs::remove_dir_all(staged.join("hub")).with_context(failed)?;
        }
        Ok(Self { dir: dir.to_owned(), staged, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.staged
    }

    /// Writes the identity, and begins a store whose revisions are above `after`. Without an
    /// identity the hub keeps only its id, by which the clusters that it dials recognize it.
    pub fn create_hub(
        &self,
        id: Uuid,
        identity: Option<&HubIdentity>,
        encryption: &EncryptionArgs,
        after: Revision,
    ) -> anyhow::Result<Import> {
        match identity {
            Some(identity) => identity.restore(&self.staged)?,
            None => hub_identity::write_id(&self.staged, id)?,
        }
        let keys = encryption.keys(&self.staged, false)?;
        Ok(Import::begin(&self.staged.join("hub/store"), id, keys, after)?)
    }

    /// Marks the hub as recovering, and moves it to its place.
    pub fn finish(self, recovering: &Recovering) -> anyhow::Result<()> {
        let from = self.staged.join("hub");
        let to = self.dir.join("hub");
        kogge_engine::recovery::mark(&from, recovering)
            .context("could not record that the hub is in recovery")?;
        // The rename fails if a hub has started in the directory meanwhile.
        let moved = fs::rename(&from, &to).and_then(|()| kogge_files::sync_dir(&to));
        moved.with_context(|| format!("could not move {} to {}", from.display(), to.display()))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        // If the files stay, the next restore removes them.
        let _ = fs::remove_dir_all(&self.staged);
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    fn staged(dir: &Path) -> Staging {
        let staging = Staging::begin(dir).unwrap();
        let store = staging.create_hub(Uuid::from_u128(1), None, &EncryptionArgs::default(), 9);
        store.unwrap().finish().unwrap();
        staging
    }

    fn recovering() -> Recovering {
        Recovering { since: Timestamp::UNIX_EPOCH, why: "restored".into(), epoch: 0 }
    }

    #[test]
    fn failed_restore_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let first = staged(dir.path());
        let second = Staging::begin(dir.path()).err().unwrap().to_string();
        assert!(second.starts_with("another restore writes to"), "{second}");
        drop(first);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }

    #[test]
    fn hub_that_started_meanwhile_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let staging = staged(dir.path());
        hub_identity::write_id(dir.path(), Uuid::from_u128(2)).unwrap();
        assert!(staging.finish(&recovering()).is_err());
        assert_eq!(hub_identity::id(dir.path()).unwrap(), Some(Uuid::from_u128(2)));
    }
}
