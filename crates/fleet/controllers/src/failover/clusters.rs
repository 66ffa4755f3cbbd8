//! Assesses all clusters, and writes their taints and conditions.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_api::{Condition, condition, fleet, kind::CLUSTER, reason};
use kogge_client::Error;
use kogge_engine::events::Event;
use kogge_model::{ObjectKey, locks, object, well_known::APPROVE_FAILOVER};
use kogge_placement::failover::{Fleet, Millis, ObservedCluster, assess};
use kogge_state::{kinds::cluster_key, policies, writes::ignore_not_found};
use serde_json::{Value, json};

use super::{
    FailoverController,
    decide::{Effect, observed_cluster, reflect},
    taint_policy::{self, POLICY_TAINTS, TaintPolicies},
};

impl FailoverController {
    fn observe_clusters(
        &self,
        now: Millis,
        clusters: &[Arc<fleet::Cluster>],
    ) -> Vec<ObservedCluster> {
        let rules = TaintPolicies::new(self.hub.cache.values(policies::GROUP, taint_policy::KIND));
        let targets = self.policies.clusters();
        let observe = |cluster: &Arc<fleet::Cluster>| {
            let name = &cluster.metadata.name;
            let mut seen =
                observed_cluster(now, self.started, cluster, self.fleet_health.peer_state(name));
            if let Ok(at) = targets.binary_search_by(|it| it.name.cmp(name)) {
                rules.apply(now, &targets[at], &cluster.status.conditions, &mut seen);
            }
            seen
        };
        clusters.iter().map(observe).collect()
    }

    /// Assesses all clusters and updates their objects. A failed write does not stop the others.
    pub(super) async fn assess_clusters(&self, at: Timestamp) -> (Fleet, Result<(), Error>) {
        let now = at.as_millisecond();
        let clusters: Vec<_> = locks::lock(&self.memory).clusters.values().cloned().collect();
        let members = self.observe_clusters(now, &clusters);
        let fleet = assess(now, &members, self.fleet_health.is_cut_off(), &self.settings);
        let mut written = Ok(());
        for cluster in &clusters {
            let name = &cluster.metadata.name;
            let Some(assessment) = fleet.clusters.get(name) else { continue };
            for effect in reflect(at, cluster, assessment, self.fleet_health.get(name).as_ref()) {
                written = written.and(self.apply(cluster, effect).await);
            }
        }
        for cluster in
            clusters.iter().filter(|it| self.reports.held_deletions(&it.metadata.name).is_some())
        {
            self.hub.works.repeat_evictions(&cluster.metadata.name);
        }
        (fleet, written)
    }

    async fn apply(&self, cluster: &fleet::Cluster, effect: Effect) -> Result<(), Error> {
        let key = cluster_key(&cluster.metadata.name);
        match effect {
            Effect::SetTaints(taints, record) => {
                let taints = if taints.is_empty() { Value::Null } else { json!(taints) };
                let version = &cluster.metadata.resource_version;
                let patch = json!({
                    "metadata": {"resourceVersion": version, "annotations": {POLICY_TAINTS: record}},
                    "spec": {"taints": taints}});
                // A conflict needs a retry, since a change of the cluster's usage triggers no run.
                self.patch(&key, &patch).await
            }
            Effect::SetConditions(conditions) => {
                ignore_not_found(self.set_conditions(&key, &conditions).await)
            }
            Effect::RemoveApproval => {
                let none = json!({"metadata": {"annotations": {APPROVE_FAILOVER: null}}});
                self.patch(&key, &none).await
            }
            Effect::RecordEvent { warning, reason, message } => {
                let cluster = &key.name;
                // Both have one level, so that no log has a death without the return.
                match reason {
                    reason::CLUSTER_DEAD => {
                        tracing::warn!(target: "kogge_hub::controllers::failover::clusters", cluster, cause = message, "a cluster is dead");
                    }
                    reason::CLUSTER_BACK => {
                        tracing::warn!(target: "kogge_hub::controllers::failover::clusters", cluster, "a cluster is back");
                    }
                    _ => {}
                }
                if let Some(object) = self.hub.cache.value(&key) {
                    self.hub.events.record(Event::about(&object, warning, reason, message));
                }
                Ok(())
            }
        }
    }

    /// The assessed Cluster may be old, and the cluster controller writes the same list.
    async fn set_conditions(&self, key: &ObjectKey, assessed: &[Condition]) -> Result<(), Error> {
        let client = &self.hub.client;
        let resource = CLUSTER.resource();
        loop {
            let patch = own_conditions(&client.get(&resource, "", &key.name).await?, assessed);
            match client.merge(&resource, "", &key.name, Some("status"), &patch).await {
                Err(error) if error.is_conflict() => {}
                written => return written.map(drop),
            }
        }
    }

    async fn patch(&self, key: &ObjectKey, patch: &Value) -> Result<(), Error> {
        ignore_not_found(
            self.hub.client.merge(&CLUSTER.resource(), "", &key.name, None, patch).await,
        )
    }
}

/// The patch that sets this controller's conditions in one version of a Cluster, and no others.
fn own_conditions(cluster: &Value, assessed: &[Condition]) -> Value {
    let mut all = object::items(cluster, "/status/conditions").to_vec();
    for own in assessed
        .iter()
        .filter(|it| it.kind == condition::DEAD || it.kind == condition::FAILOVER_HELD)
    {
        match all.iter_mut().find(|it| it["type"] == own.kind) {
            Some(stored) => *stored = json!(own),
            None => all.push(json!(own)),
        }
    }
    let metadata = json!({"resourceVersion": object::resource_version(cluster)});
    json!({"metadata": metadata, "status": {"conditions": all}})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_copy_of_a_cluster_changes_only_own_conditions() {
        let ready = |holds| Condition::new("Ready", holds, "Reason", "");
        let stored = json!({"metadata": {"resourceVersion": "7"},
            "status": {"conditions": [ready(false), Condition::new(condition::DEAD, false, "Back", "")]}});
        let dead = Condition::new(condition::DEAD, true, "Gone", "");
        let held = Condition::new(condition::FAILOVER_HELD, true, "Many", "");
        let patch = own_conditions(&stored, &[ready(true), dead.clone(), held.clone()]);
        assert_eq!(patch["metadata"]["resourceVersion"], "7");
        assert_eq!(patch["status"]["conditions"], json!([ready(false), dead, held]));
    }
}
