//! The errors that end a backup or a restore. The faults of single objects are in its report.

use kogge_backup::FieldError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The API server does not answer, or refuses the credentials.
    #[error("lost the connection to the API server: {reason}")]
    Unreachable { reason: String },
    /// RBAC denied every list of a backup, or every write of a restore.
    #[error("access was denied: {reason}")]
    Denied { reason: String },
    #[error("could not discover the resources of the API server: {reason}")]
    Discovery { reason: String },
    #[error("{0}")]
    Invalid(FieldError),
    #[error(transparent)]
    Bucket(#[from] kogge_bucket::Error),
    #[error("could not save the checkpoint of the restore: {0}")]
    Checkpoint(String),
}

impl Error {
    /// Whether a later attempt may succeed without a change by the user.
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Unreachable { .. }
                | Self::Checkpoint(_)
                | Self::Bucket(kogge_bucket::Error::Unavailable { .. })
        )
    }
}

impl From<FieldError> for Error {
    fn from(error: FieldError) -> Self {
        Self::Invalid(error)
    }
}
