//! The reasons why a fetch made no artifact, in the words of Flux's conditions.

use kogge_api::{condition, reason};
use kogge_fetch::Retry;
use kogge_git::{ComposeError, FetchError, lacks_space};
use kogge_model::chain;

use super::twins::Retries;

const COPY_FAILURE: &str = "CopyFailure";

pub(super) const INCLUDE_UNAVAILABLE: &str = "IncludeUnavailable";
pub const SOURCE_VERIFIED: &str = "SourceVerified";
pub const VERIFICATION_ERROR: &str = "VerificationError";

pub(super) const INVALID_MODE: &str = "InvalidVerificationMode";
const TOO_LARGE: &str = "TooLarge";
const GIT_FAILED: &str = "GitOperationFailed";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    /// The condition that reports it, beside `Ready`.
    pub condition: &'static str,
    pub reason: &'static str,
    pub message: String,
    /// The revision that was found before the failure.
    pub revision: Option<String>,
    /// Whether an included source has another artifact than before.
    pub has_new_includes: bool,
    pub retry: Retry,
}

impl Failure {
    pub fn new(condition: &'static str, reason: &'static str, message: String) -> Self {
        Self {
            condition,
            reason,
            message,
            revision: None,
            has_new_includes: false,
            retry: Retry::Soon,
        }
    }

    pub fn fetch(reason: &'static str, message: String) -> Self {
        Self::new(condition::FETCH_FAILED, reason, message)
    }

    pub fn unsupported(message: String) -> Self {
        Self::fetch(condition::UNSUPPORTED, message)
    }

    pub fn authentication(message: String) -> Self {
        Self::fetch(reason::AUTHENTICATION_FAILED, message)
    }

    /// The source does not fit into its tenant's part of the disk.
    pub fn no_space(message: String) -> Self {
        Self::new(reason::STORAGE_OPERATION_FAILED, TOO_LARGE, message).retrying(Retry::Late)
    }

    pub fn lacks_space(&self) -> bool {
        self.reason == TOO_LARGE
    }

    pub fn retrying(self, retry: Retry) -> Self {
        Self { retry, ..self }
    }

    pub fn at(self, revision: &str) -> Self {
        Self { revision: Some(revision.to_owned()), ..self }
    }

    /// Whether only a change of the spec helps.
    pub fn is_stalled(&self) -> bool {
        [condition::UNSUPPORTED, reason::URL_INVALID, INVALID_MODE].contains(&self.reason)
    }
}

impl Retries for Failure {
    fn retry(&self) -> Retry {
        self.retry
    }
}

impl From<FetchError> for Failure {
    fn from(error: FetchError) -> Self {
        let reason = match error {
            _ if lacks_space(&error) => return Self::no_space(chain(&error)),
            FetchError::AuthRefused { .. }
            | FetchError::HostKey { .. }
            | FetchError::BadCredentials { .. } => reason::AUTHENTICATION_FAILED,
            FetchError::BadUrl { .. } => reason::URL_INVALID,
            FetchError::Store { .. } => reason::STORAGE_OPERATION_FAILED,
            _ => GIT_FAILED,
        };
        Self::fetch(reason, chain(&error)).retrying(error.retry())
    }
}

impl From<ComposeError> for Failure {
    fn from(error: ComposeError) -> Self {
        match error {
            _ if lacks_space(&error) => Self::no_space(chain(&error)),
            ComposeError::Store(error) => error.into(),
            ComposeError::Include { .. } => {
                Self::new(reason::STORAGE_OPERATION_FAILED, COPY_FAILURE, chain(&error))
            }
            ComposeError::Submodule { ref source, .. } => {
                let retry = source.downcast_ref().map(FetchError::retry).unwrap_or_default();
                Self::fetch(GIT_FAILED, chain(&error)).retrying(retry)
            }
            _ => Self::fetch(GIT_FAILED, chain(&error)),
        }
    }
}
