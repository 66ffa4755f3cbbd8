//! Random bytes for age.

use kogge_sops::age::NewKey;
use ring::rand::{SecureRandom as _, SystemRandom};

use crate::error::{Error, Result};

pub fn generate_key() -> Result<NewKey> {
    random().map(NewKey::new)
}

pub(crate) fn random() -> Result<[u8; 32]> {
    let mut bytes = [0; 32];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| Error::unavailable("create a key", "the system has no random bytes"))?;
    Ok(bytes)
}
