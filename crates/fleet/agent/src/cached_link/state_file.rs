//! The encrypted file with the last desired state.
//!
//! The key has its own file. A backup without that file reveals no Secrets. Anyone who has both
//! files can read them.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::{SecureRandom as _, SystemRandom},
};

use crate::desired_set::{DesiredSet, StoredSet};

const FILE: &str = "kept";
const KEY: &str = "kept.key";

/// The purpose and format of the file, as authenticated data.
const LABEL: &[u8] = b"kogge kept 1";

#[derive(Debug, thiserror::Error)]
pub enum CacheError {
    #[error("could not read or write {path}")]
    File { path: PathBuf, source: io::Error },
    #[error("{path} cannot be decrypted with the key beside it")]
    Sealed { path: PathBuf },
    #[error("could not parse {path}")]
    Format { path: PathBuf, source: serde_json::Error },
    #[error("could not get random bytes for the encryption")]
    Random,
}

pub(super) struct StateFile {
    path: PathBuf,
    key: LessSafeKey,
}

impl StateFile {
    /// Creates a key if there is none.
    pub fn open(dir: &Path) -> Result<Self, CacheError> {
        let key_path = dir.join(KEY);
        let bytes = match fs::read(&key_path) {
            Ok(bytes) if bytes.len() == AES_256_GCM.key_len() => bytes,
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                return Err(CacheError::File { path: key_path, source });
            }
            _ => {
                let mut bytes = vec![0; AES_256_GCM.key_len()];
                SystemRandom::new().fill(&mut bytes).map_err(|_| CacheError::Random)?;
                write_private(&key_path, &bytes)?;
                bytes
            }
        };
        let key = UnboundKey::new(&AES_256_GCM, &bytes).expect("the length was checked");
        Ok(Self { path: dir.join(FILE), key: LessSafeKey::new(key) })
    }

    pub fn read(&self) -> Result<Option<DesiredSet>, CacheError> {
        let path = || self.path.clone();
        let mut bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(source) if source.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(CacheError::File { path: path(), source }),
        };
        let sealed = || CacheError::Sealed { path: path() };
        let (nonce, body) = bytes.split_at_mut_checked(NONCE_LEN).ok_or_else(sealed)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| sealed())?;
        let opened = self.key.open_in_place(nonce, Aad::from(LABEL), body);
        let opened = opened.map_err(|_| sealed())?;
        let whole: StoredSet = serde_json::from_slice(opened)
            .map_err(|source| CacheError::Format { path: path(), source })?;
        Ok(Some(whole.into()))
    }

    pub fn write(&self, set: &StoredSet) -> Result<(), CacheError> {
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).map_err(|_| CacheError::Random)?;
        let mut body = serde_json::to_vec(set)
            .map_err(|source| CacheError::Format { path: self.path.clone(), source })?;
        let unique = Nonce::assume_unique_for_key(nonce);
        self.key
            .seal_in_place_append_tag(unique, Aad::from(LABEL), &mut body)
            .map_err(|_| CacheError::Sealed { path: self.path.clone() })?;
        write_private(&self.path, &[&nonce[..], &body].concat())
    }

    pub fn remove(&self) -> Result<(), CacheError> {
        match fs::remove_file(&self.path) {
            Err(source) if source.kind() != io::ErrorKind::NotFound => {
                Err(CacheError::File { path: self.path.clone(), source })
            }
            _ => Ok(()),
        }
    }
}

fn write_private(path: &Path, bytes: &[u8]) -> Result<(), CacheError> {
    let written = kogge_files::replace(path, bytes);
    written.map_err(|source| CacheError::File { path: path.to_owned(), source })
}
