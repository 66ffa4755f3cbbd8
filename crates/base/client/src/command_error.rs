//! The error of a step that a user has started, such as loading a kubeconfig or joining a cluster.
//!
//! The user reads the message, and no caller handles one failure differently from another. Print
//! the error with [`kogge_model::chain`].

use std::{error::Error as StdError, fmt::Display};

use crate::error::{ConnectError, Error};

pub type Result<T, E = CommandError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    #[error(transparent)]
    Request(#[from] Error),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// A check has failed. The message names the fault, and often its fix.
    #[error("{0}")]
    Refused(String),
    #[error("{action}")]
    Failed { action: String, source: Box<dyn StdError + Send + Sync> },
}

impl CommandError {
    pub fn refused(message: impl Display) -> Self {
        Self::Refused(message.to_string())
    }
}

pub fn refuse<T>(message: impl Display) -> Result<T> {
    Err(CommandError::refused(message))
}

pub fn require(holds: bool, message: impl Display) -> Result<()> {
    if holds { Ok(()) } else { refuse(message) }
}

/// Adds the failed action to an error, or gives a missing value its message.
pub trait Context<T>: Sized {
    fn with_context(self, action: impl FnOnce() -> String) -> Result<T>;

    fn context(self, action: &str) -> Result<T> {
        self.with_context(|| action.to_owned())
    }
}

impl<T, E: StdError + Send + Sync + 'static> Context<T> for Result<T, E> {
    fn with_context(self, action: impl FnOnce() -> String) -> Result<T> {
        self.map_err(|error| CommandError::Failed { action: action(), source: error.into() })
    }
}

impl<T> Context<T> for Option<T> {
    fn with_context(self, message: impl FnOnce() -> String) -> Result<T> {
        self.ok_or_else(|| CommandError::Refused(message()))
    }
}
