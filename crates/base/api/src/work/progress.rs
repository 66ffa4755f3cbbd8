//! The values of `state` in the status of a binding, as in kstatus.

pub const CURRENT: &str = "Current";
pub const IN_PROGRESS: &str = "InProgress";
pub const PENDING: &str = "Pending";
pub const FAILED: &str = "Failed";
pub const TERMINATING: &str = "Terminating";
pub const UNKNOWN: &str = "Unknown";
