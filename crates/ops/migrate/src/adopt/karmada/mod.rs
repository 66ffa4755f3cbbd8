//! Moves an installation from Karmada to the hub while its pods keep running.
//!
//! Reading order: `installation` reads Karmada, `clusters` reaches its clusters, and `plan`
//! combines them. `marks` lists Karmada's labels and annotations.
//!
//! The takeover never writes to Karmada's API server. Each write can be repeated.

pub mod clusters;
mod imports;
mod installation;
mod marks;
pub mod plan;
#[cfg(test)]
mod tests;
