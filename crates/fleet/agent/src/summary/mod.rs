//! Adds an [`AgentSummary`] to the reports of an agent that dials its hub. With it, the hub can tell
//! the loss of the agent from the death of its cluster.
//!
//! `api_servers` finds the addresses that other members can try. `pods` finds the standby.

mod api_servers;
mod pods;

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::stream::BoxStream;
use kogge_api::fleet::AgentSummary;
use kogge_client::Client;
use kogge_model::locks;
use tokio::time::sleep;

pub use self::{api_servers::ApiServers, pods::OwnPod};
use crate::link::{ClusterState, Desired, HubLink, Report};

/// A standby takes the Lease after 11 s. The rest is for its start on a busy node. It also covers
/// the restart of a container.
const STANDBY_SECONDS: u32 = 30;

/// Kubernetes marks a lost node after 50 s, and the chart tolerates that for 10 s. The rest is for
/// the start of a new pod.
const NEW_POD_SECONDS: u32 = 120;

/// The time between two reads of the API server's addresses.
const ADDRESS_INTERVAL: Duration = Duration::from_mins(1);

/// The time between two reads of the agents' pods, and after a failed read of the addresses.
const POD_INTERVAL: Duration = Duration::from_secs(5);

/// A hub link that completes each report of the cluster's state.
pub struct SummaryLink {
    inner: Arc<dyn HubLink>,
    pod: Option<OwnPod>,
    term: Option<i64>,
    known: Mutex<Known>,
}

#[derive(Clone, Default, PartialEq)]
struct Known {
    state: Option<ClusterState>,
    /// Without the facts about pods.
    summary: Option<AgentSummary>,
    pods: pods::Found,
}

impl SummaryLink {
    /// `term` is that of an elected agent.
    pub fn new(inner: Arc<dyn HubLink>, pod: Option<OwnPod>, term: Option<i64>) -> Self {
        Self { inner, pod, term, known: Mutex::default() }
    }

    /// Whether another agent is expected to replace this one when it ends.
    pub fn has_successor(&self) -> bool {
        self.pod.is_some() || self.term.is_some()
    }

    /// Keeps the summary up to date. Never returns.
    pub async fn run(&self, client: &Client, servers: &ApiServers) {
        tokio::join!(self.follow_addresses(client, servers), self.follow_pods(client));
    }

    async fn follow_addresses(&self, client: &Client, servers: &ApiServers) {
        loop {
            match servers.read(client).await {
                Ok(summary) => {
                    self.update(|it| it.summary = Some(summary));
                    sleep(ADDRESS_INTERVAL).await;
                }
                Err(error) => {
                    tracing::debug!(error = error.chain(), "could not read the API's addresses");
                    sleep(POD_INTERVAL).await;
                }
            }
        }
    }

    async fn follow_pods(&self, client: &Client) {
        while let Some(pod) = &self.pod {
            match pod.reconcile(client).await {
                Ok(found) => self.update(|it| it.pods = found),
                Err(error) => {
                    tracing::debug!(error = error.chain(), "could not check the agents' pods");
                }
            }
            sleep(POD_INTERVAL).await;
        }
    }

    /// Reports the cluster's state again if `change` alters the report.
    fn update(&self, change: impl FnOnce(&mut Known)) {
        let mut known = locks::lock(&self.known);
        let before = known.clone();
        change(&mut known);
        if let Some(state) = known.state.clone().filter(|_| *known != before) {
            let needs_new_pod =
                self.pod.is_some() && !known.pods.has_remote_standby && state.nodes_total > 1;
            let takeover_seconds = match (needs_new_pod, self.has_successor()) {
                (true, _) => NEW_POD_SECONDS,
                (false, true) => STANDBY_SECONDS,
                (false, false) => 0,
            };
            let has_ephemeral_state = known.pods.has_ephemeral_state;
            let agent = known.summary.clone().map(|summary| AgentSummary {
                takeover_seconds,
                has_ephemeral_state,
                in_pod: self.pod.is_some(),
                ..summary
            });
            let state = ClusterState { agent, term: self.term, ..state };
            self.inner.report(Report::Cluster(Box::new(state)));
        }
    }
}

impl HubLink for SummaryLink {
    fn desired(&self) -> BoxStream<'static, Desired> {
        self.inner.desired()
    }

    fn report(&self, report: Report) {
        match report {
            Report::Cluster(state) => self.update(|it| it.state = Some(*state)),
            other => self.inner.report(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Last(Mutex<Option<AgentSummary>>);

    impl HubLink for Last {
        fn desired(&self) -> BoxStream<'static, Desired> {
            Box::pin(futures::stream::pending())
        }

        fn report(&self, report: Report) {
            if let Report::Cluster(state) = report {
                *locks::lock(&self.0) = state.agent;
            }
        }
    }

    #[track_caller]
    fn check(is_pod: bool, has_remote_standby: bool, nodes_total: u32, want: u32) {
        let hub = Arc::new(Last::default());
        let link = SummaryLink::new(hub.clone(), is_pod.then(OwnPod::default), None);
        let state = ClusterState { nodes_total, ..ClusterState::default() };
        link.report(Report::Cluster(Box::new(state)));
        link.update(|it| it.summary = Some(AgentSummary::default()));
        link.update(|it| it.pods.has_remote_standby = has_remote_standby);
        assert_eq!(locks::lock(&hub.0).as_ref().map(|it| it.takeover_seconds), Some(want));
    }

    #[test]
    fn takeover_time_depends_on_the_successor() {
        check(false, false, 3, 0);
        check(true, true, 3, STANDBY_SECONDS);
        check(true, false, 3, NEW_POD_SECONDS);
        // No other node could run a new pod.
        check(true, false, 1, STANDBY_SECONDS);
    }
}
