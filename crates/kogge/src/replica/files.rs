//! The files of a hub that every replica needs. The store has them under internal keys.
//!
//! The leader writes each to the store before its own disk, and followers copy it to theirs. So a new
//! leader starts from its files as a single hub does.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::Context as _;
use bytes::Bytes;
use kogge_apiserver::pki::CurrentAuthority;
use kogge_store::{Change, Entry, Expect, INTERNAL, Op, Revision, Store, replica::Replica};
use tokio::task::block_in_place;

use crate::data_dir;

pub const RECOVERING: &str = "hub/recovering.json";

/// A rotated CA comes first, since its other two files are only copies.
const SHARED: [&str; 9] = [
    "hub/pki/rotated.json",
    "hub/pki/ca.crt",
    "hub/pki/ca.key",
    "hub/gossip/fleet.json",
    "hub/gossip/incarnation",
    "hub/gossip/table",
    "hub/departures.json",
    "hub/epoch",
    RECOVERING,
];

fn key(file: &str) -> String {
    format!("{INTERNAL}{file}")
}

pub fn entry(file: &str, value: Bytes, revision: Revision) -> Entry {
    Entry { key: key(file).into(), value, created: revision, modified: revision }
}

/// Reads the files of a data directory as entries.
pub fn read(dir: &Path, revision: Revision) -> anyhow::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for file in SHARED {
        entries.extend(content(&dir.join(file))?.map(|it| entry(file, it.into(), revision)));
    }
    Ok(entries)
}

/// Makes the files equal to their entries. `find` returns the value of a key.
pub fn write(dir: &Path, find: impl Fn(&str) -> Option<Bytes>) -> anyhow::Result<()> {
    for file in SHARED {
        let (path, stored) = (dir.join(file), find(&key(file)));
        if content(&path)?.as_deref() != stored.as_deref() {
            data_dir::create(path.parent().unwrap_or(dir))?;
            let written = stored
                .map_or_else(|| kogge_files::delete(&path), |it| kogge_files::replace(&path, &it));
            written.with_context(|| format!("could not write {}", path.display()))?;
        }
    }
    Ok(())
}

fn content(path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map(Some).with_context(|| format!("could not read {}", path.display())),
    }
}

/// Copies the files from the store, and reads the CA again.
pub fn refresh(dir: &Path, store: &Replica, authority: &CurrentAuthority) -> anyhow::Result<()> {
    block_in_place(|| write(dir, |key| store.get(key).map(|it| it.value)))?;
    Ok(authority.reload()?)
}

/// Keeps the files of a follower up to date. Returns only after a failure.
pub async fn follow(dir: &Path, store: &Replica, authority: &CurrentAuthority) -> anyhow::Error {
    loop {
        let changes = store.watch(INTERNAL, store.revision());
        if let Err(error) = refresh(dir, store, authority) {
            return error;
        }
        if let Ok(mut changes) = changes {
            changes.next().await;
        }
    }
}

/// Makes each later write of such a file wait for its commit in the store.
pub fn share(dir: PathBuf, store: Arc<Replica>) {
    kogge_files::copy_first(move |path, bytes| {
        let Some(file) = SHARED.iter().find(|it| dir.join(it) == path) else { return Ok(()) };
        let change = bytes.map_or(Change::Delete, |it| Change::Put(Bytes::copy_from_slice(it)));
        let committed =
            store.txn(vec![Op { key: key(file).into(), expect: Expect::Anything, change }]);
        block_in_place(|| futures::executor::block_on(committed))
            .map(drop)
            .map_err(io::Error::other)
    });
}
