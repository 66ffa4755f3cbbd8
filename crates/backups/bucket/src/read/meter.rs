//! A limit for the bytes that several reads download and unpack, whether they succeed or not.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use async_trait::async_trait;
use futures::StreamExt as _;

use crate::{
    error::{Error, Result},
    folder::{Files, Folder},
    store::Chunks,
};

/// Clones share their count.
#[derive(Clone)]
pub struct Meter {
    used: Arc<AtomicUsize>,
    limit: usize,
}

impl Meter {
    pub fn new(limit: usize) -> Self {
        Self { used: Arc::default(), limit }
    }

    pub fn unlimited() -> Self {
        Self::new(usize::MAX)
    }

    pub fn is_spent(&self) -> bool {
        self.used.load(Relaxed) > self.limit
    }

    pub(super) fn add(&self, bytes: usize) {
        self.used.fetch_add(bytes, Relaxed);
    }

    /// The files of a folder. Their downloads count, and fail once the limit is spent.
    pub fn files(&self, folder: Folder) -> Arc<dyn Files> {
        Arc::new(Metered { folder, meter: self.clone() })
    }
}

struct Metered {
    folder: Folder,
    meter: Meter,
}

#[async_trait]
impl Files for Metered {
    async fn open(&self, file_name: &str) -> Result<Option<Chunks>> {
        let Some(chunks) = self.folder.open(file_name).await? else { return Ok(None) };
        let meter = self.meter.clone();
        let name = file_name.to_owned();
        let counted = chunks.map(move |chunk| {
            let chunk = chunk?;
            meter.add(chunk.len());
            if meter.is_spent() {
                return Err(Error::too_large(&name, "it exceeds the limit of one listing"));
            }
            Ok(chunk)
        });
        Ok(Some(counted.boxed()))
    }
}
