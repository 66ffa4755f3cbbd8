//! The console: web pages for a fleet, rendered on the server.
//!
//! It is a client of the hub's API with the credentials of its user, and stores nothing. Pages work
//! without scripts. With them, the server sends a page again whenever its data changes.
//!
//! Reading order: `server` (HTTP, sessions, live updates) -> `pages` (a function for each URL) ->
//! `rows` (the fields that pages show) -> `data` (requests and the cache). `ui` has the HTML parts,
//! and `actions` the writes with their confirmations.

mod actions;
mod data;
mod kinds;
mod link;
mod pages;
mod problem;
mod rows;
mod server;
mod text;
mod ui;

pub use server::{Body, Connect, Console, Oidc, Provider};
