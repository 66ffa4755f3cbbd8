//! The rights of bootstrap tokens, of agents' certificates, and of users who write Clusters or call
//! the hub's own routes.

mod certificates;
mod credentials;
mod reports;
mod requests;
mod routes;
