//! The parts that all controllers share. [`runner`] runs them, and [`context`] gives them access to
//! the hub.

pub(crate) mod context;
pub(crate) mod disk;
pub(crate) mod events;
pub(crate) mod git;
pub(crate) mod runner;
pub(crate) mod sources;
