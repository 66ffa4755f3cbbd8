//! The values of `health` in the status of a binding or a Work, as in Karmada.

pub const HEALTHY: &str = "Healthy";
pub const UNHEALTHY: &str = "Unhealthy";
pub const UNKNOWN: &str = "Unknown";
