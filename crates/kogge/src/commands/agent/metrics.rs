//! Completes the agent's samples with its connection and its gossip. The hub and the status server
//! get the same sample.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::stream::BoxStream;
use jiff::Timestamp;
use kogge_agent::{
    CachedLink,
    identity::Identity,
    link::{Desired, HubLink, Report},
    metrics::{self, Connection, GossipSums, Sample},
    remote_link::{HubContact, RemoteLink},
};
use kogge_metrics::DescriptorEncoder;
use kogge_model::locks;
use kogge_net::Gossip;
use tokio::{sync::watch, time::timeout};

use super::hub_proxy::HubProxy;

/// The wait for the gossip's view. After that, the sample goes without it.
const GOSSIP_TIMEOUT: Duration = Duration::from_secs(1);

/// A hub link that holds samples back until [`AgentMetrics::run`] has completed them.
pub struct AgentMetrics {
    cluster: String,
    cached: Arc<CachedLink>,
    remote: Arc<RemoteLink>,
    proxy: Arc<HubProxy>,
    certificate_expires: Mutex<Timestamp>,
    incomplete: watch::Sender<Sample>,
    complete: Mutex<Sample>,
}

impl AgentMetrics {
    pub fn new(
        identity: &Identity,
        cached: Arc<CachedLink>,
        remote: Arc<RemoteLink>,
        proxy: Arc<HubProxy>,
    ) -> Self {
        Self {
            cluster: identity.name.clone(),
            cached,
            remote,
            proxy,
            certificate_expires: Mutex::new(identity.expires),
            incomplete: watch::Sender::default(),
            complete: Mutex::default(),
        }
    }

    pub fn set_certificate(&self, identity: &Identity) {
        *locks::lock(&self.certificate_expires) = identity.expires;
    }

    /// The agent's gossip, while it runs.
    pub fn gossip(&self) -> Option<Arc<Gossip>> {
        self.proxy.members()
    }

    /// Completes and reports each sample. Never returns.
    pub async fn run(&self) {
        let mut samples = self.incomplete.subscribe();
        while samples.changed().await.is_ok() {
            let mut sample = samples.borrow_and_update().clone();
            let view = async { self.gossip()?.view_and_counters().await };
            let view = timeout(GOSSIP_TIMEOUT, view).await.ok().flatten();
            sample.gossip = view.map(|(view, counters)| GossipSums::of(&view, &counters));
            sample.connection = Some(self.connection());
            locks::lock(&self.complete).clone_from(&sample);
            self.cached.report(Report::Metrics(Box::new(sample)));
        }
    }

    fn connection(&self) -> Connection {
        let is_connected = *self.remote.contact().borrow() == Some(HubContact::Connected);
        let expires = locks::lock(&self.certificate_expires).as_second();
        Connection {
            is_connected,
            is_relayed: is_connected && self.proxy.relay().borrow().is_some(),
            certificate_expires: expires.try_into().unwrap_or(0),
            write_failures: self.cached.write_failures(),
        }
    }

    pub fn encode(&self, out: &mut DescriptorEncoder) -> fmt::Result {
        let sample = locks::lock(&self.complete).clone();
        metrics::encode(out, &[(Some(self.cluster.as_str()), &sample)])
    }
}

impl HubLink for AgentMetrics {
    fn desired(&self) -> BoxStream<'static, Desired> {
        self.cached.desired()
    }

    fn report(&self, report: Report) {
        match report {
            Report::Metrics(sample) => drop(self.incomplete.send_replace(*sample)),
            other => self.cached.report(other),
        }
    }
}
