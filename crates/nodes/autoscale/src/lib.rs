//! Decides which nodes a cluster gets and loses. [`decide`] is pure, the agent observes and applies.
//!
//! The rules are in docs/internals/autoscaling.md. Reading order: `input`, `memory` and `plan` (the
//! data), `survey` (the state of nodes and groups), `up` with `pack`, `down`, `decide`.
//! `ownership` has the patches that take a pod from its ReplicaSet, and return it.
//! `spending` and `fleet` have the rules of a whole fleet, and `others` reads other autoscalers.
//!
//! ```
//! use kogge_autoscale::{Observed, decide};
//! assert!(decide(&Observed::default()).effects.is_empty());
//! ```

mod decide;
mod down;
pub mod fleet;
mod input;
mod memory;
pub mod others;
pub mod ownership;
mod pack;
mod plan;
mod report_mode;
mod round;
mod spending;
mod survey;
mod up;

pub use decide::decide;
pub use input::{Objects, Observed, Spec};
pub use memory::Memory;
pub use plan::{
    DRAINING_ANNOTATION, Effect, Move, Outcome, Plan, Status, Target, UNNEEDED_TAINT, Verdict,
    WAS_CORDONED, has_to_move, is_marked,
};
