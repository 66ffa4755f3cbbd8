//! Fetches and renders of real repositories.
#![allow(clippy::unwrap_used, reason = "a test may end by panicking")]

mod bases;
mod confined;
mod http;
mod kustomize;
mod local;
mod render;
mod repo;
mod sources;
