//! The reasons why a file cannot be decrypted.

use crate::formats::Format;

/// The messages name fields and recipients, which are not encrypted in the file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("line {0} is not an age key; a key starts with AGE-SECRET-KEY-1")]
    BadKey(usize),
    #[error("it has no age key; a key starts with AGE-SECRET-KEY-1")]
    NoKeys,
    #[error("it is larger than {0} MiB")]
    TooLarge(usize),
    #[error("line {1} is not valid {0}")]
    Malformed(Format, usize),
    #[error("it has no metadata of SOPS")]
    NoMetadata,
    #[error("sops.{0} is not valid")]
    BadMetadata(&'static str),
    /// The text lists the recipients of the file, and the errors of key services.
    #[error("no key fits: {0}")]
    NoKeyFits(String),
    #[error(
        "{0} is not encrypted, but the rules of the file select it; encrypt only data and \
         stringData, so that kustomize can change the other fields"
    )]
    NotEncrypted(String),
    #[error("{0} was changed or moved after it was encrypted")]
    Changed(String),
    #[error("its content cannot be written as {0}; the extension of its name selects the format")]
    Unwritable(Format),
}
