//! The error of this crate's readers, except those of quantities and YAML, and the text of any
//! error.

/// A part of an object or a string that could not be read. `field` is a path such as
/// `spec.containers[0].resources`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {reason}")]
pub struct Error {
    /// The path of the invalid part.
    pub field: String,
    /// The reason, with Kubernetes' own text if it has one.
    pub reason: String,
}

impl Error {
    pub fn new(field: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { field: field.into(), reason: reason.into() }
    }

    /// Prefixes the path with `outer`: `requests.cpu` within `spec` becomes `spec.requests.cpu`.
    #[must_use]
    pub fn within(mut self, outer: &str) -> Self {
        self.field = if self.field.is_empty() {
            outer.to_owned()
        } else {
            format!("{outer}.{}", self.field)
        };
        self
    }
}

/// Returns an error and its causes in one line. Leaves out causes that the text has already.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = describe(error);
    let mut source = error.source();
    while let Some(cause) = source {
        let message = describe(cause);
        if !text.contains(&message) {
            text.push_str(": ");
            text.push_str(&message);
        }
        source = cause.source();
    }
    text
}

/// Returns the text of one error. rustls explains a closed connection with a link to its manual.
pub fn describe(error: &dyn std::error::Error) -> String {
    let text = error.to_string();
    match text.split_once("peer closed connection without sending TLS close_notify") {
        Some((before, _)) => format!("{before}the connection was closed"),
        None => text,
    }
}
