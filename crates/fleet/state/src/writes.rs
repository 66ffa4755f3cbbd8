//! The writes to the hub that several controllers make.

use kogge_api::{Condition, find_condition, kind::CLUSTER, set_condition};
use kogge_client::{DeleteOptions, Error};
use kogge_model::Resource;
use serde_json::json;

use crate::{context::Context, kinds::stored_cluster};

impl Context {
    /// Deletes an object of the hub, if it exists.
    pub async fn delete(
        &self,
        resource: &Resource,
        namespace: &str,
        name: &str,
    ) -> Result<(), Error> {
        let options = DeleteOptions::default();
        ignore_not_found(self.client.delete(resource, namespace, name, &options).await)
    }

    /// Sets or removes one condition of a Cluster, unless it is like that already. Other controllers
    /// write the same list, so a conflict is an error that needs a retry.
    pub async fn set_cluster_condition(
        &self,
        name: &str,
        kind: &str,
        wanted: Option<Condition>,
    ) -> Result<(), Error> {
        let Some(cluster) = stored_cluster(&self.cache, name) else { return Ok(()) };
        if wanted.is_none() && find_condition(&cluster.status.conditions, kind).is_none() {
            return Ok(());
        }
        let mut all = cluster.status.conditions.clone();
        match wanted {
            Some(condition) => _ = set_condition(&mut all, condition, (self.now)()),
            None => all.retain(|it| it.kind != kind),
        }
        if all == cluster.status.conditions {
            return Ok(());
        }
        let metadata = json!({"resourceVersion": cluster.metadata.resource_version});
        let patch = json!({"metadata": metadata, "status": {"conditions": all}});
        ignore_not_found(
            self.client.merge(&CLUSTER.resource(), "", name, Some("status"), &patch).await,
        )
    }
}

/// Treats a deletion or a patch of an object that is gone as a success.
pub fn ignore_not_found<T>(written: Result<T, Error>) -> Result<(), Error> {
    match written {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}
