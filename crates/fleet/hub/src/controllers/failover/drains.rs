//! Reads the copies for the planner of drains, and writes the condition `Maintenance`.

use std::{collections::BTreeMap, sync::Arc};

use kogge_agent::link::Outcome;
use kogge_api::{Condition, condition::MAINTENANCE, reason};
use kogge_client::Error;
use kogge_model::{
    command, locks, object,
    text::{count, list},
    well_known::CORDON_TAINT,
};
use kogge_placement::failover::{
    Fleet, Millis, MoveStatus, Moves, Placed,
    drain::{self, CopyState, Drain, Observed},
};
use serde_json::Value;

use super::{FailoverController, memory::Subject};
use crate::state::{
    kinds::is_withdrawn, policies::is_parent_kind, services::is_export_or_import, templates,
};

const MOST_NAMED: usize = 3;

impl FailoverController {
    pub(super) fn plan_drains(
        &self,
        now: Millis,
        fleet: &Fleet,
        subjects: &[Arc<Subject>],
        planned: &mut Moves,
    ) -> BTreeMap<String, Drain> {
        let memory = locks::lock(&self.memory);
        // A hub that has just started knows only the conditions.
        let stored =
            memory.clusters.iter().filter(|it| is_withdrawn(it.1)).map(|it| (it.0.clone(), now));
        let withdrawn = stored.chain(memory.withdrawn.clone()).collect();
        drop(memory);
        let by_id: BTreeMap<&str, &Subject> =
            subjects.iter().map(|it| (&*it.placed.id, &**it)).collect();
        let copies = |placed: &Placed, cluster: &str| self.copy_state(by_id[&*placed.id], cluster);
        let placed: Vec<&Placed> = subjects.iter().map(|it| &it.placed).collect();
        let seen = Observed { now, fleet, placed: &placed, copies: &copies, withdrawn: &withdrawn };
        let drains = drain::plan(&seen, planned);
        let withdrawn = drains.iter().filter_map(|(name, it)| Some((name.clone(), it.withdrawn?)));
        locks::lock(&self.memory).withdrawn = withdrawn.collect();
        drains
    }

    /// Counts the available pods, since a report may be that of an earlier share.
    fn copy_state(&self, Subject { key, binding, .. }: &Subject, cluster: &str) -> CopyState {
        // The hub itself acts on these kinds, so a cluster may get no copy of them.
        if is_export_or_import(key) {
            return CopyState::Ready;
        } else if is_parent_kind(&key.group, &key.kind)
            && self.hub.works.get(cluster, key).is_none()
        {
            let is_placed = binding.spec.clusters.iter().any(|it| it.name == cluster);
            let mut all = binding.status.aggregated_status.iter();
            let runs = all.any(|it| it.cluster_name == cluster && it.health == "Healthy");
            return if runs || !is_placed { CopyState::Ready } else { CopyState::Starting };
        }
        let Some(report) = self.reports.object_on(key, cluster) else { return CopyState::Absent };
        let Some(work) = self.hub.works.get(cluster, key) else { return CopyState::Starting };
        let is_applied = report.hash == work.hash && report.outcome == Some(Outcome::Applied);
        if key.group != "apps" || binding.spec.replicas.is_none() {
            return if is_applied { CopyState::Ready } else { CopyState::Starting };
        }
        let Some(status) = &report.status else { return CopyState::Starting };
        let share =
            binding.spec.clusters.iter().find(|it| it.name == cluster).and_then(|it| it.replicas);
        let is_plain = templates::is_divided(&binding.spec)
            && self.hub.works.overridden(cluster, key).is_empty();
        let wanted = if report.scaled || self.hub.works.is_autoscaled(cluster, key) {
            object::count(status, "/replicas")
        } else if let Some(share) = share.filter(|_| is_plain) {
            share.into()
        } else {
            let sent: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
            object::number(&sent, "/spec/replicas").unwrap_or(1)
        };
        match object::count(status, "/availableReplicas") {
            available if is_applied && wanted <= available => CopyState::Ready,
            0 => CopyState::Down,
            _ => CopyState::Starting,
        }
    }

    pub(super) async fn report_maintenance(
        &self,
        fleet: &Fleet,
        drains: &BTreeMap<String, Drain>,
        planned: &Moves,
    ) -> Result<(), Error> {
        for (name, cluster) in &fleet.clusters {
            let mut taints = cluster.taints.iter();
            let wanted = match drains.get(name) {
                Some(drain) => Some(progress(name, drain, planned)),
                None => taints.any(|it| it.taint.key == CORDON_TAINT).then(|| cordoned(name)),
            };
            self.hub.set_cluster_condition(name, MAINTENANCE, wanted).await?;
        }
        Ok(())
    }
}

fn cordoned(name: &str) -> Condition {
    let message = format!(
        "it gets no further pods; to end that, run: {}",
        command!("kogge uncordon {}", name)
    );
    Condition::new(MAINTENANCE, true, reason::CORDONED, message)
}

fn progress(
    name: &str,
    Drain { starting, stopping, withdrawn }: &Drain,
    planned: &Moves,
) -> Condition {
    let named =
        |all: &[String]| format!("{}: {}", count(all.len(), "object"), list(all, MOST_NAMED));
    let (reason, message) = if !starting.is_empty() {
        let reason =
            if withdrawn.is_some() { reason::DRAIN_STOPPING } else { reason::DRAIN_STARTING };
        (reason, format!("waiting for the new copies of {}", named(starting)))
    } else if !stopping.is_empty() {
        (reason::DRAIN_STOPPING, format!("stopping the old copies of {}", named(stopping)))
    } else {
        let own = planned.report.iter().filter(|it| it.0.1 == name);
        let moved = own.filter(|it| *it.1 == MoveStatus::Moved).count();
        let list = command!("kogge drain {} --dry-run", name);
        (
            reason::DRAINED,
            format!("{} moved; for the workloads that stay, run: {list}", count(moved, "object")),
        )
    };
    Condition::new(MAINTENANCE, true, reason, message)
}
