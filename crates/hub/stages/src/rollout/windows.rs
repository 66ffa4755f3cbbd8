//! Keeps changes off clusters whose windows are closed.
//!
//! A user's rollout leaves such a cluster on its revision. For all other objects the hub has a
//! rollout of its own. It stores a revision when a cluster closes, and open clusters bypass it.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{
    Condition,
    condition::{FROZEN, READY},
    fleet::ChangeState,
    kind::CLUSTER_ROLLOUT,
    rollout::{FOR_WINDOWS, Phase, RolloutStatus, StageStatus},
    set_condition,
};
use kogge_client::Error;
use kogge_engine::runner::Requeue;
use kogge_model::{ObjectKey, text::list};
use kogge_placement::Cluster;
use kogge_state::{
    adopt,
    ahead::{self, Ahead},
    kinds::stored_cluster,
    policies::is_parent_kind,
    rollouts::{Rollout, revision::Revision, windows_key},
};
use kogge_sync::gate::{self, Change, Request, Stage, Standing};
use serde_json::json;

use super::RolloutController;

const MOST_NAMED: usize = 5;

impl RolloutController {
    /// The clusters that take no change of a rollout now, each with the reason. A cluster without
    /// any of its objects must not hold it up.
    pub(super) fn closed(
        &self,
        rollout: &Rollout,
        present: Option<&Revision>,
        stages: &[Vec<&Cluster>],
    ) -> BTreeMap<String, String> {
        let now = (self.hub.now)();
        let mut closed = BTreeMap::new();
        let revisions = || rollout.revisions.values().map(AsRef::as_ref).chain(present);
        let is_own = |key: &ObjectKey| revisions().any(|it| it.objects.contains_key(key));
        let has_parents = || {
            revisions()
                .flat_map(|it| it.objects.keys())
                .any(|it| is_parent_kind(&it.group, &it.kind))
        };
        for (stage, clusters) in rollout.spec.stages.iter().zip(stages) {
            let times = stage.changes.state(&rollout.metadata, now);
            let stage = Stage { rollout: rollout.key.clone(), times, not_reached: None };
            for Cluster { name, .. } in clusters {
                let request = Request { stage: Some(stage.clone()), ..Change::Version.into() };
                let mut standing = self.hub.standing(name);
                if Ahead::stored(&self.hub, name).is_some_and(|it| it.waits_for(&rollout.key)) {
                    standing.unaccepted = adopt::pending(&self.hub, name);
                } else {
                    standing = standing.about(revisions().flat_map(|it| it.objects.keys()));
                }
                if let Err(wait) = gate::decide(&standing, request)
                    && (self.hub.cache.templates_on(name).iter().any(is_own) || has_parents())
                {
                    closed.insert(name.clone(), wait.message().text);
                }
            }
        }
        closed
    }

    /// Writes the conditions last, so that a cluster with `Frozen` has its revision.
    pub(super) async fn reconcile_windows(&self) -> Result<Requeue, Error> {
        let now = (self.hub.now)();
        let clusters = self.policies.clusters();
        let mut states: BTreeMap<&str, ChangeState> = BTreeMap::new();
        for Cluster { name, .. } in clusters.iter() {
            let Some(stored) = stored_cluster(&self.hub.cache, name) else { continue };
            let changes = &stored.spec.changes;
            self.hub.works.set_times(name, ahead::agent_times(&stored));
            if !changes.is_empty() {
                states.insert(name, changes.state(&stored.metadata, now));
            }
        }
        let resource = CLUSTER_ROLLOUT.resource();
        match self.hub.rollouts.get(&windows_key()) {
            None if states.is_empty() => {}
            None => {
                let rollout = json!({"apiVersion": CLUSTER_ROLLOUT.api_version(), "kind": CLUSTER_ROLLOUT.name,
                    "metadata": {"name": FOR_WINDOWS}, "spec": {"stages": [{"name": "others"}]}});
                return self.hub.client.create(&resource, &rollout).await.map(|_| None);
            }
            Some(_) if states.is_empty() => self.hub.delete(&resource, "", FOR_WINDOWS).await?,
            Some(rollout) => {
                let is_closed = |name: &&str| {
                    let standing =
                        Standing { times: states.get(name).cloned(), ..Standing::default() };
                    gate::decide(&standing, Change::Version).is_err()
                };
                let closed: Vec<&str> = states.keys().copied().filter(is_closed).collect();
                let status = hold(&rollout, &closed, states.len(), now);
                if status != rollout.status {
                    let is_new = status.revision != rollout.status.revision;
                    self.apply(&rollout, &status, is_new.then(|| self.snapshot(&rollout)).as_ref())
                        .await?;
                }
            }
        }
        for Cluster { name, .. } in clusters.iter() {
            let wanted = states
                .get(&**name)
                .map(|it| Condition::new(FROZEN, it.is_closed, it.reason, &it.message));
            self.hub.set_cluster_condition(name, FROZEN, wanted).await?;
        }
        let next = states.values().filter_map(|it| it.next_check).min();
        // A timer may run late after the machine was suspended.
        let wait = |it: Timestamp| {
            it.duration_since(now).unsigned_abs().min(std::time::Duration::from_mins(1))
        };
        Ok(next.map(wait))
    }
}

/// The status in which each closed cluster has a revision. Clusters that close together share a new one.
fn hold(rollout: &Rollout, closed: &[&str], clusters: usize, now: Timestamp) -> RolloutStatus {
    let before = &rollout.status;
    let name = &rollout.spec.stages[0].name;
    let revision = |cluster: &&str| match before.revision_on(name, cluster) {
        0 => ((*cluster).to_owned(), before.revision + 1),
        kept => ((*cluster).to_owned(), kept),
    };
    let waiting: BTreeMap<String, u32> = closed.iter().map(revision).collect();
    let (phase, message) = match closed {
        [] => (Phase::Complete, "all clusters take changes".to_owned()),
        _ => (Phase::WaitingForWindow, format!("changes wait for {}", list(closed, MOST_NAMED))),
    };
    let mut status = RolloutStatus {
        observed_generation: rollout.metadata.generation,
        phase,
        revision: waiting.values().copied().fold(before.revision, u32::max),
        stages: vec![StageStatus {
            name: name.clone(),
            revision: 0,
            clusters,
            names: Vec::new(),
            waiting,
        }],
        ..before.clone()
    };
    set_condition(
        &mut status.conditions,
        Condition::new(READY, true, &format!("{phase:?}"), message),
        now,
    );
    status
}
