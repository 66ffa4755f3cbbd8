//! The errors of fetching a reference and reading its tree. Each variant needs a different action
//! of the user.

use std::error::Error;
use std::time::Duration;

use kogge_fetch::Retry;

/// The end of the reason for a server that asks for credentials.
pub(crate) const SECRET_ADVICE: &str = "; name a Secret in secretRef";

/// An error of gix or the operating system.
pub(crate) type Source = Box<dyn Error + Send + Sync>;

/// A reference could not be fetched. The objects that were fetched before stay available.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    #[error("{url} is not a Git repository or no longer exists: {reason}")]
    RemoteGone { url: String, reason: String },
    #[error("could not reach {url}: {reason}")]
    Unreachable { url: String, reason: String },
    /// The server is overloaded, or a rate limit is spent.
    #[error("{url} accepts no requests for now: {reason}")]
    Busy { url: String, reason: String, wait: Duration },
    #[error("{url} is too large: {reason}")]
    TooLarge { url: String, reason: String },
    #[error("{url} refused the credentials: {reason}")]
    AuthRefused { url: String, reason: String },
    #[error("could not verify the host key of {url}: {reason}")]
    HostKey { url: String, reason: String },
    /// `existing` has the short names of some references that exist.
    #[error("{url} has no {wanted}{}", available(.existing))]
    ReferenceMissing { url: String, wanted: String, existing: Vec<String> },
    #[error("the reference is not valid: {reason}")]
    BadReference { reason: String },
    #[error("{url} is not a valid URL of a repository: {reason}")]
    BadUrl { url: String, reason: String },
    #[error("the credentials are not valid: {reason}")]
    BadCredentials { reason: String },
    #[error("could not fetch from {url}")]
    Protocol { url: String, source: Source },
    #[error("could not use the local copy at {path}")]
    Store { path: String, source: Source },
}

impl FetchError {
    pub fn retry(&self) -> Retry {
        match self {
            Self::Busy { wait, .. } => Retry::After(*wait),
            Self::AuthRefused { .. } | Self::HostKey { .. } | Self::TooLarge { .. } => Retry::Late,
            _ => Retry::Soon,
        }
    }
}

/// `; it has main, release-1.x`, or nothing.
fn available(existing: &[String]) -> String {
    if existing.is_empty() { String::new() } else { format!("; it has {}", existing.join(", ")) }
}

/// The tree of a GitRepository could not be made from its commit.
#[derive(Debug, thiserror::Error)]
pub enum ComposeError {
    #[error("could not fetch the submodule {path}")]
    Submodule { path: String, source: Source },
    #[error("could not read {file}")]
    SubmoduleList { file: String, source: Source },
    #[error("spec.sparseCheckout names {0}, which is not in the repository")]
    Sparse(String),
    #[error("could not include {name}")]
    Include { name: String, source: Source },
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error(transparent)]
    Store(#[from] FetchError),
}

/// A path of a commit could not be read.
#[derive(Debug, thiserror::Error)]
pub enum TreeError {
    #[error("path {path} is not in {within}{}", .reason.as_ref().map(|it| format!(": {it}")).unwrap_or_default())]
    PathMissing { path: String, within: String, reason: Option<String> },
    #[error("{file} is a symlink to {target}, which {reason}")]
    Symlink { file: String, target: String, reason: &'static str },
    #[error("{path} has more than {limit}")]
    TooLarge { path: String, limit: String },
    #[error("could not read {object}")]
    Object { object: String, source: Source },
}

impl TreeError {
    pub(crate) fn object(object: impl Into<String>, source: impl Into<Source>) -> Self {
        Self::Object { object: object.into(), source: source.into() }
    }
}
