//! The space that the owner of a source has on disk. Bytes count before they are stored.

use std::error::Error;
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::{fmt, fs};

use crate::error::FetchError;

/// A file takes whole blocks.
const BLOCK: u64 = 4096;

/// The space of one owner.
pub trait Quota: fmt::Debug + Send + Sync {
    /// Counts bytes that are about to be stored. The error is the reason why they do not fit.
    fn charge(&self, bytes: u64) -> Result<(), String>;

    /// The namespace whose turn it is to unpack a download.
    fn owner(&self) -> &str {
        Default::default()
    }
}

impl PartialEq for dyn Quota {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

/// Charges each write to a quota, if there is one.
pub struct Charged<'a, W> {
    pub writer: W,
    pub quota: Option<&'a dyn Quota>,
}

impl<W: Write> Write for Charged<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        charge(self.quota, bytes.len() as u64)?;
        self.writer.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.writer.flush()
    }
}

pub(crate) fn charge(quota: Option<&dyn Quota>, bytes: u64) -> io::Result<()> {
    let charged = quota.map_or(Ok(()), |it| it.charge(bytes));
    charged.map_err(|reason| io::Error::new(ErrorKind::QuotaExceeded, reason))
}

/// Whether a limit of size has caused an error.
pub fn lacks_space(error: &(dyn Error + 'static)) -> bool {
    matches!(error.downcast_ref(), Some(FetchError::TooLarge { .. }))
        || error.downcast_ref::<io::Error>().is_some_and(|it| it.kind() == ErrorKind::QuotaExceeded)
        || error.source().is_some_and(lacks_space)
}

/// The space of a file with this length.
pub fn on_disk(length: u64) -> u64 {
    length.next_multiple_of(BLOCK)
}

/// The space of all files below a directory.
pub fn space_of(directory: &Path) -> u64 {
    let space = |entry: fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => space_of(&entry.path()),
        found => found.map_or(0, |it| on_disk(it.len())),
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(space).sum()
}
