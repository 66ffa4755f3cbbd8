//! Tests of the gRPC provider: against `server` in this process, and in `judge` against one in Go.

#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod answers;
mod certificates;
mod judge;
mod protobuf;
mod server;
mod settings;
mod suite;
mod writes;

use kogge_provider::{Error, ErrorKind};

#[track_caller]
fn check<T>(result: Result<T, Error>, kind: ErrorKind, cause: &str) {
    let error = result.err().unwrap_or_else(|| panic!("no error: {cause}"));
    assert!(error.kind == kind && error.to_string().contains(cause), "{cause}: {error:?}");
}
