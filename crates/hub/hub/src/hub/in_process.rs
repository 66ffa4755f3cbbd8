//! The hub's routes for agents as plain calls, without sockets and credentials.
//!
//! The rig of the tests connects its agents through these, since a socket needs real time.

use futures::stream::BoxStream;
use kogge_agent::link::{Desired, Report};
use kogge_apiserver::User;
use kogge_client::Client;
use kogge_engine::recovery::Recovery;
use kogge_model::{ObjectKey, chain};
use kogge_plan::{Plan, Request};
use kogge_plans::plan::{RawObject, loss};
use kogge_state::HubState;
use kogge_view::access::Connection;

/// A running hub. Cheap to clone.
#[derive(Clone)]
pub struct InProcess(HubState);

/// The hub reaches a cluster's API until this is dropped.
pub struct Tunnel(Connection);

impl Tunnel {
    /// False once the cluster has left the fleet, or has a newer tunnel.
    pub fn is_open(&self) -> bool {
        self.0.is_current()
    }
}

impl InProcess {
    pub(super) fn new(state: HubState) -> Self {
        Self(state)
    }

    /// Whether the hub has started far enough to serve agents. In a recovery it serves them, and sends no works.
    pub fn serves_agents(&self) -> bool {
        self.0.hub.works.is_all_rendered() || self.0.hub.recovery.is_active()
    }

    /// The desired state of a cluster, and its later changes.
    pub fn desired(&self, cluster: &str) -> BoxStream<'static, Desired> {
        self.0.hub.works.listen(&self.0.hub.standing_for_agent(cluster))
    }

    pub fn is_desired(&self, cluster: &str, key: &ObjectKey) -> bool {
        self.0.hub.works.get(cluster, key).is_some()
    }

    /// Whether the cluster's agent may delete the objects that its set lacks.
    pub fn is_complete(&self, cluster: &str) -> bool {
        self.0.hub.works.is_complete(cluster)
    }

    pub fn record_report(&self, cluster: &str, report: Report) {
        self.0.reports.record(cluster, report);
    }

    /// Records that the agent of a cluster is alive.
    pub fn record_contact(&self, cluster: &str) {
        self.0.reports.record_contact(cluster, None, (self.0.hub.now)());
    }

    /// Gives the hub a client of a cluster, for instances and the fleet view. `None` if the fleet has
    /// no such cluster.
    pub fn open_tunnel(&self, cluster: &str, client: Client) -> Option<Tunnel> {
        self.0.hub.apis.get(cluster).map(|api| Tunnel(api.connect(client)))
    }

    pub fn recovery(&self) -> &Recovery {
        &self.0.hub.recovery
    }

    /// Predicts a loss or a drain, as `kogge plan` does.
    pub async fn predict(&self, user: &User, request: &Request<RawObject>) -> Result<Plan, String> {
        loss::plan(&self.0, user, request).await.map_err(|error| chain(&error))
    }
}
