//! Unpacks a tarball that may be damaged or hostile. No path of it reaches the file system.

use std::{
    cell::Cell,
    io::{self, Read},
    path::PathBuf,
    rc::Rc,
};

use flate2::read::MultiGzDecoder;
use tar::{Archive, EntryType};

use super::{
    download::{Plain, explain},
    objects::{Objects, Spool},
    scratch::Scratch,
};
use crate::{
    entry_path::{EntryPath, LARGEST_ENTRY, LONGEST_PATH, VERSION_FILE, segments},
    error::{Error, Result},
};

/// Backups have a ratio below 100. Deflate reaches 1,000 for equal bytes.
const HIGHEST_RATIO: u64 = 250;
/// The headers of one entry. tar reads long names into memory without a limit of its own.
const LARGEST_HEADERS: u64 = 64 << 10;
const BLOCK: u64 = 512;

/// The resources that unpacking a backup may use.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The directory of the temporary file. `None` is `$TMPDIR`, `/var/tmp`, or `/tmp`.
    pub spool_dir: Option<PathBuf>,
    /// The size of any archive when it is unpacked.
    pub unpacked_bytes: u64,
    /// The unpacked size of an archive that compresses far better than real objects do.
    pub repetitive_bytes: u64,
    /// The memory for the names of the objects. An object needs about 100 bytes.
    pub index_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            spool_dir: None,
            unpacked_bytes: 64 << 30,
            repetitive_bytes: 1 << 30,
            index_bytes: 256 << 20,
        }
    }
}

pub(super) fn unpack(plain: Plain, limits: &Limits) -> Result<Objects> {
    let mut spool = Spool::new(Scratch::create(limits.spool_dir.as_deref())?);
    let file = plain.name.clone();
    let allowed = Cell::new(LARGEST_HEADERS);
    let explain = |it| explain(&file, it);
    let mut archive = Archive::new(Meter {
        file: &file,
        limits,
        allowed: &allowed,
        received: plain.received.clone(),
        unpacked: 0,
        inner: MultiGzDecoder::new(plain),
    });
    for entry in archive.entries().map_err(explain)? {
        allowed.set(u64::MAX);
        add(&file, entry.map_err(explain)?, &mut spool)?;
        allowed.set(LARGEST_HEADERS);
        if spool.memory > limits.index_bytes {
            let reason = format!("its names need more than {} MiB", limits.index_bytes >> 20);
            return Err(Error::too_large(&file, reason));
        }
    }
    // All checksums are at the end. tar has read the first of the two empty blocks, if any.
    allowed.set(u64::MAX);
    if io::copy(&mut archive.into_inner(), &mut io::sink()).map_err(explain)? < BLOCK {
        return Err(Error::damaged(&file, "it is truncated"));
    }
    spool.finish()
}

fn add(file: &str, mut entry: tar::Entry<'_, impl Read>, spool: &mut Spool) -> Result<()> {
    let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
    if path.len() > LONGEST_PATH {
        return Err(Error::damaged(file, format!("a path has more than {LONGEST_PATH} bytes")));
    }
    let damaged = |reason| Error::damaged(file, format!("the entry {path:?} {reason}"));
    let segments = segments(&path).ok_or_else(|| damaged("leaves the archive"))?;
    let is_file = match entry.header().entry_type() {
        EntryType::Regular => true,
        EntryType::Directory | EntryType::XGlobalHeader => false,
        EntryType::Link | EntryType::Symlink => return Err(damaged("is a link")),
        _ => return Err(damaged("is not a regular file")),
    };
    let size = entry.size();
    if size > LARGEST_ENTRY {
        let limit = LARGEST_ENTRY >> 20;
        let reason = format!("the entry {path:?} has {size} bytes, and the limit is {limit} MiB");
        return Err(Error::too_large(file, reason));
    }
    let mut content = Vec::with_capacity(size.try_into().unwrap_or(0));
    if (entry.read_to_end(&mut content).map_err(|it| explain(file, it))? as u64) < size {
        return Err(Error::damaged(file, "it is truncated"));
    }
    match EntryPath::parse(&segments) {
        _ if !is_file => Ok(()),
        Some(path) => spool.add(&path, content),
        None if segments.join("/") == VERSION_FILE => check_version(file, &content),
        None => {
            spool.ignored += 1;
            Ok(())
        }
    }
}

fn check_version(file: &str, content: &[u8]) -> Result<()> {
    if content.trim_ascii().split(|it| *it == b'.').next() == Some(b"1") {
        return Ok(());
    }
    Err(Error::unsupported(format!("the format of {file}"), "its major version is not 1"))
}

/// Counts the unpacked bytes, and enforces their limits.
struct Meter<'a> {
    file: &'a str,
    limits: &'a Limits,
    /// The bytes that may follow before the content of the next entry.
    allowed: &'a Cell<u64>,
    received: Rc<Cell<u64>>,
    unpacked: u64,
    inner: MultiGzDecoder<Plain>,
}

impl Meter<'_> {
    fn count(&mut self, bytes: u64) -> Result<()> {
        let left = self.allowed.get().checked_sub(bytes);
        let long = || Error::damaged(self.file, "the header of an entry has more than 64 KiB");
        self.allowed.set(left.ok_or_else(long)?);
        self.unpacked += bytes;
        let Limits { unpacked_bytes, repetitive_bytes, .. } = *self.limits;
        let reason = if self.unpacked > unpacked_bytes {
            format!("it unpacks to more than {} MiB", unpacked_bytes >> 20)
        } else if self.unpacked > repetitive_bytes.max(self.received.get() * HIGHEST_RATIO) {
            let size = repetitive_bytes >> 20;
            format!("it unpacks to more than {size} MiB and {HIGHEST_RATIO} times its size")
        } else {
            return Ok(());
        };
        Err(Error::too_large(self.file, reason))
    }
}

impl Read for Meter<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(out)?;
        self.count(count as u64).map_err(io::Error::other)?;
        Ok(count)
    }
}
