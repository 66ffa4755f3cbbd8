//! `kogge migrate-store`: moves the store of a stopped hub into etcd, or back.
//!
//! At each moment at most one of the two stores accepts a hub. So the source closes first, the
//! target opens last, and each step can be repeated.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use kogge_store::{
    Embedded, INTERNAL, Import, RangeQuery, Store as _,
    replica::{Journal, ReplicaError, Snapshot, Upload, inspect},
};

use super::hub::EncryptionArgs;
use crate::{
    data_dir, hub_identity,
    replica::{files, flags::EtcdArgs, position},
};

const STORE: &str = "hub/store";
/// The embedded store after its move, and before it is complete again.
const MOVED: &str = "hub/store.moved";
const PART: &str = "hub/store.part";
/// Marks the one directory that may finish a move out of etcd.
const TARGET: &str = "hub/store.target";

/// Move the store of a stopped hub into etcd, or back
///
/// Objects keep their revisions, and the hub its keys. So agents, tokens and kubeconfigs keep
/// working. Stop the hub first, or all of its replicas. If the command is interrupted, run it again.
#[derive(Debug, clap::Args)]
#[command(mut_arg("etcd_servers", |it| it.required(true)))]
pub struct Args {
    /// Store that the hub uses afterwards
    #[arg(long, value_enum)]
    to: Target,
    /// Directory of the hub's data, or that of any replica [default: $XDG_DATA_HOME/kogge]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    #[command(flatten)]
    encryption: EncryptionArgs,
    #[command(flatten)]
    etcd: EtcdArgs,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Target {
    Etcd,
    Embedded,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let dir = args.data_dir.clone().map_or_else(data_dir::default, Ok)?;
    data_dir::refuse_restoring(&dir)?;
    let id = hub_identity::id(&dir)?;
    let id = id.with_context(|| {
        format!("no hub has run in {}; set its directory with --data-dir", dir.display())
    })?;
    let _lock = data_dir::lock(&dir, "hub").context("stop the hub first")?;
    let journal = args.etcd.connect(Duration::ZERO).await?;
    let it = Move { dir: &dir, id, journal: &journal, encryption: &args.encryption };
    let (moved, next) = match args.to {
        Target::Etcd => (
            it.move_to_etcd().await?,
            "Start the hub with the same --etcd-servers. Further replicas need its encryption keys",
        ),
        Target::Embedded => {
            (it.move_to_disk().await?, "Start the hub in this directory, without --etcd-servers")
        }
    };
    match moved {
        Some((objects, revision)) => {
            writeln!(out, "Moved {objects} objects, at revision {revision}")?;
        }
        None => writeln!(out, "The store was moved already")?,
    }
    Ok(writeln!(out, "{next}")?)
}

struct Move<'a> {
    dir: &'a Path,
    id: uuid::Uuid,
    journal: &'a dyn Journal,
    encryption: &'a EncryptionArgs,
}

/// The number of objects, and the revision. `None` if an earlier run has done everything.
type Moved = Option<(usize, u64)>;

impl Move<'_> {
    async fn move_to_etcd(&self) -> anyhow::Result<Moved> {
        let Self { dir, id, journal, encryption } = *self;
        if !dir.join(hub_identity::STORE).exists() {
            let head = inspect(journal)
                .await?
                .with_context(|| format!("neither {} nor etcd has a store", dir.display()))?;
            return Ok(head.check(id).map(|()| None)?);
        }
        let store = tokio::task::block_in_place(|| encryption.open(dir, Some(id)))?.store;
        let mut page = store.range(&RangeQuery::default())?;
        let moved = (page.entries.len(), page.revision);
        match Upload::prepare(journal, id).await {
            Ok(upload) => {
                let keys = encryption.keys(dir, true)?;
                let last = upload.last_revision();
                files::check_encrypted(&keys)?;
                ensure!(
                    last <= page.revision,
                    "{} has an older copy of the store (revision {}) than the one that has left etcd ({last}); \
                     use the directory to which it was moved, or set another --etcd-prefix",
                    dir.display(),
                    page.revision
                );
                position::write(dir, page.revision)?;
                page.entries.extend(files::read(dir, page.revision)?);
                upload.write(journal, &keys, page.revision, &page.entries).await?;
            }
            // An earlier run was interrupted after its last commit.
            Err(ReplicaError::Present(_)) if position::read(dir)? == Some(page.revision) => {}
            Err(error @ ReplicaError::Present(_)) => bail!(
                "{error}. To replace it, delete its keys in etcd, or set another --etcd-prefix"
            ),
            Err(error) => return Err(error.into()),
        }
        crate::replica::open::note_upload(journal).await?;
        remove(&dir.join(MOVED))?;
        rename(&dir.join(STORE), &dir.join(MOVED))?;
        Ok(Some(moved))
    }

    async fn move_to_disk(&self) -> anyhow::Result<Moved> {
        let Self { dir, id, journal, encryption } = *self;
        let Some(seen) = position::read(dir)? else {
            ensure!(
                dir.join(hub_identity::STORE).exists(),
                "no replica has run in {}",
                dir.display()
            );
            return Ok(None);
        };
        let has_store = dir.join(hub_identity::STORE).exists();
        let is_active = inspect(journal).await?.is_some_and(|it| it.check(id).is_ok());
        if has_store && !is_active {
            // A move in either direction was interrupted, and the store on disk is whole.
            return Ok(kogge_files::delete(&dir.join(position::FILE)).map(|()| None)?);
        }
        let keys = encryption.keys(dir, true)?;
        let mut snapshot = Snapshot::load(journal, &keys).await?;
        let revision = snapshot.head().revision;
        match snapshot.head().check(id) {
            Err(ReplicaError::Moved) if !dir.join(TARGET).exists() => bail!(
                "the store was moved to another data directory; start the hub there. If that one is lost, \
                 create the file {}, and run this again",
                dir.join(TARGET).display()
            ),
            Ok(()) | Err(ReplicaError::Moved) => ensure!(seen <= revision, ReplicaError::Rewound),
            Err(error) => return Err(error.into()),
        }
        if has_store {
            Embedded::check_unused(&dir.join(STORE))?;
            remove(&dir.join(STORE))?;
        }
        kogge_files::replace(&dir.join(TARGET), b"")?;
        let retired = snapshot.retire(journal).await;
        if matches!(retired, Err(ReplicaError::InUse(_) | ReplicaError::Contended)) {
            kogge_files::delete(&dir.join(TARGET))?;
        }
        retired?;
        files::write(dir, |key| snapshot.get(key))?;
        snapshot.entries.retain(|it| !it.key.starts_with(INTERNAL));
        snapshot.entries.sort_by_key(|it| it.modified);
        remove(&dir.join(PART))?;
        let mut import = Import::begin(&dir.join(PART), id, keys, revision)?;
        for (entry, number) in snapshot.entries.iter().zip(0..) {
            import.add_as_is(entry, number)?;
        }
        import.finish()?;
        rename(&dir.join(PART), &dir.join(STORE))?;
        kogge_files::delete(&dir.join(TARGET))?;
        kogge_files::delete(&dir.join(position::FILE))?;
        Ok(Some((snapshot.entries.len(), revision)))
    }
}

fn remove(dir: &Path) -> anyhow::Result<()> {
    let removed = if dir.exists() { fs::remove_dir_all(dir) } else { Ok(()) };
    removed.with_context(|| format!("could not remove {}", dir.display()))
}

fn rename(from: &Path, to: &Path) -> anyhow::Result<()> {
    let renamed = fs::rename(from, to).and_then(|()| kogge_files::sync_dir(to));
    renamed.with_context(|| format!("could not move {} to {}", from.display(), to.display()))
}
