//! Several agents for one cluster: the flags, and the wait for the Lease.

use std::{path::Path, sync::Once, time::Duration};

use kogge_agent::{
    CachedLink,
    election::{Candidate, Leadership},
    identity,
    summary::{ApiServers, OwnPod},
};
use kogge_client::{Address, Credentials};
use tokio::time::timeout;
use uuid::Uuid;

use super::{cluster::Cluster, gossip, identity_secret::ObjectName, status::Status};
use crate::clock;

/// The file with the agent's name in the Lease. The lock of the directory makes it unique.
const HOLDER: &str = "holder.json";

const HUB_TIMEOUT: Duration = Duration::from_secs(3);

/// The flags that let a cluster outlive the loss of its agent.
#[derive(Debug, clap::Args)]
pub struct StandbyArgs {
    /// Lease on the cluster with which several agents elect their leader. The others wait
    #[arg(long, value_name = "NAMESPACE/NAME", requires = "identity_secret")]
    lease: Option<ObjectName>,
    /// Pod that runs this agent. The hub then waits for its replacement before a failover
    #[arg(long, value_name = "NAMESPACE/NAME")]
    pod: Option<ObjectName>,
    /// Set the label kogge.dev/leader on the leader's pod, so that a Service can select it
    #[arg(long, requires = "lease", requires = "pod")]
    label_leader: bool,
    /// URL at which other members reach the cluster's API server. While it answers, the cluster is
    /// not dead. Can be repeated [default: the kubeconfig's, and the endpoints of
    /// default/kubernetes]
    #[arg(long, value_name = "URL")]
    api_advertise: Vec<Address>,
}

impl StandbyArgs {
    pub fn lease(&self) -> Option<&ObjectName> {
        self.lease.as_ref()
    }

    /// Waits until this agent is the leader. `None` without an election.
    pub async fn lead(
        &self,
        dir: &Path,
        cluster: &Cluster,
        hub: Option<&str>,
        status: &Status,
    ) -> anyhow::Result<Option<Leadership>> {
        let Some(ObjectName { namespace, name }) = self.lease.clone() else { return Ok(None) };
        let client = cluster.client.clone();
        let identity = self.holder(dir)?;
        let candidate = Candidate { client, namespace, name, identity, now: clock::now };
        let mut is_standby = false;
        let on_other = |leader: &str| {
            if std::mem::replace(&mut is_standby, true) {
                return Ok(());
            }
            tracing::info!(leader, "this agent is a standby");
            status.set_standby(true);
            forget_earlier_term(dir)
        };
        let reported = Once::new();
        let can_follow = async || {
            let Some(hub) = hub else { return true };
            let is_up = answers(hub).await;
            if !is_up {
                reported.call_once(|| {
                    tracing::warn!("this agent waits for the hub before it takes the Lease");
                });
            }
            is_up
        };
        let leadership = candidate.acquire(on_other, can_follow).await?;
        status.set_standby(false);
        tracing::info!("this agent is the leader");
        Ok(Some(leadership))
    }

    /// Returns the agent's name in the Lease. It stays when the container restarts.
    fn holder(&self, dir: &Path) -> anyhow::Result<String> {
        let file = dir.join(HOLDER);
        if let Some(known) = identity::read(&file)? {
            return Ok(known);
        }
        let name = self.pod.as_ref().map_or("agent", |it| &it.name);
        let holder = format!("{name}_{}", Uuid::new_v4());
        identity::write(&file, &holder)?;
        Ok(holder)
    }

    pub fn pod(&self, dir: &Path) -> Option<OwnPod> {
        let ObjectName { namespace, name } = self.pod.clone()?;
        let lease = self.lease.as_ref().filter(|_| self.label_leader);
        let data_dir = dir.canonicalize().unwrap_or_else(|_| dir.to_owned());
        Some(OwnPod { namespace, name, leader_label: lease.map(|it| it.name.clone()), data_dir })
    }

    pub fn api_servers(&self, cluster: &Cluster) -> ApiServers {
        if self.api_advertise.is_empty() {
            ApiServers { given: Vec::from_iter(cluster.address()), detects: true }
        } else {
            ApiServers { given: self.api_advertise.clone(), detects: false }
        }
    }
}

/// Whether the hub answers. Without it a new leader would have no desired state, and would keep
/// the last leader, which has one, from going on after its restart.
async fn answers(hub: &str) -> bool {
    // The request has no credentials, and its answer is not used.
    let server = hub.to_owned();
    let anonymous =
        Credentials { server, insecure_skip_tls_verification: true, ..Credentials::default() };
    // The agent reports an unusable address when it starts.
    let Ok(client) = kogge_client::from_token(&anonymous, None).await else { return true };
    let answer = timeout(HUB_TIMEOUT, client.raw("/livez")).await;
    answer.is_ok_and(|it| !it.is_err_and(|error| error.is_unreachable()))
}

/// Deletes the files that another leader makes obsolete. An old desired state would undo newer
/// changes while the hub is down. The hub voids the old gossip key when it admits the other agent.
fn forget_earlier_term(dir: &Path) -> anyhow::Result<()> {
    CachedLink::discard(dir)?;
    gossip::forget(dir)
}
