//! The sizes and checksums of a backup's files, which its marker has in an annotation.

use std::collections::BTreeMap;

use ring::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

/// The annotation with the size and the SHA-256 of each stored file, as JSON.
pub const FILES: &str = "kogge.dev/files";
/// The annotation with the number of objects in the tarball.
pub const OBJECTS: &str = "kogge.dev/objects";

/// By the name of the file.
pub(crate) type Checksums = BTreeMap<String, Checksum>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checksum {
    pub size: u64,
    pub sha256: String,
}

#[derive(Clone)]
pub(crate) struct Hasher {
    context: Context,
    pub size: u64,
}

impl Hasher {
    pub fn new() -> Self {
        Self { context: Context::new(&SHA256), size: 0 }
    }

    pub fn update(&mut self, bytes: &[u8]) {
        self.context.update(bytes);
        self.size += bytes.len() as u64;
    }

    pub fn checksum(&self) -> Checksum {
        let digest = self.context.clone().finish();
        let sha256 =
            digest.as_ref().iter().fold(String::new(), |hex, it| hex + &format!("{it:02x}"));
        Checksum { size: self.size, sha256 }
    }
}
