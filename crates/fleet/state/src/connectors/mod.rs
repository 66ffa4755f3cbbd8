//! Opens streams to the clusters that the hub dials, directly or through a relay.
//!
//! Reading order: [`ClusterConnectors`] holds all connectors, `connector` is that of one cluster,
//! and `witnesses` decides which members can confirm that a cluster is down. `api_probe` and
//! `api_state` use the same relays and witnesses for clusters whose agent dials the hub.

mod api_probe;
mod api_state;
mod connector;
mod witnesses;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use kogge_api::fleet::AgentSummary;
use kogge_client::{Address, Dial, Proxy};
use kogge_gossip::{Name, State, View};
use kogge_model::{locks, names::is_hub};
use kogge_net::Gossip;
use tokio::{sync::watch, task::JoinSet};

use self::api_probe::ApiProbe;
pub use self::{
    api_state::ApiState,
    connector::{ClusterConnector, maintain},
};
use crate::reports::Reports;

/// The connectors of all clusters that the hub dials.
#[derive(Default)]
pub struct ClusterConnectors {
    candidates: watch::Sender<RelayCandidates>,
    clusters: Mutex<BTreeMap<String, Arc<ClusterConnector>>>,
    agents: Mutex<BTreeMap<String, WatchedAgent>>,
}

/// A cluster whose agent dials the hub, and has sent an [`AgentSummary`].
struct WatchedAgent {
    takeover_seconds: u32,
    vouches_for_nodes: bool,
    /// The probe and its task. `None` if the agent has reported no address or no authority.
    probe: Option<(Arc<ApiProbe>, JoinSet<()>)>,
}

/// The evidence about such a cluster, beside the votes on its agent.
pub struct ProbedCluster {
    pub api: ApiState,
    pub takeover_seconds: u32,
}

/// The members that may relay.
#[derive(Clone, Default)]
pub(crate) struct RelayCandidates {
    gossip: Option<Arc<Gossip>>,
    /// The clusters that are alive and that the hub can send requests to.
    names: Arc<[Name]>,
    /// The hub's own name as a member.
    hub: Option<Name>,
}

impl ClusterConnectors {
    /// Allows relays from now on.
    pub fn set_gossip(&self, gossip: Arc<Gossip>) {
        self.candidates.send_modify(|it| it.gossip = Some(gossip));
    }

    /// Replaces the relay candidates by the living members of the hub's view.
    pub fn update_candidates(&self, view: &View) {
        let is_candidate = |member: &&kogge_gossip::MemberView| {
            let linked = member.dialable || member.silent_for.is_some();
            member.state == State::Alive && linked && !is_hub(member.name.as_str())
        };
        let names: Vec<Name> =
            view.members.iter().filter(is_candidate).map(|it| it.name.clone()).collect();
        self.candidates
            .send_modify(|it| (it.names, it.hub) = (names.into(), Some(view.from.clone())));
    }

    /// Creates a connector to the cluster API at a URL. `None` if the URL is invalid.
    pub fn create(
        &self,
        cluster: &str,
        server: &str,
        proxy: Option<Proxy>,
    ) -> Option<Arc<ClusterConnector>> {
        let address: Address = server.parse().ok()?;
        Some(Arc::new(ClusterConnector::new(
            cluster,
            address.dial,
            proxy,
            self.candidates.subscribe(),
        )))
    }

    /// Uses this connector for the cluster, until it is removed.
    pub fn set(&self, cluster: &str, connector: Arc<ClusterConnector>) {
        locks::lock(&self.clusters).insert(cluster.to_owned(), connector);
    }

    pub fn remove(&self, cluster: &str) {
        locks::lock(&self.clusters).remove(cluster);
    }

    /// Returns a function that opens streams to a cluster, for a client.
    pub fn dial(&self, cluster: &str) -> Option<Dial> {
        locks::lock(&self.clusters).get(cluster).cloned().map(ClusterConnector::dial)
    }

    /// The relay between the hub and a cluster, if they need one.
    pub fn relay(&self, cluster: &str) -> Option<String> {
        locks::lock(&self.clusters).get(cluster)?.relay().map(|it| it.to_string())
    }

    /// Probes a cluster's API server with the facts from its agent. `None` ends that.
    pub fn watch_agent(
        &self,
        cluster: &str,
        summary: Option<&AgentSummary>,
        reports: &Reports,
        now: fn() -> Timestamp,
    ) {
        let mut agents = locks::lock(&self.agents);
        let running = agents.remove(cluster).and_then(|it| it.probe);
        let Some(summary) = summary else { return };
        let takeover_seconds = summary.takeover_seconds;
        let vouches_for_nodes = summary.vouches_for_nodes();
        let summary = AgentSummary {
            api_servers: summary.api_servers.clone(),
            certificate_authority: summary.certificate_authority.clone(),
            ..AgentSummary::default()
        };
        let is_usable =
            !summary.api_servers.is_empty() && !summary.certificate_authority.is_empty();
        let running = running.filter(|(probe, _)| probe.summary == summary);
        let start = || {
            let cluster = cluster.to_owned();
            let candidates = self.candidates.subscribe();
            let observations = Mutex::default();
            let probe = Arc::new(ApiProbe { cluster, summary, candidates, observations });
            (probe.clone(), JoinSet::from_iter([probe.run(reports.clone(), now)]))
        };
        let probe = running.or_else(|| is_usable.then(start));
        agents.insert(
            cluster.to_owned(),
            WatchedAgent { takeover_seconds, vouches_for_nodes, probe },
        );
    }

    /// The state of each cluster of [`ClusterConnectors::watch_agent`].
    pub fn probed(&self) -> BTreeMap<String, ProbedCluster> {
        let probed = |agent: &WatchedAgent| ProbedCluster {
            api: agent.probe.as_ref().map_or(ApiState::Unknown, |(probe, _)| probe.state()),
            takeover_seconds: agent.takeover_seconds,
        };
        locks::lock(&self.agents).iter().map(|(name, it)| (name.clone(), probed(it))).collect()
    }

    /// The clusters whose agents run on their own nodes.
    pub fn with_agents_in_pods(&self) -> BTreeSet<String> {
        let agents = locks::lock(&self.agents);
        agents.iter().filter(|(_, it)| it.vouches_for_nodes).map(|(name, _)| name.clone()).collect()
    }

    /// The members that cannot reach each cluster either.
    pub fn unreachable_from(&self) -> BTreeMap<String, BTreeSet<Name>> {
        locks::lock(&self.clusters)
            .iter()
            .map(|(name, connector)| (name.clone(), connector.unreachable_from()))
            .collect()
    }
}
