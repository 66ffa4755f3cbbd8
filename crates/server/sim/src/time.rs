//! Timestamps in the formats of Kubernetes.

use jiff::Timestamp;

/// Formats a `metav1.Time`: whole seconds.
pub(crate) fn seconds(at: Timestamp) -> String {
    format!("{at:.0}")
}

/// Formats a `metav1.MicroTime`, the type of times in leases.
pub(crate) fn micros(at: Timestamp) -> String {
    format!("{at:.6}")
}
