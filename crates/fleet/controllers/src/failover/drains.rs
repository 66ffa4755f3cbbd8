//! Reads the copies for the planner of drains, and writes the condition `Maintenance`.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{Condition, Message, condition::MAINTENANCE, reason};
use kogge_client::Error;
use kogge_model::{
    command, locks,
    text::{count, list},
    well_known::CORDON_TAINT,
};
use kogge_placement::failover::{
    Fleet, Millis, MoveStatus, Moves, Placed,
    drain::{self, Drain, Observed},
    serving,
};
use kogge_state::kinds::is_withdrawn;

use super::{FailoverController, memory::Subject};
use crate::{copies, dns::waits};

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
        let stored = memory
            .clusters
            .iter()
            .filter(|(_, cluster)| is_withdrawn(cluster))
            .map(|(name, _)| (name.clone(), now));
        let withdrawn = stored.chain(memory.withdrawn.clone()).collect();
        drop(memory);
        let by_id: BTreeMap<&str, &Subject> =
            subjects.iter().map(|it| (&*it.placed.id, &**it)).collect();
        let copies = |placed: &Placed, cluster: &str| {
            copies::state(&self.hub, &self.reports, &by_id[&*placed.id].binding, cluster)
        };
        let dns_waits = |placed: &Placed, cluster: &str| {
            let binding = &by_id[&*placed.id].binding;
            waits::of_template(&self.hub.cache, binding, |_| false).remove(cluster)
        };
        let placed: Vec<&Placed> = subjects.iter().map(|it| &it.placed).collect();
        let seen = Observed {
            now,
            fleet,
            placed: &placed,
            copies: &copies,
            dns_waits: &dns_waits,
            dns_wait_of_drain: &|it| waits::of_drain(&self.hub.cache, it),
            withdrawn: &withdrawn,
        };
        serving::keep_old_copies(&seen, planned);
        let drains = drain::plan(&seen, planned);
        let withdrawn = drains.iter().filter_map(|(name, it)| Some((name.clone(), it.withdrawn?)));
        locks::lock(&self.memory).withdrawn = withdrawn.collect();
        drains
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
    let message = Message::from("it gets no further pods")
        .to("end that", command!("kogge uncordon {}", name));
    Condition::new(MAINTENANCE, true, reason::CORDONED, message)
}

fn named(all: &[String]) -> String {
    format!("{}: {}", count(all.len(), "object"), list(all, MOST_NAMED))
}

fn waiting_for(cluster: &str, starting: &[String], planned: &Moves) -> Message {
    let is_job = |id: &String| {
        planned.report.get(&(id.clone(), cluster.to_owned())).is_some_and(MoveStatus::awaits_jobs)
    };
    let (jobs, others): (Vec<_>, Vec<_>) = starting.iter().cloned().partition(is_job);
    let mut parts = Vec::new();
    if !others.is_empty() {
        parts.push(format!("waiting for the new copies of {}", named(&others)));
    }
    if jobs.is_empty() {
        return parts.concat().into();
    }
    parts.push(format!("waiting for the Jobs of {}", named(&jobs)));
    Message::from(parts.join("; ")).to("end them now", command!("kogge drain {} --force", cluster))
}

fn progress(
    name: &str,
    Drain { starting, stopping, withdrawn, dns_wait }: &Drain,
    planned: &Moves,
) -> Condition {
    let (reason, message) = if !starting.is_empty() {
        let reason =
            if withdrawn.is_some() { reason::DRAIN_STOPPING } else { reason::DRAIN_STARTING };
        (reason, waiting_for(name, starting, planned))
    } else if let Some(why) = dns_wait {
        let force = command!("kogge drain {} --force", name);
        (
            reason::DRAIN_STOPPING,
            Message::from(format!("waiting, since {why}")).to("go on now", force),
        )
    } else if !stopping.is_empty() {
        (reason::DRAIN_STOPPING, format!("stopping the old copies of {}", named(stopping)).into())
    } else {
        let own = planned.report.iter().filter(|((_, cluster), _)| *cluster == name);
        let moved = own.filter(|(_, status)| **status == MoveStatus::Moved).count();
        let list = command!("kogge drain {} --dry-run", name);
        let message =
            format!("{} moved; for the workloads that stay, run: {list}", count(moved, "object"));
        (reason::DRAINED, Message::from(message).with_command(list))
    };
    Condition::new(MAINTENANCE, true, reason, message)
}
