//! The directory of a store. It is private, locked by one process, and contains one redb file.

use std::{
    fs::{self, File, OpenOptions, TryLockError},
    io,
    path::{Path, PathBuf},
};

use redb::{Builder, Database, DatabaseError, StorageBackend, backends::FileBackend};

use crate::log::{BoxError, OpenError};

const STORE: &str = "store.redb";
/// A store that is being created. It gets its final name only when it is complete. A power cut
/// before that would otherwise leave an incomplete store, which every start refuses.
const NEW: &str = "store.redb.new";
const LOCK: &str = "lock";

/// The size of redb's page cache. It is needed only for the pages that a batch changes, since
/// [`State`] serves all reads.
///
/// [`State`]: crate::state::State
const CACHE: usize = 16 << 20;

/// A database that is being written to replace the one in a directory.
pub(crate) struct Replacement {
    pub database: Database,
    new: PathBuf,
    file: PathBuf,
}

/// A directory that is locked against other processes until this is dropped.
pub(crate) struct Directory {
    pub file: PathBuf,
    _lock: File,
}

impl Directory {
    /// Locks a directory. Creates it, with an empty store, if it is missing.
    pub fn lock(path: &Path) -> Result<Self, OpenError> {
        let file = path.join(STORE);
        let failed =
            |error: io::Error| OpenError::Failed { file: file.clone(), source: error.into() };
        fs::create_dir_all(path).map_err(failed)?;
        make_private(path).map_err(failed)?;
        let lock = private(&path.join(LOCK)).map_err(failed)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(OpenError::Locked { directory: path.to_owned() });
            }
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        if !file.try_exists().map_err(failed)? {
            create(path)
                .map_err(|error| OpenError::Failed { file: file.clone(), source: error })?;
        }
        // An interrupted attempt to rewrite the store left this file. The next attempt starts from
        // the beginning.
        remove(&path.join(NEW)).map_err(failed)?;
        Ok(Self { file, _lock: lock })
    }

    /// Creates an empty database next to the current one. [`Directory::lock`] removed any older
    /// one.
    pub fn replacement(&self, synced: bool) -> Result<Replacement, BoxError> {
        let new = self.file.with_file_name(NEW);
        let file = self.file.clone();
        drop(private(&new)?);
        Ok(Replacement { database: open(&new, synced)?, new, file })
    }

    /// Removes the replacement after a failed attempt, since it may have filled the disk.
    pub fn discard_replacement(&self) {
        let new = self.file.with_file_name(NEW);
        if let Err(error) = remove(&new) {
            tracing::warn!(%error, "could not remove {}", new.display());
        }
    }

    /// Makes the renaming of a replacement durable.
    pub fn sync(&self) -> io::Result<()> {
        self.file.parent().map_or(Ok(()), sync_directory)
    }
}

impl Replacement {
    /// Returns the database, and a function that makes it durable and renames it to the store. If
    /// that fails, the old store is still there. The caller must call [`Directory::sync`]
    /// afterwards.
    pub fn split(self) -> (Database, impl FnOnce() -> io::Result<()>) {
        let Self { database, new, file } = self;
        let place = move || {
            File::open(&new)?.sync_all()?;
            fs::rename(&new, &file)
        };
        (database, place)
    }
}

fn remove(file: &Path) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

fn create(directory: &Path) -> Result<(), BoxError> {
    let new = directory.join(NEW);
    remove(&new)?;
    let backend = FileBackend::new(private(&new)?)?;
    drop(builder().create_with_backend(backend)?);
    File::open(&new)?.sync_all()?;
    fs::rename(&new, directory.join(STORE))?;
    sync_directory(directory)?;
    // The directory may be new as well.
    directory.canonicalize()?.parent().map_or(Ok(()), sync_directory)?;
    Ok(())
}

/// Opens the database in an existing file and verifies all of its pages.
pub(crate) fn open(file: &Path, synced: bool) -> Result<Database, DatabaseError> {
    let backend = FileBackend::new(OpenOptions::new().read(true).write(true).open(file)?)?;
    if synced {
        builder().create_with_backend(backend)
    } else {
        builder().create_with_backend(Unsynced(backend))
    }
}

/// A file without fsync. The operating system decides when it writes the data to disk.
#[derive(Debug)]
struct Unsynced(FileBackend);

impl StorageBackend for Unsynced {
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.0.read(offset, out)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.0.set_len(length)
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.0.write(offset, data)
    }

    fn close(&self) -> io::Result<()> {
        self.0.close()
    }
}

pub(crate) fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE).set_check_integrity_on_open(true);
    builder
}

/// Opens a file that only its owner may read, or creates it.
fn private(file: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false);
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.open(file)
}

#[cfg(unix)]
fn make_private(directory: &Path) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(directory, fs::Permissions::from_mode(0o700))
}

/// Makes the names in a directory durable. Ignores a directory that cannot be read, as the store's
/// parent may be.
#[cfg(unix)]
fn sync_directory(directory: &Path) -> io::Result<()> {
    match File::open(directory) {
        Ok(open) => open.sync_all(),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Ok(()),
        Err(error) => Err(error),
    }
}

#[cfg(not(unix))]
fn sync_directory(_directory: &Path) -> io::Result<()> {
    Ok(())
}

#[cfg(not(unix))]
fn make_private(_directory: &Path) -> io::Result<()> {
    Ok(())
}
