//! The reason why a page, or a part of it, cannot be shown.

use http::StatusCode;
use kogge_client::Fault;

pub type Result<T> = std::result::Result<T, Problem>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub status: StatusCode,
    pub message: String,
}

impl Problem {
    pub fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, message)
    }

    pub fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, message)
    }

    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

impl From<kogge_client::Error> for Problem {
    fn from(error: kogge_client::Error) -> Self {
        let status = match error.fault {
            Fault::Unauthorized(_) => StatusCode::UNAUTHORIZED,
            Fault::Forbidden(_) => StatusCode::FORBIDDEN,
            Fault::NotFound(_) | Fault::NoSuchKind { .. } => StatusCode::NOT_FOUND,
            Fault::Invalid(_) => StatusCode::BAD_REQUEST,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.fault.to_string())
    }
}

impl From<kogge_api::Unreadable> for Problem {
    fn from(error: kogge_api::Unreadable) -> Self {
        Self::unavailable(error.to_string())
    }
}

pub trait Optional<T> {
    /// Returns `None` for data that does not exist, or that the user may not read.
    fn optional(self) -> Result<Option<T>>;
}

impl<T> Optional<T> for Result<T> {
    fn optional(self) -> Result<Option<T>> {
        match self {
            Err(it) if matches!(it.status, StatusCode::FORBIDDEN | StatusCode::NOT_FOUND) => {
                Ok(None)
            }
            other => other.map(Some),
        }
    }
}
