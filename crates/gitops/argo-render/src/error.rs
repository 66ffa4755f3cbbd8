//! The errors of a render. They are the messages of an Application's conditions.

use kogge_fetch::Retry;
use kogge_git::{BuildError, TreeError};

const RENDER_IN_CI: &str = "render the objects in CI, and commit them or push them to a registry";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Argo CD could render the source, and kogge cannot. The message has the way out.
    #[error("{0}")]
    Unsupported(String),
    #[error("{0}")]
    Invalid(String),
    /// An input has yet to arrive.
    #[error("{0}")]
    Waits(String),
    #[error(transparent)]
    Build(BuildError),
    #[error(transparent)]
    Tree(#[from] TreeError),
    #[error(transparent)]
    Chart(#[from] kogge_charts::Error),
}

impl Error {
    /// The earliest time for the next render, if a server may have caused the error.
    pub fn retry(&self) -> Option<Retry> {
        match self {
            Self::Build(error) => error.retry(),
            Self::Chart(error) => Some(error.retry()),
            _ => None,
        }
    }

    /// `subject` needs a program that the hub does not run.
    pub(crate) fn needs_program(subject: &str, program: &str) -> Self {
        Self::Unsupported(format!(
            "{subject} needs {program}, which the hub does not run; {RENDER_IN_CI}"
        ))
    }

    pub(crate) fn needs_plugin(subject: &str) -> Self {
        Self::Unsupported(format!(
            "{subject} needs a plugin, which the hub does not run; {RENDER_IN_CI}. If the plugin \
             only decrypts SOPS, remove it and {DECRYPT}"
        ))
    }

    pub(crate) fn secrets_scheme(file: &str) -> Self {
        Self::Unsupported(format!(
            "{file} needs the plugin helm-secrets, which the hub does not run; remove the scheme if \
             the file is plain, or else move its values into an encrypted Secret in a further \
             source, and {DECRYPT}"
        ))
    }

    pub(crate) fn encrypted_values(file: &str) -> Self {
        Self::Unsupported(format!(
            "{file} is encrypted with SOPS, and the hub decrypts no values of a chart; move the \
             values into an encrypted Secret in a further source, and {DECRYPT}"
        ))
    }
}

const DECRYPT: &str = "let the hub decrypt the objects: an override policy for the Application's \
    Kustomization sets spec.decryption to {provider: sops, secretRef: {name: SECRET}}";

impl From<BuildError> for Error {
    fn from(error: BuildError) -> Self {
        match error {
            BuildError::Encrypted { object } => {
                Self::Unsupported(format!("{object} is encrypted with SOPS; {DECRYPT}"))
            }
            other => Self::Build(other),
        }
    }
}
