//! The process of an agent that dials the hub from a pod of its cluster.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{StreamExt as _, stream::BoxStream};
use kogge_agent::link::{Desired, HubLink, Report};
use kogge_api::fleet::AgentSummary;
use kogge_client::Client;
use kogge_hub::{InProcess, Tunnel};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{clock::now, hub::Address};

const CONTACT_INTERVAL: Duration = Duration::from_secs(2);

/// Like the link of an agent that dials, it repeats its latest reports to a new hub.
struct Link {
    cluster: String,
    hub: Address,
    latest: Mutex<BTreeMap<(String, String), Report>>,
}

/// Starts an agent. Dropping the result kills it.
pub fn start(cluster: &str, client: Client, hub: Address) -> JoinSet<()> {
    let link = Arc::new(Link { cluster: cluster.to_owned(), hub, latest: Mutex::default() });
    let mut tasks = JoinSet::new();
    tasks.spawn(link.clone().keep_tunnel(client.clone()));
    let config = kogge_agent::Config { cluster: cluster.into(), client, link: link.clone(), now };
    let (stop, stopped) = watch::channel(());
    tasks.spawn(kogge_agent::run(config, stopped));
    tasks.spawn(async move {
        let _stop = stop;
        loop {
            sleep(CONTACT_INTERVAL).await;
            if let Some(hub) = link.serving() {
                hub.record_contact(&link.cluster);
            }
        }
    });
    tasks
}

impl Link {
    fn serving(&self) -> Option<InProcess> {
        self.hub.borrow().as_ref().map(|it| it.hub.clone()).filter(InProcess::serves_agents)
    }

    /// Gives each process of the hub a way to the cluster's API, which instances need.
    async fn keep_tunnel(self: Arc<Self>, client: Client) {
        let mut address = self.hub.clone();
        let mut tunnel: Option<Tunnel> = None;
        loop {
            if !tunnel.as_ref().is_some_and(Tunnel::is_open) {
                tunnel =
                    self.serving().and_then(|hub| hub.open_tunnel(&self.cluster, client.clone()));
            }
            let pause =
                if tunnel.is_some() { CONTACT_INTERVAL } else { Duration::from_millis(200) };
            match timeout(pause, address.changed()).await {
                Ok(Ok(())) => tunnel = None,
                Ok(Err(_)) => return,
                Err(_) => {}
            }
        }
    }
}

impl HubLink for Link {
    fn desired(&self) -> BoxStream<'static, Desired> {
        let Some(hub) = self.serving() else {
            return futures::stream::empty().boxed();
        };
        hub.record_contact(&self.cluster);
        for report in self.latest.lock().unwrap().values() {
            hub.record_report(&self.cluster, report.clone());
        }
        let mut address = self.hub.clone();
        address.mark_unchanged();
        hub.desired(&self.cluster).take_until(async move { address.changed().await }).boxed()
    }

    fn report(&self, mut report: Report) {
        if let Report::Cluster(state) = &mut report {
            state.agent = Some(AgentSummary { in_pod: true, ..AgentSummary::default() });
        }
        let mut latest = self.latest.lock().unwrap();
        match &report {
            Report::Removed { key } => latest.retain(|(_, object), _| *object != key.to_string()),
            Report::Metrics(_) | Report::Drift(_) => {}
            Report::Applied { key, .. } => {
                latest.insert(("a".into(), key.to_string()), report.clone());
            }
            Report::Status { key, .. } => {
                latest.insert(("s".into(), key.to_string()), report.clone());
            }
            Report::Instance { owner, .. } => {
                latest.insert(("i".into(), owner.to_string()), report.clone());
            }
            other => {
                let kind = format!("{:?}", std::mem::discriminant(other));
                latest.insert((kind, String::new()), report.clone());
            }
        }
        if let Some(hub) = self.serving() {
            hub.record_report(&self.cluster, report);
        }
    }
}
