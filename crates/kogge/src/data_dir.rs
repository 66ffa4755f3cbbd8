//! The directory of kogge's data on this machine.

use std::{
    env,
    fs::{self, File, TryLockError},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};

/// The key file that the hub creates in the data directory. It is outside of the store's directory,
/// so that a copy of the store contains no keys.
pub const ENCRYPTION_FILE: &str = "hub/encryption.yaml";

/// The files of a hub that other users must not read.
pub const PRIVATE_FILES: [&str; 6] = [
    "kubeconfig",
    "hub/pki/ca.key",
    "hub/pki/rotated.json",
    "hub/gossip/fleet.json",
    "hub/store/store.redb",
    ENCRYPTION_FILE,
];

/// The directory in which `kogge restore --data-dir` writes a hub until it is whole.
pub const RESTORING: &str = "restore.part";

/// Returns `$XDG_DATA_HOME/kogge` or, without that variable, `~/.local/share/kogge`.
pub fn default() -> anyhow::Result<PathBuf> {
    let absolute = |it: &PathBuf| it.is_absolute();
    let xdg = env::var_os("XDG_DATA_HOME").map(PathBuf::from).filter(absolute);
    let base = match xdg {
        Some(dir) => dir,
        None => env::home_dir()
            .context("there is no home directory; set a directory with --data-dir")?
            .join(".local/share"),
    };
    Ok(base.join("kogge"))
}

/// Creates the directory, readable by its owner only.
pub fn create(dir: &Path) -> anyhow::Result<()> {
    let failed = || format!("could not create data directory {}", dir.display());
    fs::create_dir_all(dir).with_context(failed)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt as _;
        fs::set_permissions(dir, fs::Permissions::from_mode(0o700)).with_context(failed)?;
    }
    Ok(())
}

/// Refuses the directory of an unfinished restore, since a hub would start there as a new one.
pub fn refuse_restoring(dir: &Path) -> anyhow::Result<()> {
    let staged = dir.join(RESTORING);
    if staged.exists() && !dir.join("hub/id").exists() {
        bail!(
            "a restore into {} has not finished. If it was interrupted, run kogge restore again. \
             To start a new hub instead, delete {}",
            dir.display(),
            staged.display()
        );
    }
    Ok(())
}

/// Locks the directory against other processes of this `kind`, such as `agent`, until the returned
/// file is dropped or this process ends.
pub fn lock(dir: &Path, kind: &str) -> anyhow::Result<File> {
    let failed = || format!("could not lock data directory {}", dir.display());
    let file = File::create(dir.join("lock")).with_context(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => {
            bail!("another {kind} uses {}; give each {kind} its own --data-dir", dir.display())
        }
        Err(TryLockError::Error(error)) => Err(error).with_context(failed),
    }
}
