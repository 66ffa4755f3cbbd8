//! The tarball of a backup. An input is an uncompressed archive.

use std::{
    io::{Read as _, Write as _},
    sync::Arc,
};

use bytes::Bytes;
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use futures::StreamExt as _;
use kogge_bucket::{Chunks, Files, Keys, Limits, Result, Stored};

use crate::{block_on, fixtures};

const BLOCK: usize = 512;

struct Backup(Bytes);

#[async_trait::async_trait]
impl Files for Backup {
    async fn open(&self, name: &str) -> Result<Option<Chunks>> {
        let file = match name {
            "velero-backup.json" => r#"{"kind": "Backup"}"#.into(),
            "a.tar.gz" => self.0.clone(),
            _ => return Ok(None),
        };
        Ok(Some(futures::stream::iter([Ok(file)]).boxed()))
    }
}

pub fn run(input: &[u8]) {
    let mut tarball = GzEncoder::new(Vec::new(), Compression::none());
    tarball.write_all(&with_checksums(input)).expect("it writes to memory");
    let backup = Arc::new(Backup(tarball.finish().expect("it writes to memory").into()));
    block_on(async {
        let stored = Stored::open(backup, "a", Keys::default()).await.expect("the marker is valid");
        let Ok(objects) = stored.objects(&Limits::default()).await else { return };
        for entry in objects.resources().flat_map(|it| objects.entries(it)) {
            objects.read(entry).expect("a listed object can be read");
        }
    });
}

/// Repairs the checksum of each header, so that a changed one is still read.
fn with_checksums(input: &[u8]) -> Vec<u8> {
    let mut archive = input.to_vec();
    for header in archive.chunks_exact_mut(BLOCK).filter(|it| &it[257..262] == b"ustar") {
        header[148..156].fill(b' ');
        let sum: u32 = header.iter().map(|it| u32::from(*it)).sum();
        header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    }
    archive
}

/// The first entries of a backup of Velero, each time with the end of an archive.
pub fn seeds() -> Vec<Vec<u8>> {
    let tarball = fixtures("kogge/tests/kube/velero/bucket/backups/shop", ".tar.gz").concat();
    let mut archive = Vec::new();
    GzDecoder::new(&*tarball).read_to_end(&mut archive).expect("Velero wrote it");
    let headers = archive.chunks_exact(BLOCK).enumerate().filter(|it| &it.1[257..262] == b"ustar");
    headers.take(6).map(|it| [&archive[..it.0 * BLOCK], &[0; 2 * BLOCK]].concat()).collect()
}
