//! The error of this crate's readers, except those of quantities and YAML.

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
