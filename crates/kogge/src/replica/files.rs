//! The files of a hub that every replica needs. The store has them under internal keys.
//!
//! The leader writes each to the store before its own disk, and followers copy it to theirs. So a new
//! leader starts from its files as a single hub does.

use std::{
    cmp::Ordering,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use kogge_apiserver::pki::{Authority, CurrentAuthority};
use kogge_store::{
    Change, Entry, Expect, INTERNAL, Op, Revision, Store, encryption::Keys, replica::Replica,
};
use tokio::task::block_in_place;

use crate::data_dir;

pub const RECOVERING: &str = "hub/recovering.json";
const ROTATED: &str = "hub/pki/rotated.json";
const CERTIFICATE: &str = "hub/pki/ca.crt";
const CA_KEY: &str = "hub/pki/ca.key";
const FLEET_KEYS: &str = "hub/gossip/fleet.json";

/// A rotated CA comes first, since its other two files are only copies.
const SHARED: [&str; 9] = [
    ROTATED,
    CERTIFICATE,
    CA_KEY,
    FLEET_KEYS,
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

/// Returns the files of the CA and of the gossip's keys, if they were rotated after the stored ones.
pub fn rotated(dir: &Path, find: impl Fn(&str) -> Option<Bytes>) -> anyhow::Result<Vec<Entry>> {
    let [rotated, certificate, ca_key, fleet_keys] =
        [ROTATED, CERTIFICATE, CA_KEY, FLEET_KEYS].map(|it| find(&key(it)));
    let text = |bytes: Option<Bytes>| String::from_utf8(bytes?.into()).ok();
    let stored = match rotated {
        Some(json) => serde_json::from_slice(&json).ok(),
        None => text(certificate)
            .zip(text(ca_key))
            .map(|(certificate, key)| Authority::first(certificate, key)),
    };
    let has_ca = Authority::load(&dir.join("hub/pki"))?
        .zip(stored)
        .is_some_and(|(own, stored)| own.succeeds(&stored));
    let is_newer = |entry: &Entry| {
        let order = || kogge_net::compare_keys(&entry.value, fleet_keys.as_ref()?);
        (has_ca && entry.key.starts_with(&key("hub/pki/")))
            || (*entry.key == key(FLEET_KEYS) && order() == Some(Ordering::Greater))
    };
    Ok(read(dir, 0)?.into_iter().filter(is_newer).collect())
}

/// Refuses keys that would leave the files in etcd as plain text.
pub fn check_encrypted(keys: &Keys) -> anyhow::Result<()> {
    ensure!(
        keys.encrypts(INTERNAL),
        "the encryption configuration leaves Secrets plain, so etcd would get the key of the hub's CA \
         as plain text; add secrets to its resources, with a key as the first provider"
    );
    Ok(())
}

/// Makes the files equal to their entries. `find` returns the value of a key.
pub fn write(dir: &Path, find: impl Fn(&str) -> Option<Bytes>) -> anyhow::Result<()> {
    for file in SHARED {
        let path = dir.join(file);
        let stored = find(&key(file));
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
