//! A complete backup: its marker, and access to its other files.

use std::sync::Arc;

use kogge_backup::data::{SavedClaim, saved_claims};
use kogge_sops::age::Keys;
use serde_json::Value;

use super::{
    Meter,
    download::Download,
    objects::Objects,
    unpack::{Limits, unpack},
};
use crate::{
    checksum::{Checksums, FILES},
    error::{Error, Result},
    folder::{Files, read_marker},
    layout::{AGE, File, MARKER, check_name},
};

/// Parsed JSON takes up to a hundred times its size, so a marker also has a limit in values.
const MOST_MARKER_VALUES: usize = 100_000;
/// The largest list of volumes when it is unpacked. An entry has about 1 KiB.
const LARGEST_VOLUME_LIST: u64 = 32 << 20;

#[derive(Clone)]
pub struct Stored {
    files: Arc<dyn Files>,
    name: String,
    keys: Keys,
    marker: Value,
    /// Empty for a backup of Velero.
    pub(super) checksums: Checksums,
}

impl Stored {
    /// Reads the marker. Only the tarball and the identity of an encrypted backup need `keys`.
    pub async fn open(files: Arc<dyn Files>, name: &str, keys: Keys) -> Result<Self> {
        check_name(name)?;
        let marker = read_marker(&*files).await?.ok_or_else(|| Error::NotFound(name.to_owned()))?;
        if marker.iter().filter(|it| b"{[,".contains(it)).count() > MOST_MARKER_VALUES {
            let reason = format!("it has more than {MOST_MARKER_VALUES} values");
            return Err(Error::too_large(format!("{MARKER} of {name}"), reason));
        }
        let damaged = |reason| Error::damaged(format!("{MARKER} of {name}"), reason);
        let marker = (serde_json::from_slice::<Value>(&marker).ok())
            .filter(|it| it["kind"] == "Backup")
            .ok_or_else(|| damaged("it is not a Backup in JSON"))?;
        let checksums = marker["metadata"]["annotations"][FILES].as_str().unwrap_or("{}");
        let checksums = serde_json::from_str(checksums)
            .map_err(|_| damaged("its annotation with the checksums is not valid"))?;
        let mut stored = Self { files, name: name.to_owned(), keys, marker, checksums };
        // Velero keeps the annotations of a Backup that a user copied from another one.
        if !stored.has(File::Contents) {
            stored.checksums.clear();
        }
        Ok(stored)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// The Backup with its final status.
    pub fn marker(&self) -> &Value {
        &self.marker
    }

    pub fn is_encrypted(&self) -> bool {
        self.file_name(File::Contents).ends_with(AGE)
    }

    /// The stored size of the tarball. Velero does not record it.
    pub fn size(&self) -> Option<u64> {
        self.checksums.get(&self.file_name(File::Contents)).map(|it| it.size)
    }

    /// Whether the marker records the file. That of Velero records none.
    pub fn has(&self, file: File) -> bool {
        self.checksums.contains_key(&self.file_name(file))
    }

    /// Reads a small file: checked, decrypted and unpacked. `None` if the backup never had it.
    pub async fn read(&self, file: File) -> Result<Option<Vec<u8>>> {
        if file == File::Marker {
            return read_marker(&*self.files).await;
        }
        match self.download(file).await? {
            Some(it) => it.gunzip().await.map(Some),
            None => Ok(None),
        }
    }

    /// The bound PVCs of a backup of Velero.
    pub async fn claims(&self) -> Result<Vec<SavedClaim>> {
        self.claims_within(&Meter::unlimited()).await
    }

    /// Like [`Self::claims`], and counts the unpacked bytes.
    pub async fn claims_within(&self, meter: &Meter) -> Result<Vec<SavedClaim>> {
        let Some(file) = self.download(File::VolumeInfo).await? else { return Ok(Vec::new()) };
        saved_claims(&file.gunzip_within(LARGEST_VOLUME_LIST, meter.clone()).await?)
            .map_err(|it| Error::damaged(self.file_name(File::VolumeInfo), it.to_string()))
    }

    /// Downloads and unpacks the tarball. Returns no object unless the whole file is intact.
    pub async fn objects(&self, limits: &Limits) -> Result<Objects> {
        let download = self.download(File::Contents).await?;
        let download = download.ok_or_else(|| missing(&self.file_name(File::Contents)))?;
        let limits = limits.clone();
        download.read(move |it| unpack(it, &limits)).await
    }

    pub(super) fn file_name(&self, file: File) -> String {
        let plain = file.of_backup(&self.name);
        let encrypted = file.of_backup(&self.name) + AGE;
        if self.checksums.contains_key(&encrypted) { encrypted } else { plain }
    }

    pub(super) fn has_keys(&self) -> bool {
        !self.keys.recipients().is_empty()
    }

    async fn download(&self, file: File) -> Result<Option<Download>> {
        let name = self.file_name(file);
        let keys = name.ends_with(AGE).then(|| self.keys.clone());
        if keys.is_some() && !self.has_keys() {
            return Err(Error::needs_key(name, "it is encrypted, and no secret key was given"));
        }
        Ok(self.download_as_stored(&name).await?.map(|it| Download { keys, ..it }))
    }

    /// A missing file is damage if the marker records it.
    pub(super) async fn download_as_stored(&self, name: &str) -> Result<Option<Download>> {
        check_name(name)?;
        let checksum = self.checksums.get(name).cloned();
        match self.files.open(name).await? {
            Some(chunks) => Ok(Some(Download { name: name.into(), chunks, checksum, keys: None })),
            None if checksum.is_some() => Err(missing(name)),
            None => Ok(None),
        }
    }
}

fn missing(file: &str) -> Error {
    Error::damaged("the backup", format!("its file {file} is missing"))
}

/// Reads and unpacks a file of a restore.
pub async fn read_restore_file(
    files: &dyn Files,
    restore: &str,
    file: File,
) -> Result<Option<Vec<u8>>> {
    let name = file.of_restore(restore);
    let Some(chunks) = files.open(&name).await? else { return Ok(None) };
    Download { name, chunks, checksum: None, keys: None }.gunzip().await.map(Some)
}
