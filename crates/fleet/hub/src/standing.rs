//! Gathers the facts of a cluster for its [gate](kogge_sync::gate).

use kogge_api::{condition::FROZEN, find_condition, reason};
use kogge_sync::gate::{self, Request, Standing, Wait};

use crate::{context::Context, pull::adopt, state::kinds::stored_cluster};

impl Context {
    pub fn standing(&self, cluster: &str) -> Standing {
        let stored = stored_cluster(&self.cache, cluster);
        let frozen = stored.as_ref().and_then(|it| find_condition(&it.status.conditions, FROZEN));
        Standing {
            closed_since: frozen.filter(|it| it.is_true()).and_then(|it| it.last_transition_time),
            cluster: cluster.to_owned(),
            is_recovering: self.recovery.is_active(),
            unaccepted: adopt::pending(self, cluster),
            times: stored.map(|it| it.spec.changes.state(&it.metadata, (self.now)())),
        }
    }

    /// The reason why a cluster still has an older revision.
    pub fn wait_of(&self, cluster: &str, request: Request) -> Wait {
        gate::decide(&self.standing(cluster), request).err().unwrap_or_else(|| Wait {
            reason: reason::WAITING_FOR_WINDOW,
            message: format!("{cluster} has just opened"),
        })
    }
}
