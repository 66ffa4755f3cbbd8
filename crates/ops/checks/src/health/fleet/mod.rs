//! Rules for the hub's own objects.

pub mod git;
pub mod halted;
pub mod objects;
pub mod placement;
