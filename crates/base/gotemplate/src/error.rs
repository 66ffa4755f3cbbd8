//! The error of this crate.

/// The longest cause, in characters. A cause can quote a tenant's text, and ends up in a condition.
const MAX_CAUSE: usize = 300;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// A template that Go rejects too, that kogge does not support, or that exceeds a limit.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{cause}", line.map(|it| format!("line {it}: ")).unwrap_or_default())]
pub struct Error {
    line: Option<usize>,
    cause: String,
}

impl Error {
    pub(crate) fn new(cause: impl AsRef<str>) -> Self {
        let letters = cause.as_ref().chars().take(MAX_CAUSE);
        let cause = letters.map(|it| if it.is_control() { ' ' } else { it }).collect();
        Self { line: None, cause }
    }

    /// Go may have a result here, but kogge cannot compute the same one.
    pub(crate) fn unsupported(feature: impl AsRef<str>) -> Self {
        Self::new(format!("kogge does not support {}", feature.as_ref()))
    }

    /// Adds the line of an action, unless the error has that of an inner action.
    pub(crate) fn at(self, line: usize) -> Self {
        Self { line: self.line.or(Some(line)), ..self }
    }

    pub(crate) fn in_function(self, name: &str) -> Self {
        Self::new(format!("{name}: {}", self.cause))
    }
}
