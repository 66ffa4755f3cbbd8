//! Runs the servers and the gossip of the simulated clusters, except for those that a user has failed.

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use kogge_api::kind::CLUSTER;
use kogge_client::Client;
use kogge_hub::{FleetGossip, Hub};
use kogge_model::object;
use tokio::{task::JoinSet, time::sleep};

use super::{gossip, members::Member, objects};

/// The label of a Cluster that `kogge sim fail` has stopped.
pub const FAILED: &str = "kogge.dev/sim-failed";

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Outages {
    pub hub: Arc<Hub>,
    pub client: Client,
    pub fleet: Arc<FleetGossip>,
    /// The gossip of each member that runs.
    pub gossips: BTreeMap<String, JoinSet<()>>,
}

impl Outages {
    pub fn start_gossip(&mut self, dir: &Path, name: &str) {
        let dir = dir.join("members").join(name).join("gossip");
        let task = gossip::run(self.hub.clone(), self.fleet.clone(), name.to_owned(), dir);
        self.gossips.insert(name.to_owned(), JoinSet::from_iter([task]));
    }

    /// Never returns.
    pub async fn follow(&mut self, dir: &Path, members: &mut [Member]) {
        loop {
            sleep(POLL_INTERVAL).await;
            if let Err(error) = self.update(dir, members).await {
                tracing::warn!(error = format!("{error:#}"), "could not simulate an outage");
            }
        }
    }

    async fn update(&mut self, dir: &Path, members: &mut [Member]) -> anyhow::Result<()> {
        let failed = self.client.list(&CLUSTER.resource(), "", FAILED).await?;
        for member in members {
            if failed.iter().any(|it| object::name(it) == member.name) {
                self.gossips.remove(&member.name);
                member.stop().await;
            } else if !self.gossips.contains_key(&member.name) {
                member.serve_again(dir).await?;
                // Another process may have taken its port.
                objects::join(&self.client, std::slice::from_ref(member)).await?;
                self.start_gossip(dir, &member.name);
            }
        }
        Ok(())
    }
}
