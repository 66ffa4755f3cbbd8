//! Runs a failover in the copy of the hub that computes a plan.

use jiff::Timestamp;
use kogge_api::{Condition, condition, find_condition};
use kogge_client::Error;
use kogge_engine::{bindings, cache::Changed, runner::Controller as _};
use kogge_model::{ObjectKey, locks};
use kogge_placement::failover::{Millis, MoveStatus, Placed};
use kogge_state::{
    context::Shared,
    kinds::is_cluster,
    policies::Policies,
    reports::{
        Reports,
        failover_status::FailoverStatuses,
        peer_health::{FleetHealth, PeerHealth},
    },
};

use super::{FailoverController, memory::Subject};

/// After this time every toleration with a limit has ended.
const YEAR: Millis = 365 * 24 * 3_600_000;

#[derive(Default)]
pub struct Evicted {
    pub moved: Vec<ObjectKey>,
    /// Templates that stay on a cluster, with its name and the reason.
    pub staying: Vec<(ObjectKey, String)>,
}

impl FailoverController {
    /// The copy has no gossip, so the condition `Dead` stands for its votes. No rate applies.
    pub fn in_copy(hub: Shared, policies: Policies, reports: Reports) -> Self {
        let health = FleetHealth::new(reports.clone());
        let mut it = Self::new(hub, policies, reports, health, FailoverStatuses::default());
        it.started = 0;
        it.settings.moves_per_second = usize::MAX;
        let keys = it.hub.cache.keys(|_| true).into_iter();
        for key in keys.filter(|it| is_cluster(it) || bindings::is_binding(it)) {
            it.index(&Changed::new(key.clone(), it.hub.cache.get(&key), None));
        }
        let mut memory = locks::lock(&it.memory);
        memory.unhealthy.clear();
        for (name, cluster) in &memory.clusters {
            if find_condition(&cluster.status.conditions, condition::DEAD)
                .is_some_and(Condition::is_true)
            {
                let dead = PeerHealth::Dead { since: Timestamp::UNIX_EPOCH, observers: Vec::new() };
                it.fleet_health.set(name, Some(dead));
            }
        }
        drop(memory);
        it
    }

    /// Begins all moves off these clusters at once.
    pub async fn evict(&self, clusters: &[String]) -> Result<Evicted, Error> {
        let at = (self.hub.now)();
        let (fleet, written) = self.assess_clusters(at).await;
        written?;
        let mut subjects = self.subjects(&clusters.iter().cloned().collect());
        subjects.retain(|it| clusters.iter().any(|name| it.placed.clusters.contains(name)));
        let planned = self.plan(at.as_millisecond() + YEAR, &fleet, &subjects);
        let mut evicted = Evicted::default();
        for it in &subjects {
            if let Some(tasks) = self.tasks(at, it, &planned) {
                self.write_tasks(it, &tasks).await?;
                evicted.moved.push(it.key.clone());
            }
            for cluster in clusters {
                let status = planned.report.get(&(it.placed.id.clone(), cluster.clone()));
                let status =
                    status.filter(|it| !matches!(it, MoveStatus::Moving(_) | MoveStatus::Moved));
                evicted
                    .staying
                    .extend(status.map(|why| (it.key.clone(), format!("{cluster}: it {why}"))));
            }
        }
        Ok(evicted)
    }

    /// Ends the moves of a template, as its health on the new clusters would.
    pub async fn end_tasks(&self, template: &ObjectKey) -> Result<(), Error> {
        let Some(binding) = self.hub.cache.binding(template) else { return Ok(()) };
        let mut tasks = binding.spec.graceful_eviction_tasks.clone();
        tasks.retain(|it| it.purge_mode == "Never");
        let subject = Subject { key: template.clone(), binding, placed: Placed::default() };
        self.write_tasks(&subject, &tasks).await
    }
}
