//! The writes with which the kubelet of a node shows that it runs.

use futures::{FutureExt as _, StreamExt as _, stream};
use kogge_model::{
    object::{self, is_ready},
    well_known::KUBE_NODE_LEASE,
};
use serde_json::{Value, json};

use super::{CONCURRENCY, State, address};
use crate::{
    kinds,
    nodes::{heartbeats::Due, objects},
    time::micros,
};

impl State {
    /// Renews the leases of these nodes, and reports the status of some.
    pub async fn send_heartbeats(&self, due: Vec<Due>) {
        let requests = due.iter().filter_map(|it| {
            Some(self.send_heartbeat(self.nodes.as_ref()?.get(&it.node)?, it).boxed())
        });
        let requests: Vec<_> = requests.collect();
        stream::iter(requests).buffer_unordered(CONCURRENCY).collect::<()>().await;
    }

    async fn send_heartbeat(&self, node: &Value, due: &Due) {
        self.renew_lease(node).await;
        // A node of an earlier run has that run's port. Only the first heartbeat checks this, so
        // that two simulators on one cluster do not overwrite each other all the time.
        let reported = &node["status"]["daemonEndpoints"]["kubeletEndpoint"]["Port"];
        let has_old_port = due.is_first && self.port.is_some_and(|it| *reported != it);
        // A node that was marked as not ready reports at once that it is back.
        if due.with_status || has_old_port || !is_ready(node) {
            self.report_conditions(node).await;
        }
    }

    async fn renew_lease(&self, node: &Value) {
        let name = object::name(node);
        let now = (self.config.now)();
        let patch = json!({"spec": {"renewTime": micros(now)}});
        let client = &self.config.client;
        let renewed = client.merge(&kinds::leases(), KUBE_NODE_LEASE, name, None, &patch).await;
        let renewed = match renewed {
            Err(error) if error.is_not_found() => {
                let lease = objects::lease(name, object::uid(node), now);
                client.create(&kinds::leases(), &lease).await
            }
            renewed => renewed,
        };
        if let Err(error) = renewed {
            tracing::debug!(error = %error.chain(), "could not renew a lease");
        }
    }

    async fn report_conditions(&self, node: &Value) {
        let now = (self.config.now)();
        let since = node["metadata"]["creationTimestamp"].as_str().and_then(|it| it.parse().ok());
        let since = since.filter(|_| is_ready(node)).unwrap_or(now);
        let status = json!({"conditions": objects::conditions(now, since)});
        match self.report_status(object::name(node), address(node), status).await {
            Ok(_) if is_ready(node) => {}
            Ok(_) => self.recorder.node_ready(node),
            Err(error) => {
                tracing::debug!(error = %error.chain(), "could not report a node's status");
            }
        }
    }
}
