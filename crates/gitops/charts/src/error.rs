//! The errors of a chart's build. Flux has a reason for each variant.

use kogge_fetch::Retry;

pub type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The source has no such chart or version.
    #[error("{0}")]
    Reference(String),
    #[error(transparent)]
    Fetch(#[from] kogge_fetch::Error),
    #[error(transparent)]
    Signature(#[from] kogge_cosign::Error),
    #[error("{url} is not the index of a chart repository: {reason}")]
    Index { url: String, reason: String },
    #[error("the chart is not valid: {0}")]
    Package(String),
    #[error("could not merge the values file {file}: {reason}")]
    Values { file: String, reason: String },
    #[error("could not add the dependency {name}")]
    Dependency { name: String, source: Box<Error> },
}

impl Error {
    pub fn retry(&self) -> Retry {
        match self {
            Self::Fetch(error) => error.retry(),
            Self::Signature(error) => error.retry(),
            Self::Dependency { source, .. } => source.retry(),
            // A registry counts each attempt as a pull.
            Self::Package(_) | Self::Values { .. } => Retry::Late,
            Self::Reference(_) | Self::Index { .. } => Retry::Soon,
        }
    }
}
