//! The failover controller's state between runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_api::{fleet, work::ResourceBinding};
use kogge_model::ObjectKey;
use kogge_placement::failover::{Millis, Placed};
use tokio::time::Instant;

use super::moves::BindingState;

/// A restarted hub rebuilds it from the store.
#[derive(Default)]
pub(super) struct Memory {
    /// The Clusters without their usage, which changes all the time.
    pub clusters: BTreeMap<String, Arc<fleet::Cluster>>,
    pub bindings: BTreeMap<ObjectKey, BindingState>,
    /// Templates that may leave clusters where they are unhealthy: those clusters, and when this
    /// hub first saw it.
    pub unhealthy: BTreeMap<ObjectKey, BTreeMap<String, Millis>>,
    /// Subjects as last read, with the revisions of template and binding. Many wait while few move,
    /// so most are used again.
    pub read: BTreeMap<ObjectKey, ((u64, u64), Arc<Subject>)>,
    /// The clusters with a `NoExecute` taint.
    pub evicting: BTreeSet<String>,
    /// The drained clusters, and since when other clusters send no requests to each.
    pub withdrawn: BTreeMap<String, Millis>,
    /// The times of the latest moves.
    pub recent: Vec<Millis>,
    /// Templates are not checked before this time.
    pub rests_until: Option<Instant>,
}

impl Memory {
    /// Records the clusters where a template is unhealthy now. Returns whether they changed.
    pub fn record_health(
        &mut self,
        template: &ObjectKey,
        unhealthy: Option<&BTreeSet<String>>,
        now: Millis,
    ) -> bool {
        let before = self.unhealthy.remove(template).unwrap_or_default();
        let since = |it: &String| (it.clone(), before.get(it).copied().unwrap_or(now));
        let after: BTreeMap<String, Millis> = unhealthy.into_iter().flatten().map(since).collect();
        let changed = after != before;
        if !after.is_empty() {
            self.unhealthy.insert(template.clone(), after);
        }
        changed
    }
}

/// A template that a failed cluster affects, or that is unhealthy itself.
pub(super) struct Subject {
    pub key: ObjectKey,
    pub binding: ResourceBinding,
    pub placed: Placed,
}

/// Removes a cluster's usage, which changes all the time.
pub(super) fn without_usage(mut cluster: fleet::Cluster) -> fleet::Cluster {
    cluster.status.node_summary = None;
    cluster.status.resource_summary = None;
    cluster.metadata.generation = 0;
    cluster
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn template_is_unhealthy_since_the_first_report() {
        let mut memory = Memory::default();
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        let on =
            |it: &[&str]| Some(it.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>());
        let mut record = |on: Option<BTreeSet<String>>, now| {
            let changed = memory.record_health(&web, on.as_ref(), now);
            (changed, memory.unhealthy.get(&web).cloned().unwrap_or_default())
        };
        let since =
            |it: &[(&str, Millis)]| it.iter().map(|(name, at)| ((*name).to_owned(), *at)).collect();
        assert_eq!(record(on(&["eu"]), 1), (true, since(&[("eu", 1)])));
        assert_eq!(record(on(&["eu"]), 2), (false, since(&[("eu", 1)])));
        assert_eq!(record(on(&["eu", "us"]), 3), (true, since(&[("eu", 1), ("us", 3)])));
        assert_eq!(record(on(&["us"]), 4), (true, since(&[("us", 3)])));
        assert_eq!(record(on(&["eu"]), 5), (true, since(&[("eu", 5)])));
        assert_eq!(record(None, 6), (true, since(&[])));
        assert_eq!(record(None, 7), (false, since(&[])));
    }
}
