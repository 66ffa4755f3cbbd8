//! Atomic writes of files that only their owner can read.
//!
//! Hubs and agents use them for their keys and for state that must survive a loss of power. A file
//! is written next to its place, made durable, and then moved there.

use std::{
    ffi::OsString,
    fs,
    io::{
        self,
        ErrorKind::{InvalidInput, Unsupported},
        Write as _,
    },
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// Gets the path of a file, and its new content unless it is deleted.
type Copy = Box<dyn Fn(&Path, Option<&[u8]>) -> io::Result<()> + Send + Sync>;

static COPY: OnceLock<Copy> = OnceLock::new();

/// Calls `copy` before each [`replace`] and [`delete`] of this process, which fail with its error.
/// The leader of several hubs so shares its keys with the others. Only the first call has an effect.
pub fn copy_first(copy: impl Fn(&Path, Option<&[u8]>) -> io::Result<()> + Send + Sync + 'static) {
    let _ = COPY.set(Box::new(copy));
}

/// Deletes a file, if it exists.
pub fn delete(path: &Path) -> io::Result<()> {
    COPY.get().map_or(Ok(()), |it| it(path, None))?;
    remove(path)
}

/// Writes a file, or replaces it. Durable when this returns.
///
/// # Errors
/// If the file cannot be written. The old file is then unchanged, unless the new one was in place
/// and only the sync of its directory failed.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    COPY.get().map_or(Ok(()), |it| it(path, Some(bytes)))?;
    let part = part_path(path);
    let written = remove(&part).and_then(|()| write_new(&part, bytes));
    let moved = written.and_then(|()| fs::rename(&part, path));
    if moved.is_err() {
        // An error can be ignored: the next attempt overwrites the rest.
        let _ = fs::remove_file(&part);
    }
    moved.and_then(|()| sync_dir(path))
}

/// Writes a new file. Durable when this returns.
///
/// # Errors
/// `AlreadyExists` if the file exists, or another error if it cannot be written. There is no new
/// file then, unless only the sync of its directory failed.
pub fn create(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = tempfile::NamedTempFile::new_in(dir_of(path))?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path).map_err(|it| it.error)?;
    sync_dir(path)
}

/// Syncs the directory of a path, so that created, renamed and removed files in it are durable.
///
/// # Errors
/// If it cannot be opened.
pub fn sync_dir(path: &Path) -> io::Result<()> {
    match fs::File::open(dir_of(path))?.sync_all() {
        // Some file systems cannot sync directories, and do not need it.
        Err(error) if matches!(error.kind(), InvalidInput | Unsupported) => Ok(()),
        other => other,
    }
}

fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the temporary path of a file. It is always the same, so that the next attempt overwrites
/// the rest that a loss of power left behind.
fn part_path(path: &Path) -> PathBuf {
    let mut name = path.file_name().map_or_else(OsString::new, OsString::from);
    name.push(".part");
    path.with_file_name(name)
}

fn dir_of(path: &Path) -> &Path {
    let dir = path.parent().filter(|it| !it.as_os_str().is_empty());
    dir.unwrap_or(Path::new("."))
}

/// Reads a file that a user has saved: UTF-8 with or without a byte order mark, or UTF-16 with one.
pub fn read_text(path: impl AsRef<Path>) -> io::Result<String> {
    let bytes = fs::read(path)?;
    let text = kogge_model::yaml::decode_text(&bytes);
    Ok(text.map_err(|it| io::Error::new(io::ErrorKind::InvalidData, it.to_string()))?.into_owned())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    /// Returns name, content and mode of all files in a directory.
    fn all(dir: &Path) -> Vec<(String, String, u32)> {
        let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
        let mut all: Vec<_> = entries
            .map(|it| {
                let text = fs::read_to_string(it.path()).unwrap_or_default();
                let mode = it.metadata().unwrap().permissions().mode() & 0o777;
                (it.file_name().into_string().unwrap(), text, mode)
            })
            .collect();
        all.sort();
        all
    }

    #[test]
    fn replaced_files_leave_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ca.key");
        // The rest of an interrupted attempt, readable by all.
        fs::write(part_path(&path), "ol").unwrap();
        replace(&path, b"one").unwrap();
        replace(&path, b"two").unwrap();
        assert_eq!(all(dir.path()), [("ca.key".into(), "two".into(), 0o600)]);
    }

    #[test]
    fn failed_writes_leave_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("taken");
        fs::create_dir(&path).unwrap();
        assert!(replace(&path, b"one").is_err());
        assert!(create(&path, b"one").is_err());
        assert_eq!(all(dir.path()).len(), 1);
        assert!(create(&dir.path().join("none/file"), b"one").is_err());
    }

    #[test]
    fn create_never_overwrites() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("exported");
        create(&path, b"one").unwrap();
        let error = create(&path, b"two").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(all(dir.path()), [("exported".into(), "one".into(), 0o600)]);
    }
}
