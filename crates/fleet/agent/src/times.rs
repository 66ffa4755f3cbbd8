//! The freezes and windows of the cluster, for the changes that the agent begins by itself. It reads
//! them by its own clock, so they hold without the hub.

use std::sync::{Arc, Mutex};

use jiff::Timestamp;
use kogge_api::fleet::AgentTimes;
use kogge_model::locks;
use kogge_sync::gate::{self, Change, Pass, Standing, Wait};

/// Empty until the hub has sent them. Older hubs send none.
#[derive(Clone, Default)]
pub(crate) struct Times(Arc<Mutex<Option<AgentTimes>>>);

impl Times {
    pub fn set(&self, times: AgentTimes) {
        *locks::lock(&self.0) = Some(times);
    }

    pub fn is_known(&self) -> bool {
        locks::lock(&self.0).is_some()
    }

    pub fn ask(&self, cluster: &str, now: Timestamp, change: Change) -> Result<Pass, Wait> {
        let times = locks::lock(&self.0).as_ref().map(|it| it.state(now));
        gate::decide(
            &Standing { cluster: cluster.to_owned(), times, ..Standing::default() },
            change,
        )
    }
}
