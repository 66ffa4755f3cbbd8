//! The hub's controllers, a folder for each. `mod.rs` reads and writes, `decide.rs` holds the
//! rules.

pub(crate) mod autoscaler;
pub(crate) mod cluster;
pub(crate) mod deletions;
pub(crate) mod failover;
pub(crate) mod federation;
pub(crate) mod history;
pub(crate) mod placement;
pub(crate) mod quota;
pub(crate) mod rebalancer;
pub(crate) mod rollout;
pub(crate) mod scaling;
pub(crate) mod services;
pub(crate) mod signing;
pub(crate) mod status;
pub(crate) mod works;

use kogge_client::{DeleteOptions, Error};
use kogge_model::Resource;

use crate::context::Context;

impl Context {
    /// Deletes an object of the hub, if it exists.
    async fn delete(&self, resource: &Resource, namespace: &str, name: &str) -> Result<(), Error> {
        let options = DeleteOptions::default();
        ignore_not_found(self.client.delete(resource, namespace, name, &options).await)
    }
}

/// Treats a deletion or a patch of an object that is gone as a success.
fn ignore_not_found<T>(written: Result<T, Error>) -> Result<(), Error> {
    match written {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}
