//! Loads the store from etcd, after checking that it is the one which the data directory has seen.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use kogge_engine::recovery::Recovering;
use kogge_store::{
    encryption::Keys,
    replica::{Journal, Presence, ReplicaError, Snapshot, Upload, inspect},
};
use uuid::Uuid;

use super::{files, position};
use crate::{clock, data_dir::ENCRYPTION_FILE, hub_identity, serving};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Returns the store with its keys, and writes its files to `dir`. Creates the store if neither etcd
/// nor the directory has seen one. `keys` reads the keys, and may create them if it gets false.
pub async fn open(
    journal: &dyn Journal,
    dir: &Path,
    keys: impl FnOnce(bool) -> anyhow::Result<Keys>,
) -> anyhow::Result<(Snapshot, Keys)> {
    ensure!(
        !dir.join(hub_identity::STORE).exists(),
        "{} has an embedded store; move it with: kogge migrate-store --to etcd. For a further \
         replica, set an empty directory with --data-dir",
        dir.display()
    );
    let (head, id, seen) = (inspect(journal).await?, hub_identity::id(dir)?, position::read(dir)?);
    match &head {
        Some(head) => head.check(id.unwrap_or(head.id))?,
        None if seen.is_some() => bail!(
            "{}; check --etcd-prefix too. To start with this hub's identity and without its objects, delete {}",
            ReplicaError::Emptied,
            dir.join(position::FILE).display()
        ),
        None => {}
    }
    check_versions(journal).await?;
    let keys = keys(head.is_some()).with_context(|| {
        format!("all replicas need the same encryption keys, such as a copy of the first one's {ENCRYPTION_FILE}")
    })?;
    if head.is_none() {
        create(journal, dir, id.unwrap_or_else(Uuid::new_v4), &keys).await?;
    }
    let mut snapshot = Snapshot::load(journal, &keys).await?;
    snapshot.head().check(id.unwrap_or(snapshot.head().id))?;
    while let Some(seen) = seen.filter(|it| snapshot.head().revision < *it) {
        begin_recovery(journal, snapshot, &keys, seen).await?;
        snapshot = Snapshot::load(journal, &keys).await?;
    }
    files::write(dir, |key| snapshot.get(key))?;
    hub_identity::write_id(dir, snapshot.head().id)?;
    position::write(dir, snapshot.head().revision)?;
    Ok((snapshot, keys))
}

/// Writes a store with only the CA and the other files of `dir`, unless another replica is faster.
async fn create(journal: &dyn Journal, dir: &Path, id: Uuid, keys: &Keys) -> anyhow::Result<()> {
    hub_identity::mark_lost(dir, clock::now())?;
    serving::hub_authority(dir)?;
    let entries = files::read(dir, 1)?;
    let created =
        async { Upload::prepare(journal, id).await?.write(journal, keys, 1, &entries).await };
    match created.await {
        Err(ReplicaError::Contended | ReplicaError::Foreign { .. } | ReplicaError::Present(_)) => {
            Ok(())
        }
        created => Ok(created?),
    }
}

/// Marks a store that is older than the revision `seen`, and raises its revision above all that
/// clients have seen. The caller checks whether another write came first.
async fn begin_recovery(
    journal: &dyn Journal,
    snapshot: Snapshot,
    keys: &Keys,
    seen: u64,
) -> anyhow::Result<()> {
    let (since, found) = (clock::now(), snapshot.head().revision);
    let why =
        format!("etcd has an older state (revision {found}) than a replica has seen ({seen})");
    let mark = serde_json::to_vec_pretty(&Recovering { since, why, epoch: 0 })?;
    let entry =
        files::entry(files::RECOVERING, mark.into(), hub_identity::first_revision(seen, since)?);
    match snapshot.raise(journal, keys, entry).await {
        Err(ReplicaError::Contended) => Ok(()),
        raised => Ok(raised?),
    }
}

async fn check_versions(journal: &dyn Journal) -> anyhow::Result<()> {
    let others = Presence::all(journal).await.map_err(ReplicaError::Unreachable)?;
    for other in others.iter().filter(|it| it.is_running(clock::now())).map(|it| &it.peer) {
        ensure!(
            are_neighbours(VERSION, &other.version),
            "this is kogge {VERSION}, and the replica {} runs {}; upgrade one minor version at a time, \
             or stop all replicas first",
            other.address,
            other.version
        );
    }
    Ok(())
}

fn are_neighbours(one: &str, other: &str) -> bool {
    let minor = |version: &str| {
        let mut numbers = version.split('.').map(|it| it.parse::<u32>().ok());
        Some((numbers.next()??, numbers.next()??))
    };
    minor(one)
        .zip(minor(other))
        .is_some_and(|(one, other)| one.0 == other.0 && one.1.abs_diff(other.1) <= 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_neighbouring_versions_run_together() {
        for (other, expected) in [
            ("0.9.7", true),
            ("0.10.0", true),
            ("0.11.0-rc.1", true),
            ("0.8.9", false),
            ("1.10.0", false),
            ("", false),
        ] {
            assert_eq!(are_neighbours("0.10.3", other), expected, "{other}");
        }
    }
}
