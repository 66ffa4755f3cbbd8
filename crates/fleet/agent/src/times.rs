//! The freezes, windows and paused namespaces of the cluster, for the changes that the agent begins by
//! itself. It reads them by its own clock, so they hold without the hub.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::fleet::AgentTimes;
use kogge_sync::gate::{self, Pass, Request, Standing, Wait};
use tokio::sync::watch;

/// Empty until the hub has sent them. Older hubs send none.
#[derive(Clone, Default)]
pub(crate) struct Times(watch::Sender<Option<AgentTimes>>);

impl Times {
    pub fn set(&self, times: AgentTimes) {
        self.0.send_replace(Some(times));
    }

    pub fn is_known(&self) -> bool {
        self.0.borrow().is_some()
    }

    pub fn changes(&self) -> watch::Receiver<Option<AgentTimes>> {
        self.0.subscribe()
    }

    pub fn paused(&self) -> BTreeSet<String> {
        self.0.borrow().as_ref().map(|it| it.paused.clone()).unwrap_or_default()
    }

    pub fn ask(
        &self,
        cluster: &str,
        now: Timestamp,
        request: impl Into<Request>,
    ) -> Result<Pass, Wait> {
        let times = self.0.borrow().as_ref().map(|it| it.state(now));
        let standing = Standing {
            cluster: cluster.to_owned(),
            times,
            paused: self.paused(),
            ..Standing::default()
        };
        gate::decide(&standing, request)
    }
}
