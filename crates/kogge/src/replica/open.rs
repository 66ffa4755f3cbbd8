//! Loads the store from etcd, after checking that it is the one which the data directory has seen.

use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use jiff::{SignedDuration, Timestamp};
use kogge_engine::recovery::Recovering;
use kogge_store::{
    Entry,
    encryption::Keys,
    replica::{Journal, Presence, ReplicaError, Snapshot, Upload, inspect},
};
use serde_json::{Value, json};
use uuid::Uuid;

use super::{files, position};
use crate::{
    clock,
    data_dir::{self, ENCRYPTION_FILE},
    hub_identity, serving,
};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
const UPLOADED: &str = "uploadedAt";
const UPLOAD_IS_FRESH: SignedDuration = SignedDuration::from_hours(1);

/// Returns the store with its keys, and writes its files to `dir`. Creates the store if neither etcd
/// nor the directory has seen one. `keys` reads the keys, and may create them if it gets false.
pub async fn open(
    journal: &dyn Journal,
    dir: &Path,
    address: &str,
    keys: impl FnOnce(bool) -> anyhow::Result<Keys>,
) -> anyhow::Result<(Snapshot, Keys)> {
    ensure!(
        !dir.join(hub_identity::STORE).exists(),
        "{} has an embedded store; move it with: kogge migrate-store --to etcd. For a further \
         replica, set an empty directory with --data-dir",
        dir.display()
    );
    let head = inspect(journal).await?;
    let id = hub_identity::id(dir)?;
    let seen = position::read(dir)?;
    match &head {
        Some(head) => head.check(id.unwrap_or(head.id))?,
        None if seen.is_some() => bail!(
            "{}; check --etcd-prefix too. To start with this hub's identity and without its objects, delete {}",
            ReplicaError::Emptied,
            dir.join(position::FILE).display()
        ),
        None => {}
    }
    let mut others = Presence::all(journal).await.map_err(ReplicaError::Unreachable)?;
    others.retain(|it| it.is_running(clock::now()) && it.peer.address != address);
    check_versions(&others)?;
    data_dir::create(&dir.join("hub"))?;
    let keys = keys(head.is_some()).with_context(|| {
        format!("all replicas need the same encryption keys, such as a copy of the first one's {ENCRYPTION_FILE}")
    })?;
    files::check_encrypted(&keys)?;
    if head.is_none() {
        create(journal, dir, id.unwrap_or_else(Uuid::new_v4), &keys).await?;
    }
    let mut snapshot = Snapshot::load(journal, &keys).await?;
    snapshot.head().check(id.unwrap_or(snapshot.head().id))?;
    check_keys(&others, &keys)?;
    let mut is_new = seen.is_none();
    while let Some(older) = Older::find(journal, &snapshot, dir, seen, is_new).await? {
        older.begin_recovery(journal, snapshot, &keys).await?;
        is_new = false;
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

/// The sign that etcd was restored from a snapshot.
struct Older {
    why: String,
    /// The newest revision that is known.
    revision: u64,
    /// The files that are newer than the stored ones.
    files: Vec<Entry>,
}

impl Older {
    /// `seen` is the revision that the data directory remembers. A replica that `is_new` has not seen
    /// the store, and has not raised its revision.
    async fn find(
        journal: &dyn Journal,
        snapshot: &Snapshot,
        dir: &Path,
        seen: Option<u64>,
        is_new: bool,
    ) -> anyhow::Result<Option<Self>> {
        let revision = snapshot.head().revision;
        if let Some(seen) = seen.filter(|it| revision < *it) {
            let why = format!(
                "etcd has an older state (revision {revision}) than a replica has seen ({seen})"
            );
            return Ok(Some(Self { why, revision: seen, files: files::read(dir, 0)? }));
        }
        let files = files::rotated(dir, |key| snapshot.get(key))?;
        let why = if !files.is_empty() {
            "etcd has an older state than a replica, whose keys were rotated since"
        } else if is_new
            && (snapshot.is_abandoned(journal).await? || is_old_upload(journal, snapshot).await?)
        {
            "etcd may have an older state: no replica was running, and a new one has started first"
        } else {
            return Ok(None);
        };
        Ok(Some(Self { why: why.to_owned(), revision, files }))
    }

    /// Marks the store, and raises its revision above all that clients have seen. The caller checks
    /// whether another write came first.
    async fn begin_recovery(
        mut self,
        journal: &dyn Journal,
        snapshot: Snapshot,
        keys: &Keys,
    ) -> anyhow::Result<()> {
        let since = clock::now();
        let revision = hub_identity::first_revision(self.revision, since)?;
        let mark = serde_json::to_vec_pretty(&Recovering { since, why: self.why, epoch: 0 })?;
        let mark = files::entry(files::RECOVERING, mark.into(), revision);
        self.files.retain(|it| it.key != mark.key);
        let files =
            self.files.into_iter().map(|it| Entry { created: revision, modified: revision, ..it });
        match snapshot.raise(journal, keys, &files.chain([mark]).collect::<Vec<_>>()).await {
            Err(ReplicaError::Contended) => Ok(()),
            raised => Ok(raised?),
        }
    }
}

/// Records the time of a migration. New replicas start without a recovery only soon after it.
pub async fn note_upload(journal: &dyn Journal) -> Result<(), ReplicaError> {
    let note = json!({UPLOADED: clock::now()}).to_string();
    journal.announce(UPLOADED, Some(note.into())).await.map_err(ReplicaError::Unreachable)
}

/// Whether the store has had no leader since a migration long ago, as in a snapshot of that time.
async fn is_old_upload(journal: &dyn Journal, snapshot: &Snapshot) -> Result<bool, ReplicaError> {
    let notes = journal.announcements().await.map_err(ReplicaError::Unreachable)?;
    Ok(snapshot.head().term == 0 && notes.iter().any(|it| is_old_note(it, clock::now())))
}

fn is_old_note(note: &[u8], now: Timestamp) -> bool {
    let note: Value = serde_json::from_slice(note).unwrap_or_default();
    let time = note[UPLOADED].as_str().and_then(|it| it.parse().ok());
    time.is_some_and(|it| now.duration_since(it) > UPLOAD_IS_FRESH)
}

/// Refuses a key for writing that a running replica could not read.
fn check_keys(others: &[Presence], keys: &Keys) -> anyhow::Result<()> {
    for other in others {
        if let Some(key) = keys.writer_names().find(|it| !other.keys.contains(it)) {
            bail!(
                "this replica would write with the key {key}, which the replica {} lacks; first add it \
                 below the old key on all replicas",
                other.peer.address
            );
        }
    }
    Ok(())
}

fn check_versions(others: &[Presence]) -> anyhow::Result<()> {
    for other in others.iter().map(|it| &it.peer) {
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
    minor(one).zip(minor(other)).is_some_and(|((major, minor), (other_major, other_minor))| {
        major == other_major && minor.abs_diff(other_minor) <= 1
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn migration_is_fresh_for_an_hour() {
        let note = br#"{"uploadedAt": "2026-01-01T12:00:00Z"}"#;
        let is_old = |note: &[u8], now: &str| is_old_note(note, now.parse().unwrap());
        assert!(!is_old(note, "2026-01-01T12:59:00Z") && is_old(note, "2026-01-01T13:01:00Z"));
        assert!(!is_old(br#"{"writtenAt": "2020-01-01T12:00:00Z"}"#, "2026-01-01T13:01:00Z"));
    }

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
