//! The rules of a fleet, on the rig in virtual time.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod capacity;
mod gate;
mod git;
mod histories;
mod instance_histories;
mod losses;
mod maintenance;
mod objects;
mod rest;
mod scale;
