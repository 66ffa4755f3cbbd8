//! Limits the writes of Clusters in which only the usage has changed. Pure.
//!
//! Placement reads the agents' reports, so only the status and its readers lag.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_state::kinds::differs_only_in_usage;
use kogge_view::SMALL_FLEET;

use super::decide::{Effect, Observed, Plan};

/// A large fleet has one such write in this time.
const INTERVAL: Duration = Duration::from_millis(50);

/// The time of each cluster's next write.
#[derive(Default)]
pub(super) struct UsagePace(BTreeMap<String, Timestamp>);

impl UsagePace {
    /// Removes a write of the usage that is too early from a plan, and returns the time until its turn.
    pub fn delay(
        &mut self,
        name: &str,
        fleet: usize,
        seen: &Observed,
        plan: &mut Plan,
    ) -> Option<Duration> {
        let Some(cluster) = seen.cluster.as_ref().filter(|_| fleet > SMALL_FLEET) else {
            self.0.remove(name);
            return None;
        };
        let Some(Effect::SetStatus(status)) = plan.effects.last() else { return None };
        if !differs_only_in_usage(status, &cluster.status) {
            return None;
        }
        let turn = |clusters: usize| INTERVAL * u32::try_from(clusters).unwrap_or(u32::MAX);
        // The first turns follow each other, since all clusters report after a start of the hub.
        let first = seen.now + turn(self.0.len());
        let due = self.0.entry(name.to_owned()).or_insert(first);
        // A clock that was set back must not delay the write further.
        let wait = Duration::try_from(due.duration_since(seen.now)).ok();
        let wait = wait.filter(|it| !it.is_zero() && *it <= turn(fleet));
        match wait {
            Some(_) => drop(plan.effects.pop()),
            None => *due = seen.now + turn(fleet),
        }
        wait
    }
}
