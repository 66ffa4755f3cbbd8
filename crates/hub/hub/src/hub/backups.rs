//! Answers the questions that the controllers of backups have about the fleet.

use futures::future::BoxFuture;
use kogge_api::{fleet, kind::CLUSTER};
use kogge_backup_controllers::Clusters;
use kogge_client::Client;
use kogge_model::ObjectKey;
use kogge_state::{context::Shared, kinds::stored_cluster};

pub(super) struct BackupSources {
    pub hub: Shared,
}

impl Clusters for BackupSources {
    fn all(&self) -> Vec<fleet::Cluster> {
        let read = |key: ObjectKey| match stored_cluster(&self.hub.cache, &key.name) {
            Some(it) => fleet::Cluster {
                metadata: it.metadata.clone(),
                spec: it.spec.clone(),
                ..Default::default()
            },
            None => fleet::Cluster::named(&key.name),
        };
        let keys =
            self.hub.cache.keys(|(group, kind)| group == CLUSTER.group && kind == CLUSTER.name);
        keys.into_iter().map(read).collect()
    }

    fn client(&self, cluster: &str, user: &'static str) -> Result<Client, String> {
        Ok(self.hub.api(cluster)?.client_as(user))
    }

    fn outage<'a>(&'a self, cluster: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(self.hub.outage(cluster))
    }
}
