//! Hands the bytes of a stored file to blocking code, checked and decrypted.

use std::{
    cell::Cell,
    io::{self, Cursor, Read},
    rc::Rc,
};

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use futures::{StreamExt as _, future};
use kogge_sops::age::{Decryptor, Keys, Unreadable};
use tokio::sync::mpsc;

use super::Meter;
use crate::{
    checksum::{Checksum, Hasher},
    error::{Error, Result, blocking},
    store::Chunks,
};

/// The largest log or list when it is unpacked.
const LARGEST_FILE: u64 = 256 << 20;

/// An open file.
pub(super) struct Download {
    pub name: String,
    pub chunks: Chunks,
    pub checksum: Option<Checksum>,
    /// `None` leaves the bytes as they are.
    pub keys: Option<Keys>,
}

impl Download {
    /// Runs `read` on a blocking thread. The checks succeed only at the end of the file, so `read`
    /// must reach it. If the future is dropped, the file ends early for `read`.
    pub async fn read<T: Send + 'static>(
        self,
        read: impl FnOnce(Plain) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let Self { name, mut chunks, checksum, keys } = self;
        let (sender, receiver) = mpsc::channel(4);
        let pump = async move {
            let forward = async {
                while let Some(chunk) = chunks.next().await {
                    drop(sender.send(chunk).await);
                }
            };
            tokio::select! { () = forward => {}, () = sender.closed() => {} }
        };
        let read = blocking(move || {
            read(Plain {
                name,
                received: Rc::default(),
                chunks: receiver,
                checksum,
                hasher: Hasher::new(),
                decryptor: keys.map(Decryptor::new),
                buffer: Cursor::default(),
            })
        });
        future::join(read, pump).await.0
    }

    pub async fn gunzip(self) -> Result<Vec<u8>> {
        self.gunzip_within(LARGEST_FILE, Meter::unlimited()).await
    }

    pub async fn gunzip_within(self, most_bytes: u64, meter: Meter) -> Result<Vec<u8>> {
        self.read(move |plain| {
            let name = plain.name.clone();
            let mut bytes = Vec::new();
            let mut limited = MultiGzDecoder::new(plain).take(most_bytes + 1);
            let read = limited.read_to_end(&mut bytes);
            meter.add(bytes.len());
            read.map_err(|it| explain(&name, it))?;
            if limited.limit() == 0 {
                let reason = format!("it unpacks to more than {} MiB", most_bytes >> 20);
                return Err(Error::too_large(name, reason));
            }
            Ok(bytes)
        })
        .await
    }

    /// Only runs the checks.
    pub async fn discard(self) -> Result<()> {
        self.read(|mut plain| {
            io::copy(&mut plain, &mut io::sink()).map(drop).map_err(|it| explain(&plain.name, it))
        })
        .await
    }
}

/// The decrypted bytes of a file. Pass its errors to [`explain`].
pub(super) struct Plain {
    pub name: String,
    /// The number of stored bytes so far.
    pub received: Rc<Cell<u64>>,
    chunks: mpsc::Receiver<Result<Bytes>>,
    checksum: Option<Checksum>,
    hasher: Hasher,
    decryptor: Option<Decryptor>,
    buffer: Cursor<Vec<u8>>,
}

impl Plain {
    /// Refills the buffer. Returns false at the end of the file.
    fn fill(&mut self) -> Result<bool> {
        let chunk = self.chunks.blocking_recv().transpose()?;
        let mut plain = Vec::new();
        let decrypted = if let Some(chunk) = &chunk {
            self.hasher.update(chunk);
            self.received.set(self.hasher.size);
            if let Some(decryptor) = &mut self.decryptor {
                decryptor.update(chunk, &mut plain)
            } else {
                plain.extend_from_slice(chunk);
                Ok(())
            }
        } else {
            self.check()?;
            self.decryptor.take().map_or(Ok(()), |it| it.finish(&mut plain))
        };
        decrypted.map_err(|cause| match cause {
            Unreadable::NoKeyFits => Error::needs_key(&self.name, cause),
            Unreadable::Header | Unreadable::Changed => Error::damaged(&self.name, cause),
        })?;
        let has_more = chunk.is_some() || !plain.is_empty();
        self.buffer = Cursor::new(plain);
        Ok(has_more)
    }

    fn check(&self) -> Result<()> {
        let found = self.hasher.checksum();
        let reason = match &self.checksum {
            Some(it) if it.size > found.size => {
                format!("it is truncated to {} of its {} bytes", found.size, it.size)
            }
            Some(it) if *it != found => "its SHA-256 differs from the recorded one".to_owned(),
            _ => return Ok(()),
        };
        Err(Error::damaged(&self.name, reason))
    }
}

impl Read for Plain {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.buffer.read(out)?;
            if count > 0 || out.is_empty() || !self.fill().map_err(io::Error::other)? {
                return Ok(count);
            }
        }
    }
}

/// Recovers an error of this crate that passed through gzip or tar. Their own errors are damage.
pub(super) fn explain(file: &str, error: io::Error) -> Error {
    error.downcast().unwrap_or_else(|cause: io::Error| match cause.kind() {
        io::ErrorKind::UnexpectedEof => Error::damaged(file, "it is truncated"),
        // The messages of tar quote bytes that it took for a header. They may be part of a Secret.
        io::ErrorKind::Other => Error::damaged(file, "it is truncated, or is not a tar archive"),
        _ => Error::damaged(file, cause),
    })
}
