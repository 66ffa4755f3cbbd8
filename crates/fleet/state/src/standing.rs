//! Gathers the facts of a cluster for its [gate](kogge_sync::gate).

use kogge_api::{
    condition::FROZEN,
    find_condition,
    fleet::{paused_namespaces, read_only},
};
use kogge_sync::gate::{self, Request, Standing, Wait};

use crate::{
    adopt,
    ahead::{self, Ahead},
    context::Context,
    kinds::stored_cluster,
};

impl Context {
    pub fn standing(&self, cluster: &str) -> Standing {
        let stored = stored_cluster(&self.cache, cluster);
        let frozen = stored.as_ref().and_then(|it| find_condition(&it.status.conditions, FROZEN));
        let mark = stored.as_ref().and_then(|it| Ahead::of(&it.metadata));
        let as_whole = mark.as_ref().filter(|it| it.held().is_none()).map(|it| it.message(cluster));
        Standing {
            closed_since: frozen.filter(|it| it.is_true()).and_then(|it| it.last_transition_time),
            cluster: cluster.to_owned(),
            read_only: stored.as_deref().and_then(read_only),
            is_recovering: self.recovery.is_active(),
            unaccepted: adopt::pending(self, cluster).or(as_whole),
            ahead: mark.map(|it| it.holds_for_gate(cluster)).unwrap_or_default(),
            paused: stored.as_ref().map(|it| paused_namespaces(&it.metadata)).unwrap_or_default(),
            times: stored.map(|it| it.spec.changes.state(&it.metadata, (self.now)())),
        }
    }

    /// The standing for a new stream of works. After the hub's start, no work may arrive before the paused
    /// namespaces.
    pub fn standing_for_agent(&self, cluster: &str) -> Standing {
        if let Some(it) = stored_cluster(&self.cache, cluster) {
            self.works.set_first_times(cluster, ahead::agent_times(&it));
        }
        self.standing(cluster)
    }

    /// The message of a restore of data in one of the namespaces that `matters` selects.
    pub fn pause_of(&self, cluster: &str, matters: impl Fn(&str) -> bool) -> Option<String> {
        let paused = paused_namespaces(&stored_cluster(&self.cache, cluster)?.metadata);
        let namespace = paused.into_iter().find(|name| matters(name))?;
        Some(Wait::Restore { cluster: cluster.to_owned(), namespace }.message().text)
    }

    /// The reason why a cluster still has an older revision.
    pub fn wait_of(&self, cluster: &str, request: Request) -> Wait {
        gate::explain_lag(&self.standing(cluster), request)
    }
}
