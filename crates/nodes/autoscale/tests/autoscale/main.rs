//! The planner against an unkind cloud in virtual time.
#![expect(clippy::unwrap_used, reason = "the helpers of tests may panic")]

mod beside;
mod cases;
mod down;
mod fleet;
mod limits;
mod lone_pods;
mod objects;
mod properties;
mod up;
mod world;
