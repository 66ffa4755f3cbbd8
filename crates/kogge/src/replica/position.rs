//! The last revision that a replica has seen. Its file also marks a data directory whose store is in
//! etcd.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, bail};
use kogge_store::{Revision, Store as _, replica::Replica};
use tokio::time::sleep;

use crate::hub_identity::STORE;

pub const FILE: &str = "hub/etcd-revision";
const INTERVAL: Duration = Duration::from_secs(2);

pub fn read(dir: &Path) -> anyhow::Result<Option<Revision>> {
    let path = dir.join(FILE);
    kogge_engine::recovery::read(&path)
        .with_context(|| format!("could not read {}", path.display()))
}

pub fn write(dir: &Path, revision: Revision) -> anyhow::Result<()> {
    let path = dir.join(FILE);
    kogge_files::replace(&path, format!("{revision}\n").as_bytes())
        .with_context(|| format!("could not write {}", path.display()))
}

/// Refuses to start a hub with the embedded store in the directory of a replica.
pub fn refuse_replica(dir: &Path) -> anyhow::Result<()> {
    match (dir.join(FILE).exists(), dir.join(STORE).exists()) {
        (false, _) => Ok(()),
        (true, true) => bail!(
            "the move of the store in {} has not finished; run kogge migrate-store again",
            dir.display()
        ),
        (true, false) => bail!(
            "the hub in {} has its store in etcd; set --etcd-servers, or move the store back with: kogge migrate-store --to embedded",
            dir.display()
        ),
    }
}

/// Keeps the file up to date. Returns when the replica has ended.
pub async fn keep(dir: PathBuf, replica: Arc<Replica>) {
    let mut written = 0;
    let mut has_ended = false;
    while !has_ended {
        has_ended = tokio::select! {
            _ = replica.ended() => true,
            () = sleep(INTERVAL) => false,
        };
        let dir = dir.clone();
        let revision = replica.revision();
        if std::mem::replace(&mut written, revision) != revision
            && let Ok(Err(error)) = tokio::task::spawn_blocking(move || write(&dir, revision)).await
        {
            tracing::warn!(error = format!("{error:#}"), "could not record the store's revision");
        }
    }
}
