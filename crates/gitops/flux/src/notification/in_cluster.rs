//! Sends the alerts of an instance to a Service of its cluster, whose name the hub cannot resolve.
//!
//! The cluster's API server passes them on, with the rights that also read the Provider's Secrets.

use std::time::Duration;

use http::StatusCode;
use kogge_api::flux::Instance;
use kogge_flux_core::{context::Context, destination::sharing, reader::Reader};
use kogge_model::ObjectKey;
use kogge_notify::provider::ServicePath;
use tokio::runtime::Handle;

pub(super) struct ClusterService {
    cluster: String,
    client: Reader,
    path: ServicePath,
    timeout: Duration,
}

impl ClusterService {
    /// `None` unless the Provider is an instance.
    pub fn of(
        hub: &Context,
        provider: &ObjectKey,
        path: ServicePath,
        timeout: Duration,
    ) -> Option<Self> {
        let provider = hub.cache.value(provider)?;
        let Instance { cluster, .. } = Instance::of(&provider)?;
        let client = hub.clients.of_cluster(hub, cluster, &sharing::identity(hub, &provider));
        Some(Self { cluster: cluster.to_owned(), client, path, timeout })
    }

    /// Blocks. An error has no details, since they would repeat an address that may be secret.
    pub fn post(&self, body: Vec<u8>) -> Result<StatusCode, String> {
        let post = tokio::time::timeout(self.timeout, self.client.post_alerts(&self.path, body));
        let status = Handle::current().block_on(post).ok().and_then(Result::ok);
        status.ok_or_else(|| format!("the Service on cluster {} does not answer", self.cluster))
    }

    pub fn explain(&self, status: StatusCode) -> String {
        let fix = match status {
            StatusCode::FORBIDDEN => "; allow the verb create for services/proxy there",
            StatusCode::NOT_FOUND | StatusCode::SERVICE_UNAVAILABLE => {
                "; check its name, its port and its pods"
            }
            _ => "",
        };
        format!("cluster {} responded for the Service with {status}{fix}", self.cluster)
    }
}
