//! The failures of a HelmRepository and a HelmChart, with Flux's reasons.

use kogge_api::{Awaited, Message, condition, reason};
use kogge_charts::Error;
use kogge_fetch::Retry;
use kogge_model::chain;

use crate::source::{SOURCE_VERIFIED, VERIFICATION_ERROR, twins::Retries};

pub(super) const NO_SOURCE: &str = "SourceUnavailable";
pub(super) const NO_ARTIFACT: &str = "NoSourceArtifact";
const REFERENCE: &str = "InvalidChartReference";
const STORAGE: &str = "ArchiveOperationFailed";
const PACKAGE: &str = "ChartPackageError";
const VALUES: &str = "ValuesFilesError";
const SIGNATURE: &str = "ChartVerificationError";
const DEPENDENCY: &str = "DependencyBuildError";

/// The conditions that name the step that failed.
pub(super) const CONDITIONS: [&str; 3] =
    [condition::FETCH_FAILED, reason::BUILD_FAILED, reason::STORAGE_OPERATION_FAILED];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Failure {
    pub reason: &'static str,
    pub message: String,
    pub retry: Retry,
    /// Whether the key that signed the stored artifact has left the Secret.
    pub distrusts_artifact: bool,
}

impl Retries for Failure {
    fn retry(&self) -> Retry {
        self.retry
    }
}

impl Failure {
    pub fn to_message(&self) -> Message {
        let message = Message::from(&self.message);
        if self.reason == NO_ARTIFACT { message.awaiting(Awaited::Artifact) } else { message }
    }

    pub fn new(reason: &'static str, message: String) -> Self {
        Self { reason, message, retry: Retry::Soon, distrusts_artifact: false }
    }

    pub fn of_repository(error: &Error) -> Self {
        Self::of(error, "Failed")
    }

    pub fn of_chart(error: &Error) -> Self {
        Self::of(error, "ChartPullError")
    }

    pub fn of_storage(error: &std::io::Error) -> Self {
        Self::new(STORAGE, format!("could not use the hub's copy: {error}"))
    }

    /// The file does not fit into its tenant's part of the disk.
    pub fn no_space(message: String) -> Self {
        Self { retry: Retry::Late, ..Self::new(STORAGE, message) }
    }

    /// `download` is the reason of a failed request.
    fn of(error: &Error, download: &'static str) -> Self {
        let reason = match error {
            Error::Fetch(it) if it.is_about_credentials() => reason::AUTHENTICATION_FAILED,
            Error::Fetch(kogge_fetch::Error::BadUrl { .. }) => reason::URL_INVALID,
            Error::Fetch(kogge_fetch::Error::Store(_)) => STORAGE,
            Error::Fetch(_) => download,
            Error::Signature(_) => SIGNATURE,
            Error::Index { .. } => "IndexationFailed",
            Error::Reference(_) => REFERENCE,
            Error::Package(_) => PACKAGE,
            Error::Values { .. } => VALUES,
            Error::Dependency { .. } => DEPENDENCY,
        };
        Self { retry: error.retry(), ..Self::new(reason, chain(error)) }
    }

    /// One of [`CONDITIONS`], or `SourceVerified`, which is false after a failure.
    pub fn condition(&self) -> &'static str {
        let [fetch, build, storage] = CONDITIONS;
        match self.reason {
            PACKAGE | VALUES | DEPENDENCY => build,
            STORAGE => storage,
            SIGNATURE | VERIFICATION_ERROR => SOURCE_VERIFIED,
            _ => fetch,
        }
    }

    /// Whether only a change of the object or its source helps.
    pub fn is_stalled(&self) -> bool {
        [condition::UNSUPPORTED, reason::URL_INVALID, REFERENCE].contains(&self.reason)
    }

    /// A source is often applied together with its chart, so this is no fault yet.
    pub fn waits_for_source(&self) -> bool {
        [NO_SOURCE, NO_ARTIFACT].contains(&self.reason)
    }
}
