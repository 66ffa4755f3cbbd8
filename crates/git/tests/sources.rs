//! Sources that are more than a commit: submodules, sparse checkouts, includes, imported files, and
//! signatures.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "sources/composed.rs"]
mod composed;
mod repo;
#[path = "sources/signed.rs"]
mod signed;
