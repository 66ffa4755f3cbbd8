//! Waits until a joined cluster is Ready, or reports why it is not.

use std::time::Duration;

use kogge_api::{
    condition, find_condition,
    fleet::{Cluster, SyncMode},
    read,
};
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result, refuse},
};
use kogge_model::Resource;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A cluster that joins again is still Ready by its old credentials. The hub has dropped them after
/// this time.
const STALE: Duration = Duration::from_secs(2);

pub(super) struct Readiness<'a> {
    hub: &'a Client,
    clusters: &'a Resource,
    name: &'a str,
    was_ready: bool,
    had_agent: bool,
}

impl<'a> Readiness<'a> {
    /// Call this before the join writes to the hub.
    pub async fn before(hub: &'a Client, clusters: &'a Resource, name: &'a str) -> Self {
        let before = hub.get(clusters, "", name).await.ok();
        let before: Cluster = before.and_then(|it| read(&it).ok()).unwrap_or_default();
        let was_ready = fault(&before).is_none();
        let had_agent = before.spec.sync_mode == SyncMode::Pull;
        Self { hub, clusters, name, was_ready, had_agent }
    }

    pub async fn wait(&self, limit: Duration) -> Result<()> {
        let start = Instant::now();
        if self.was_ready {
            sleep(STALE).await;
        }
        loop {
            let cluster = self.hub.get(self.clusters, "", self.name).await;
            let cluster = cluster.context("could not read the cluster's state on the hub")?;
            let cluster = read(&cluster).map_err(CommandError::refused)?;
            let Some(fault) = fault(&cluster) else { return Ok(()) };
            if start.elapsed() >= limit {
                let advice = if self.had_agent {
                    "its agent has ended meanwhile, so start that again unless it runs in a pod"
                        .into()
                } else {
                    format!(
                        "if the hub cannot reach its API server, {}",
                        super::use_agent(self.name)
                    )
                };
                return refuse(format!(
                    "the cluster is not Ready after {}s: {fault}; {advice}",
                    limit.as_secs()
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns the reason why a cluster is not Ready.
fn fault(cluster: &Cluster) -> Option<String> {
    let Some(ready) = find_condition(&cluster.status.conditions, condition::READY) else {
        return Some("the hub has not examined it".to_owned());
    };
    (!ready.is_true()).then(|| format!("{}: {}", ready.reason, ready.message))
}
