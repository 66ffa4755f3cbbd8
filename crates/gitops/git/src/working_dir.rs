//! A directory of this machine, read in place as if it were a tree of Git.
//!
//! Only the files that a rendering needs are read, so the directory can have any size. An id
//! stands for a path and not for content.

use std::fs::{self, FileType};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use gix::ObjectId;
use gix::objs::tree::EntryKind;
use kogge_model::locks;

#[derive(Debug, Default)]
pub(crate) struct WorkingDir {
    /// An id starts with an index of this list.
    paths: Mutex<Vec<PathBuf>>,
}

impl WorkingDir {
    pub fn id(&self, path: PathBuf) -> ObjectId {
        let mut paths = locks::lock(&self.paths);
        let mut id = [0; 20];
        id[..size_of::<usize>()].copy_from_slice(&paths.len().to_le_bytes());
        paths.push(path);
        id.into()
    }

    fn path(&self, id: ObjectId) -> PathBuf {
        let index = id.as_bytes().first_chunk().map(|it| usize::from_le_bytes(*it));
        index.and_then(|it| locks::lock(&self.paths).get(it).cloned()).unwrap_or_default()
    }

    pub fn child(&self, directory: ObjectId, name: &str) -> Option<(EntryKind, ObjectId)> {
        let path = self.path(directory).join(name);
        Some((kind(&path, path.symlink_metadata().ok()?.file_type())?, self.id(path)))
    }

    /// Lists the entries by name.
    pub fn list(&self, directory: ObjectId) -> io::Result<Vec<(String, EntryKind, ObjectId)>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(self.path(directory))? {
            let entry = entry?;
            if let Some(kind) = kind(&entry.path(), entry.file_type()?) {
                let name = entry.file_name().to_string_lossy().into_owned();
                entries.push((name, kind, self.id(entry.path())));
            }
        }
        entries.sort();
        Ok(entries)
    }

    pub fn size(&self, file: ObjectId) -> io::Result<u64> {
        Ok(self.path(file).symlink_metadata()?.len())
    }

    /// The content of a file, or the target of a symlink.
    pub fn read(&self, file: ObjectId) -> io::Result<Vec<u8>> {
        let path = self.path(file);
        if path.is_symlink() {
            return Ok(path.read_link()?.into_os_string().into_encoded_bytes());
        }
        fs::read(path)
    }
}

/// Returns `None` for entries that no commit can have, such as `.git` and sockets.
fn kind(path: &Path, of: FileType) -> Option<EntryKind> {
    let kinds = [
        (of.is_symlink(), EntryKind::Link),
        (of.is_dir(), EntryKind::Tree),
        (of.is_file(), EntryKind::Blob),
    ];
    kinds.into_iter().find(|(is, _)| *is && !path.ends_with(".git")).map(|(_, kind)| kind)
}
