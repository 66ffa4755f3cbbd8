//! The temporary file of an unpacked backup.
//!
//! It has no name, so it ends with the process. It contains Secrets, and a disk keeps the blocks of
//! a deleted file. So each piece is encrypted with a key that exists only in memory.

use std::{
    env, fs,
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};

use crate::{
    error::{Error, Result},
    key,
};

/// `/tmp` is in memory on many systems.
const ON_DISK: &str = "/var/tmp";
const BUFFER: usize = 256 << 10;

/// The place of some bytes in the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Piece {
    pub offset: u64,
    length: usize,
}

#[derive(Debug)]
pub(super) struct Scratch {
    directory: PathBuf,
    file: fs::File,
    key: LessSafeKey,
    pending: Vec<u8>,
    size: u64,
}

impl Scratch {
    pub fn create(directory: Option<&Path>) -> Result<Self> {
        let create = |directory: &Path| {
            let file = tempfile::tempfile_in(directory).map_err(|it| unwritable(directory, &it))?;
            Self::new(directory, file)
        };
        match directory {
            Some(it) => create(it),
            None if env::var_os("TMPDIR").is_some() => create(&env::temp_dir()),
            // A read-only container can write only to /tmp.
            None => create(Path::new(ON_DISK)).or_else(|_| create(&env::temp_dir())),
        }
    }

    fn new(directory: &Path, file: fs::File) -> Result<Self> {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key::random()?).expect("it has 32 bytes");
        let directory = directory.to_owned();
        let key = LessSafeKey::new(key);
        Ok(Self { directory, file, key, pending: Vec::new(), size: 0 })
    }

    /// The piece can be read after [`Scratch::flush`].
    pub fn append(&mut self, content: &[u8]) -> Result<Piece> {
        let offset = self.size;
        let mut sealed = content.to_vec();
        let tagged = self.key.seal_in_place_append_tag(nonce(offset), Aad::empty(), &mut sealed);
        tagged.expect("an object is far shorter than the cipher's limit");
        self.size += sealed.len() as u64;
        self.pending.extend_from_slice(&sealed);
        if self.pending.len() >= BUFFER {
            self.flush()?;
        }
        Ok(Piece { offset, length: sealed.len() })
    }

    pub fn flush(&mut self) -> Result<()> {
        self.file.write_all(&self.pending).map_err(|it| unwritable(&self.directory, &it))?;
        self.pending.clear();
        Ok(())
    }

    pub fn read(&self, piece: Piece) -> Result<Vec<u8>> {
        const ACTION: &str = "read the unpacked backup";
        let mut bytes = vec![0; piece.length];
        let read = self.file.read_exact_at(&mut bytes, piece.offset);
        read.map_err(|it| Error::unavailable(ACTION, it))?;
        let opened = self.key.open_in_place(nonce(piece.offset), Aad::empty(), &mut bytes);
        let length = opened.map_err(|_| Error::unavailable(ACTION, "the disk changed it"))?.len();
        bytes.truncate(length);
        Ok(bytes)
    }
}

/// Each piece has a tag, so no two pieces have the same offset.
fn nonce(offset: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&offset.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

fn unwritable(directory: &Path, error: &io::Error) -> Error {
    let reason = format!("{error}; TMPDIR selects another directory");
    Error::unavailable(format!("unpack the backup in {}", directory.display()), reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_does_not_show_its_content() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut scratch = Scratch::new(Path::new("/spool"), file.reopen().unwrap()).unwrap();
        let pieces = ["hunter2", "", "hunter2"].map(|it| scratch.append(it.as_bytes()).unwrap());
        scratch.flush().unwrap();
        assert_eq!(pieces.map(|it| scratch.read(it).unwrap()), [&b"hunter2"[..], b"", b"hunter2"]);
        let stored = fs::read(file.path()).unwrap();
        assert!(!stored.is_empty() && !String::from_utf8_lossy(&stored).contains("hunter2"));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_full_disk_is_named() {
        let full = fs::File::options().write(true).open("/dev/full").unwrap();
        let mut scratch = Scratch::new(Path::new("/spool"), full).unwrap();
        scratch.append(b"{}").unwrap();
        let error = scratch.flush().unwrap_err().to_string();
        assert!(error.contains("unpack the backup in /spool: No space left"), "{error}");
    }
}
