//! The rules between the hub and the autoscalers of its clusters.
//!
//! `outlook` is the report of a cluster for placement. `shares` divides the fleet's budget, and
//! `headroom` its spare capacity. The invariants are in docs/internals/fleet-capacity.md.

mod headroom;
mod outlook;
mod shares;

pub use headroom::{Host, divide_headroom};
pub use outlook::{Outlook, Situation};
pub use shares::{Holder, divide_budget};
