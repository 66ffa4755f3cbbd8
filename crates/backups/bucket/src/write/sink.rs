//! Compresses, encrypts, hashes and uploads one file, piece by piece.

use std::{io::Write as _, mem};

use flate2::write::GzEncoder;
use kogge_sops::age::{Encryptor, Recipients};

use crate::{
    checksum::{Checksum, Hasher},
    error::{Result, blocking},
    folder::Folder,
    gzip::{self, IN_MEMORY},
    key,
    layout::AGE,
    store::Upload,
};

/// S3 allows 10,000 parts, so a file can have 78 GiB.
const PART: usize = 8 << 20;

pub(super) struct Sink {
    folder: Folder,
    name: String,
    gzip: GzEncoder<Vec<u8>>,
    encryptor: Option<Encryptor>,
    /// The bytes of the next part.
    pending: Vec<u8>,
    hasher: Hasher,
    /// `None` until the first part is full. A smaller file needs only one request.
    upload: Option<Box<dyn Upload>>,
}

impl Sink {
    pub fn new(folder: Folder, name: String, recipients: Option<&Recipients>) -> Result<Self> {
        let mut pending = Vec::new();
        let (name, encryptor) = match recipients {
            Some(it) => (name + AGE, Some(Encryptor::new(it, key::random()?, &mut pending))),
            None => (name, None),
        };
        let gzip = gzip::encoder();
        let hasher = Hasher::new();
        Ok(Self { folder, name, gzip, encryptor, pending, hasher, upload: None })
    }

    pub async fn write(mut self, plain: Vec<u8>) -> Result<Self> {
        let encode = move || {
            self.gzip.write_all(&plain).expect(IN_MEMORY);
            self.encrypt();
            Ok(self)
        };
        let mut sink = blocking(encode).await?;
        // At least one byte stays, since the last part must not be empty.
        while sink.pending.len() > PART {
            let rest = sink.pending.split_off(PART);
            sink.upload_pending(rest).await?;
        }
        Ok(sink)
    }

    /// Returns the name and the checksum of the stored file.
    pub async fn finish(mut self) -> Result<(String, Checksum)> {
        self.gzip.try_finish().expect(IN_MEMORY);
        self.encrypt();
        if let Some(encryptor) = self.encryptor.take() {
            encryptor.finish(&mut self.pending);
        }
        while self.upload.is_some() && !self.pending.is_empty() {
            let rest = self.pending.split_off(PART.min(self.pending.len()));
            self.upload_pending(rest).await?;
        }
        self.hasher.update(&self.pending);
        match self.upload {
            Some(upload) => upload.complete().await?,
            None => self.folder.put(&self.name, self.pending.into()).await?,
        }
        Ok((self.name, self.hasher.checksum()))
    }

    /// Moves the compressed bytes to `pending`.
    fn encrypt(&mut self) {
        let compressed = self.gzip.get_mut();
        match &mut self.encryptor {
            Some(encryptor) => encryptor.update(&mem::take(compressed), &mut self.pending),
            None => self.pending.append(compressed),
        }
    }

    async fn upload_pending(&mut self, rest: Vec<u8>) -> Result<()> {
        let part = mem::replace(&mut self.pending, rest);
        self.hasher.update(&part);
        let upload = match self.upload.take() {
            Some(it) => it,
            None => self.folder.upload(&self.name).await?,
        };
        self.upload.insert(upload).append(part.into()).await
    }
}
