//! Keeps two writers of one name from mixing their files.
//!
//! Each writer stores a random id in the folder, so the later one has the name. The earlier one
//! notices that before it stores its next file, and again after it has stored its marker.

use base64::{Engine as _, engine::general_purpose::STANDARD};

use crate::{
    error::{Error, Result},
    folder::{Folder, read_small},
    key,
    layout::CLAIM,
};

pub(super) struct Claim {
    folder: Folder,
    id: String,
}

impl Claim {
    pub async fn take(folder: Folder) -> Result<Self> {
        let id = STANDARD.encode(key::random()?);
        folder.put(CLAIM, id.clone().into()).await?;
        Ok(Self { folder, id })
    }

    pub async fn is_held(&self) -> Result<bool> {
        Ok(read_small(&self.folder, CLAIM).await?.is_some_and(|it| it == self.id.as_bytes()))
    }

    pub async fn check(&self) -> Result<()> {
        if self.is_held().await? { Ok(()) } else { Err(Self::lost()) }
    }

    pub fn lost() -> Error {
        let reason =
            "another hub writes or deletes a backup of this name, or the store loses files";
        Error::unavailable("continue the backup", reason)
    }
}
