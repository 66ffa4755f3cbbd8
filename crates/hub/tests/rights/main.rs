//! The rights of bootstrap tokens, of agents' certificates, and of users who write Clusters or call
//! the hub's own routes.
#![expect(clippy::unwrap_used, reason = "test helpers")]

mod certificates;
mod credentials;
mod fleet;
mod reports;
mod requests;
mod routes;
