//! Keeps the results of Helm on disk, so that a chart's random passwords and certificates stay.
//!
//! These values are secrets. Each file is encrypted with a key from its inputs and the uid of its
//! owner, and the uid is only in the hub's store. A lost file only causes another render.

use std::{
    cmp::Reverse,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
    time::SystemTime,
};

use jiff::Timestamp;
use kogge_fetch::archive::{gunzip, gzip};
use kogge_model::ObjectKey;
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    digest::{Digest, SHA256, digest},
    rand::{SecureRandom as _, SystemRandom},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tempfile::NamedTempFile;

/// The files of one owner. The least recently used ones go first.
const MOST_FILES: usize = 64;
const MOST_BYTES: u64 = 32 << 20;

/// The results of one owner. No two owners share one, or two clusters would have the same passwords.
pub struct Store {
    directory: PathBuf,
    uid: String,
    now: SystemTime,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Entry {
    /// Identifies the version and the APIs of the cluster.
    pub cluster: String,
    pub objects: Vec<Value>,
}

impl Store {
    /// `charts` is the hub's directory for charts.
    pub fn new(charts: &Path, owner: &ObjectKey, uid: &str, now: Timestamp) -> Self {
        Self { directory: directory(charts, owner), uid: uid.to_owned(), now: now.into() }
    }

    /// Removes the results of a deleted owner.
    pub fn forget(charts: &Path, owner: &ObjectKey) {
        drop(fs::remove_dir_all(directory(charts, owner)));
    }

    pub(crate) fn get(&self, inputs: &str) -> Option<Entry> {
        let path = self.path(inputs);
        let mut content = fs::read(&path).ok()?;
        let (nonce, sealed) = content.split_first_chunk_mut::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let packed = self.key(inputs)?.open_in_place(nonce, Aad::empty(), sealed).ok()?;
        drop(File::open(path).and_then(|it| it.set_modified(self.now)));
        serde_json::from_reader(io::BufReader::new(gunzip(&*packed))).ok()
    }

    /// Returns the entry of another render, if that was faster and this one `is_first`.
    pub(crate) fn put(&self, inputs: &str, entry: Entry, is_first: bool) -> Entry {
        let written = self.write(inputs, &entry).and_then(|file| {
            let path = self.path(inputs);
            let kept = if is_first { file.persist_noclobber(path) } else { file.persist(path) };
            kept.map_err(io::Error::from)
        });
        match written {
            Ok(_) => self.shrink(&self.path(inputs)),
            // The file is damaged if it cannot be read.
            Err(error) if is_first && error.kind() == io::ErrorKind::AlreadyExists => {
                return self.get(inputs).unwrap_or_else(|| self.put(inputs, entry, false));
            }
            Err(error) => tracing::warn!(%error, "could not store the objects of a chart"),
        }
        entry
    }

    fn write(&self, inputs: &str, entry: &Entry) -> io::Result<NamedTempFile> {
        let failed = || io::Error::other("could not encrypt them");
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).map_err(|_| failed())?;
        let mut content = gzip(&serde_json::to_vec(entry)?);
        let key = self.key(inputs).ok_or_else(failed)?;
        let unique = Nonce::assume_unique_for_key(nonce);
        key.seal_in_place_append_tag(unique, Aad::empty(), &mut content).map_err(|_| failed())?;
        fs::create_dir_all(&self.directory)?;
        let mut file = NamedTempFile::new_in(&self.directory)?;
        file.write_all(&nonce)?;
        file.write_all(&content)?;
        file.as_file().set_modified(self.now)?;
        file.as_file().sync_all()?;
        Ok(file)
    }

    fn shrink(&self, kept: &Path) {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let mut files: Vec<_> =
            entries.filter_map(|it| Some((it.path(), it.metadata().ok()?))).collect();
        files.sort_by_key(|(_, metadata)| Reverse(metadata.modified().ok()));
        let mut bytes = 0;
        for (index, (path, metadata)) in files.iter().enumerate() {
            bytes += metadata.len();
            if path != kept && (index >= MOST_FILES || bytes > MOST_BYTES) {
                drop(fs::remove_file(path));
            }
        }
    }

    fn derive(&self, purpose: &str, inputs: &str) -> Digest {
        digest(&SHA256, [purpose, &self.uid, inputs].join("\n").as_bytes())
    }

    fn key(&self, inputs: &str) -> Option<LessSafeKey> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, self.derive("key", inputs).as_ref());
        key.ok().map(LessSafeKey::new)
    }

    fn path(&self, inputs: &str) -> PathBuf {
        let name = kogge_fetch::digest(self.derive("name", inputs).as_ref());
        self.directory.join(name.replace(':', "-"))
    }
}

fn directory(charts: &Path, owner: &ObjectKey) -> PathBuf {
    charts.join(&owner.kind).join(&owner.namespace).join(&owner.name)
}
