//! Decides which templates leave failed clusters now, and reports a status for each affected one.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::policy::{ApplicationFailover, ClusterFailover, Toleration};
use kogge_model::well_known::{FORCED_DRAIN, NOT_READY_TAINT, UNREACHABLE_TAINT};

use super::{
    Millis, Settings,
    fleet::{ClusterHealth, Fleet, TimedTaint, earliest},
    status::MoveStatus,
    tasks::{Change, Task, change},
};
use crate::{
    filter::{show, tolerates},
    follow::FOLLOWS,
};

/// A template, its clusters and the failover rules of its policy.
#[derive(Clone, Debug, Default)]
pub struct Placed {
    pub id: String,
    /// Empty for a kind without namespaces.
    pub namespace: String,
    /// The template has pods, or an operator may run some for it.
    pub is_workload: bool,
    pub clusters: BTreeSet<String>,
    pub tolerations: Vec<Toleration>,
    /// `failover.cluster` of the policy.
    pub behaviour: Option<ClusterFailover>,
    /// `failover.application` of the policy.
    pub application: Option<ApplicationFailover>,
    /// Clusters where the template is unhealthy, and since when.
    pub unhealthy: BTreeMap<String, Millis>,
    /// The template is a volume claim, or its pods mount some. Its data cannot move.
    pub keeps_data: bool,
    /// The template is a finished Job or Pod. On another cluster it would run again.
    pub finished: bool,
    /// The template is a Job or a Pod. Each move starts it again.
    pub runs_once: bool,
    /// The template is a Job that is not suspended, so it ends by itself.
    pub is_active_job: bool,
    /// The clusters whose copies of a Job have ended.
    pub ended_on: BTreeSet<String>,
    /// The template is a CronJob.
    pub is_periodic: bool,
    /// The clusters that keep old replicas of a planned move.
    pub surplus: BTreeSet<String>,
    /// Its old copies may stop before the new ones are ready.
    pub stops_first: bool,
    /// The template is healthy on all its clusters.
    pub healthy: bool,
    pub tasks: Vec<Task>,
}

/// The clusters that a template leaves in one move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Eviction {
    pub id: String,
    pub from: BTreeMap<String, Cause>,
}

/// Why a template leaves a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    pub failed: Failed,
    /// Text for users: `10 s after eu was declared dead by us, asia`.
    pub why: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Failed {
    #[default]
    Cluster,
    /// The template itself, on a healthy cluster.
    Application,
    /// Nothing has failed, and a user drains the cluster.
    Drain,
    /// The template has no pods, and has left with its workloads.
    Workloads,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moves {
    pub evictions: Vec<Eviction>,
    /// By template and by the cluster that it left.
    pub changes: BTreeMap<(String, String), Change>,
    /// By template and cluster. Has an entry for each template on a cluster with a `NoExecute`
    /// taint, for each that is unhealthy and may leave for that, and for each task.
    pub report: BTreeMap<(String, String), MoveStatus>,
    /// The time of the next change that needs no event.
    pub next_check: Option<Millis>,
}

/// Checks whether a template could run without these clusters. The error is the reason if not.
pub type Elsewhere<'a> = dyn Fn(&Placed, &BTreeSet<String>) -> Result<(), String> + 'a;

/// The time between two attempts to move a template that fits no other cluster. No event reports
/// free capacity.
const RETRY_INTERVAL: Millis = 10_000;

/// Templates that left within this time count as part of the present outage. A large move takes
/// this long.
const MOVE_WINDOW: Millis = 10_000;

/// The time in which placement usually follows a task.
const PLACING_TIME: Millis = 3_000;

/// Decides which templates move now. `recent` are the times of earlier moves.
pub fn plan<'a>(
    now: Millis,
    fleet: &Fleet,
    placed: impl IntoIterator<Item = &'a Placed>,
    recent: &[Millis],
    elsewhere: &Elsewhere<'_>,
    settings: &Settings,
) -> Moves {
    let spent = recent.iter().filter(|it| now - **it < 1_000).count();
    let mut order: Vec<&Placed> = placed.into_iter().collect();
    order.sort_by(|a, b| a.id.cmp(&b.id));
    let next_turn = next_turn(now, recent);
    let moves = Moves::default();
    let mut planner = Planner { now, fleet, settings, budget: 0, next_turn, moves };
    let due: Vec<Due> = order.iter().map(|it| planner.due(it)).collect();
    let is_affected =
        |(it, due): &(&&Placed, &Due)| !due.is_empty() || planner.has_left_recently(it);
    let affected = order.iter().zip(&due).filter(is_affected).count();
    let share = affected.checked_div(settings.affected_divisor).unwrap_or(0);
    planner.budget = settings.moves_per_second.max(share).saturating_sub(spent);
    // Templates that have to leave take precedence over those that may return.
    for (it, due) in order.iter().zip(due) {
        planner.leave(it, due, elsewhere);
    }
    for it in order {
        planner.update_tasks(it, elsewhere);
    }
    planner.moves
}

/// Returns when the rate allows the next move: a second after the oldest move of this second.
fn next_turn(now: Millis, recent: &[Millis]) -> Millis {
    let oldest = recent.iter().filter(|it| now - **it < 1_000).min();
    oldest.unwrap_or(&now) + 1_000
}

/// The clusters that a template has to leave now, and why.
type Due = BTreeMap<String, Cause>;

struct Planner<'a> {
    now: Millis,
    fleet: &'a Fleet,
    settings: &'a Settings,
    budget: usize,
    next_turn: Millis,
    moves: Moves,
}

impl Planner<'_> {
    fn has_left_recently(&self, placed: &Placed) -> bool {
        placed.tasks.iter().any(|it| self.now - it.since < MOVE_WINDOW)
    }

    /// Returns the clusters that the template has to leave now. The rate limit and the capacity of
    /// other clusters are checked later.
    fn due(&mut self, placed: &Placed) -> Due {
        let mut due = Due::new();
        let mut held = None;
        for cluster in &placed.clusters {
            if placed.tasks.iter().any(|it| it.from == *cluster) {
                continue;
            }
            match self.check_taints(placed, cluster).or_else(|| self.check_health(placed, cluster))
            {
                None => {}
                Some(Ok(why)) => drop(due.insert(cluster.clone(), why)),
                Some(Err(status)) => {
                    if let MoveStatus::WaitsForApproval(guard) = status {
                        held = Some(guard);
                    }
                    self.report(placed, cluster, status);
                }
            }
        }
        // No template moves meanwhile: it could move to a held cluster, which may be dead as well.
        if let Some(guard) = held {
            for cluster in due.keys() {
                self.report(placed, cluster, MoveStatus::WaitsForApproval(guard));
            }
            return Due::new();
        }
        due
    }

    fn leave(&mut self, placed: &Placed, due: Due, elsewhere: &Elsewhere<'_>) {
        if due.is_empty() {
            return;
        }
        if self.budget == 0 {
            self.check_again_at(self.next_turn);
            for cluster in due.keys() {
                self.report(placed, cluster, MoveStatus::WaitsForTurn);
            }
            return;
        }
        let departed = placed.tasks.iter().map(|it| it.from.clone()).chain(due.keys().cloned());
        let departed: BTreeSet<String> = departed.collect();
        if let Err(why) = elsewhere(placed, &departed) {
            let Some(returned) = self.last_resort(placed, &departed, elsewhere) else {
                self.check_again_at(self.now + RETRY_INTERVAL);
                let status =
                    if why == FOLLOWS { MoveStatus::Follows } else { MoveStatus::NowhereElse(why) };
                for cluster in due.keys() {
                    self.report(placed, cluster, status.clone());
                }
                return;
            };
            self.moves.changes.insert((placed.id.clone(), returned), Change::End);
        }
        self.budget -= 1;
        for (cluster, cause) in &due {
            self.report(placed, cluster, MoveStatus::Moving(cause.why.clone()));
        }
        self.moves.evictions.push(Eviction { id: placed.id.clone(), from: due });
    }

    /// Finds a cluster that has returned since the template left it, and that can take the template
    /// before its return delay is over. A template with data does not return by itself.
    fn last_resort(
        &self,
        placed: &Placed,
        departed: &BTreeSet<String>,
        elsewhere: &Elsewhere<'_>,
    ) -> Option<String> {
        let has_returned = |task: &&Task| {
            let health = self.fleet.clusters.get(&task.from).map(|it| &it.health);
            task.failed == Failed::Cluster && matches!(health, Some(ClusterHealth::Healthy { .. }))
        };
        let takes_it = |task: &&Task| {
            let others = departed.iter().filter(|it| **it != task.from).cloned();
            elsewhere(placed, &others.collect()).is_ok()
        };
        let mut returned = placed.tasks.iter().filter(|_| !placed.keeps_data).filter(has_returned);
        returned.find(takes_it).map(|it| it.from.clone())
    }

    /// Returns why the template has to leave the cluster now, or why it stays. `None` if the
    /// cluster has no `NoExecute` taint.
    fn check_taints(&self, placed: &Placed, name: &str) -> Option<Result<Cause, MoveStatus>> {
        let cluster = self.fleet.clusters.get(name)?;
        let evicting = cluster.taints.iter().filter(|it| it.taint.evicts());
        let deadlines: Vec<(Option<Millis>, &TimedTaint)> =
            evicting.map(|it| (self.deadline(placed, it), it)).collect();
        let (_, any) = deadlines.first()?;
        if placed.finished || placed.ended_on.contains(name) {
            return Some(Err(MoveStatus::Finished));
        }
        if placed.keeps_data && placed.behaviour.is_none() {
            return Some(Err(MoveStatus::KeepsData));
        }
        let due = deadlines.iter().filter_map(|(at, it)| Some(((*at)?, *it)));
        let Some((until, taint)) = due.min_by_key(|(deadline, _)| *deadline) else {
            return Some(Err(MoveStatus::ToleratedForever(show(&any.taint))));
        };
        // The guard does not apply to taints that users set.
        if let Some(guard) = cluster.held.filter(|_| is_automatic(taint)) {
            return Some(Err(MoveStatus::WaitsForApproval(guard)));
        }
        if self.now < until {
            return Some(Err(MoveStatus::TaintTolerated { taint: show(&taint.taint), until }));
        }
        if taint.is_drain() {
            let answers = matches!(cluster.health, ClusterHealth::Healthy { .. });
            if placed.is_active_job && answers && taint.taint.value != FORCED_DRAIN {
                return Some(Err(MoveStatus::JobRuns));
            }
            return Some(Ok(Cause {
                failed: Failed::Drain,
                why: format!("for the drain of {name}"),
            }));
        }
        let lasted = (self.now - taint.since.unwrap_or(self.now)) / 1_000;
        let why = match (&cluster.health, &taint.policy) {
            (_, Some(it)) => {
                format!("got the taint {} from ClusterTaintPolicy {it}", show(&taint.taint))
            }
            (ClusterHealth::Dead { by, .. }, _) if is_automatic(taint) => by.to_string(),
            _ => format!("got the taint {}", show(&taint.taint)),
        };
        let why = format!("{lasted} s after {name} {why}");
        Some(Ok(Cause { failed: Failed::Cluster, why }))
    }

    /// Returns why an unhealthy template has to leave the cluster now, or why it stays. `None` if
    /// the cluster is not healthy itself, since its reports about the template are then outdated.
    fn check_health(&self, placed: &Placed, name: &str) -> Option<Result<Cause, MoveStatus>> {
        let rule = placed.application.as_ref()?;
        let unhealthy_since = *placed.unhealthy.get(name)?;
        let ClusterHealth::Healthy { since } = self.fleet.clusters.get(name)?.health else {
            return None;
        };
        if placed.finished {
            return None;
        }
        // Time without a connection to the cluster does not count.
        let since = unhealthy_since.max(since);
        let until = since + Millis::from(rule.decision_conditions.toleration_seconds) * 1_000;
        if self.now < until {
            return Some(Err(MoveStatus::UnhealthyTolerated { until }));
        }
        // The failures in the fleet may have made the template unhealthy.
        if let Some(guard) = self.fleet.guard {
            return Some(Err(MoveStatus::FleetFailing(guard)));
        }
        let lasted = (self.now - since) / 1_000;
        let why = format!("after it was unhealthy on {name} for {lasted} s");
        Some(Ok(Cause { failed: Failed::Application, why }))
    }

    /// Returns when the toleration of a taint ends. `None` if it never does. The shortest matching
    /// toleration counts.
    fn deadline(&self, placed: &Placed, taint: &TimedTaint) -> Option<Millis> {
        let since = taint.since.unwrap_or(self.now);
        let mut matching =
            placed.tolerations.iter().filter(|it| tolerates(it, &taint.taint)).peekable();
        if matching.peek().is_none() {
            let default = if is_automatic(taint) { self.settings.toleration } else { 0 };
            return Some(since + default);
        }
        let seconds = matching.filter_map(|it| it.toleration_seconds).min()?;
        Some(since.saturating_add(seconds.max(0).saturating_mul(1_000)))
    }

    fn update_tasks(&mut self, placed: &Placed, elsewhere: &Elsewhere<'_>) {
        for task in &placed.tasks {
            // The task has ended already if its cluster is the last resort.
            if self.moves.changes.contains_key(&(placed.id.clone(), task.from.clone())) {
                continue;
            }
            let (change, next_check) = change(self.now, placed, task, self.fleet, self.settings);
            if let Some(at) = next_check {
                self.check_again_at(at);
            }
            let is_still_placed = placed.clusters.contains(&task.from);
            let status = if is_still_placed {
                self.unplaced(placed, task, elsewhere)
            } else {
                MoveStatus::Moved
            };
            self.report(placed, &task.from, status);
            let Some(change) = change else { continue };
            // A return counts as a move.
            if change == Change::End && !is_still_placed {
                if self.budget == 0 {
                    self.check_again_at(self.next_turn);
                    continue;
                }
                self.budget -= 1;
            }
            self.moves.changes.insert((placed.id.clone(), task.from.clone()), change);
        }
    }

    /// The status of a task that placement has not followed. Other templates may have taken the
    /// capacity meanwhile.
    fn unplaced(&mut self, placed: &Placed, task: &Task, elsewhere: &Elsewhere<'_>) -> MoveStatus {
        let departed = || placed.tasks.iter().map(|it| it.from.clone()).collect();
        let is_late = task.since + PLACING_TIME <= self.now;
        self.check_again_at(if is_late {
            self.now + RETRY_INTERVAL
        } else {
            task.since + PLACING_TIME
        });
        match is_late.then(|| elsewhere(placed, &departed())) {
            Some(Err(why)) => MoveStatus::NowhereElse(why),
            _ => MoveStatus::Moving("as soon as its new clusters are chosen".to_owned()),
        }
    }

    fn report(&mut self, placed: &Placed, cluster: &str, status: MoveStatus) {
        if let MoveStatus::TaintTolerated { until, .. } | MoveStatus::UnhealthyTolerated { until } =
            &status
        {
            self.check_again_at(*until);
        }
        self.moves.report.insert((placed.id.clone(), cluster.to_owned()), status);
    }

    fn check_again_at(&mut self, at: Millis) {
        self.moves.next_check = Some(earliest(self.moves.next_check, at));
    }
}

/// Whether the planner or a ClusterTaintPolicy has set this taint.
fn is_automatic(timed: &TimedTaint) -> bool {
    timed.policy.is_some()
        || matches!(timed.taint.key.as_str(), NOT_READY_TAINT | UNREACHABLE_TAINT)
}
