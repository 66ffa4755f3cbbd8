//! Decides how many nodes a cluster should have. [`decide`] is pure, the agent observes and
//! applies.
//!
//! The rules are in docs/internals/autoscaling.md. Reading order: `plan` (input and output),
//! `count` (the nodes and pods that matter), `up`, `down`, `decide`.
//!
//! ```
//! use kogge_autoscale::{Observed, decide};
//! let plan = decide(&Observed::default());
//! assert_eq!(plan.status.new_node_count, 0);
//! ```

mod count;
mod decide;
mod down;
mod plan;
mod up;

#[cfg(test)]
mod tests;

pub use count::{is_draining, selects};
pub use decide::decide;
pub use down::has_to_move;
pub use plan::{DRAINING_ANNOTATION, Effect, Group, Observed, Plan, Spec, Status};
