//! A Kustomization or a HelmRelease, with the workloads and the other owners that it has applied.

use kogge_api::{
    Condition, ConditionStatus, condition,
    flux::{Instance, InstanceStage, LiveHealth, LiveObject, running_revision},
    kind::{HELM_RELEASE, KUSTOMIZATION},
    reason,
};
use kogge_model::ObjectKey;
use kogge_sync::inventory::Id;
use kogge_why::{OnCluster, State, instances};
use serde_json::Value;

use super::{GitObject, Share, Status, rollout::Selectable};
use crate::{
    data::{Query, Row, Rows, Visit},
    kinds,
    problem::Result,
};

#[derive(Debug, PartialEq)]
pub struct Owner {
    pub key: ObjectKey,
    /// The key without the cluster of an instance.
    pub application: ObjectKey,
    pub role: Role,
    /// The Kustomizations and HelmReleases in its inventory.
    pub results: Vec<ObjectKey>,
    pub source: Option<ObjectKey>,
    pub selectable: Selectable,
    /// The revision of a rollout that an instance runs.
    pub stage_revision: Option<u32>,
    /// Whether a change waits at the gate of a cluster.
    pub is_waiting: bool,
    /// Whether its run has failed, and not only the health of an object that it has applied.
    pub has_failed_run: bool,
}

#[derive(Debug, PartialEq)]
pub enum Role {
    Parent {
        ready: Option<Condition>,
    },
    Instance {
        state: OnCluster,
        workloads: Vec<(ObjectKey, Share)>,
    },
    /// Its objects are templates.
    ForFleet {
        status: Status,
        message: String,
        revision: String,
        workloads: Vec<ObjectKey>,
    },
}

impl Owner {
    /// Returns the owners that the user may list.
    pub async fn all(visit: &Visit) -> Result<Rows<Self>> {
        let (releases, kustomizations) = tokio::try_join!(
            visit.visible::<Self>(Query::all(HELM_RELEASE.resource())),
            visit.visible::<Self>(Query::all(KUSTOMIZATION.resource())),
        )?;
        Ok([releases, kustomizations].concat())
    }

    /// `None` unless this is an instance.
    pub fn state(&self) -> Option<&OnCluster> {
        match &self.role {
            Role::Instance { state, .. } => Some(state),
            _ => None,
        }
    }

    /// The workloads of an instance, with their names on the cluster.
    pub fn shares(&self) -> &[(ObjectKey, Share)] {
        match &self.role {
            Role::Instance { workloads, .. } => workloads,
            _ => &[],
        }
    }

    /// The workloads that this owner has applied to the hub.
    pub fn templates(&self) -> &[ObjectKey] {
        match &self.role {
            Role::ForFleet { workloads, .. } => workloads,
            _ => &[],
        }
    }
}

impl Row for Owner {
    fn of(owner: &Value) -> Self {
        let key = ObjectKey::of(owner);
        let inventory = GitObject::inventory(owner);
        let select = |is_wanted: fn(&ObjectKey) -> bool| {
            inventory.iter().filter(|it| is_wanted(it)).cloned().collect()
        };
        let ready = instances::ready(owner);
        let GitObject { status, message, revision, source, .. } = GitObject::of(owner);
        let is_waiting = ready.as_ref().is_some_and(|it| reason::is_at_gate(&it.reason));
        let has_failed_run = ready.as_ref().is_some_and(is_failed_run);
        let stage_revision = InstanceStage::of(owner).map(|it| it.revision);
        let role = match instances::on_cluster(owner) {
            Some(state) => Role::Instance {
                workloads: shares(owner, &state.name, stage_revision),
                state: of_running_version(owner, state, ready.as_ref()),
            },
            None if instances::is_parent(owner) => Role::Parent { ready },
            None => {
                Role::ForFleet { status, message, revision, workloads: select(kinds::is_workload) }
            }
        };
        let name = Instance::of(owner).map_or(key.name.as_str(), |it| it.name).to_owned();
        Self {
            application: ObjectKey { name, ..key.clone() },
            key,
            role,
            results: select(kinds::is_owner),
            source,
            selectable: Selectable::of(owner),
            stage_revision,
            is_waiting,
            has_failed_run,
        }
    }
}

fn is_failed_run(ready: &Condition) -> bool {
    const OTHERS: [&str; 5] = [
        reason::HEALTH_CHECK_FAILED,
        reason::INSTANCE_FAILED,
        reason::CLUSTER_NOT_REACHABLE,
        reason::PROGRESSING,
        condition::PRUNE_HELD,
    ];
    let why = ready.reason.as_str();
    ready.status == ConditionStatus::False && !reason::is_wait(why) && !OTHERS.contains(&why)
}

/// As for a template, a waiting change leaves a cluster healthy, and a silent cluster is unknown.
fn of_running_version(instance: &Value, state: OnCluster, ready: Option<&Condition>) -> OnCluster {
    let why = ready.map_or("", |it| &it.reason);
    match LiveHealth::of(instance).map(|(health, _)| health) {
        _ if why == reason::CLUSTER_NOT_REACHABLE => instances::on_unready_cluster(&state),
        Some(LiveHealth::Healthy)
            if reason::is_at_gate(why) && state.message != instances::SUSPENDED =>
        {
            OnCluster { state: State::Healthy, message: String::new(), ..state }
        }
        _ => state,
    }
}

fn shares(instance: &Value, cluster: &str, stage_revision: Option<u32>) -> Vec<(ObjectKey, Share)> {
    let share = |mut found: LiveObject| {
        let key = Id::parse(&found.id).map(|it| it.key()).filter(kinds::is_workload)?;
        let images = std::mem::take(&mut found.images);
        let report =
            instances::object_on(cluster, &key.kind, Some(found), running_revision(instance));
        Some((key, Share { stage_revision, ..Share::of_instance(report, images) }))
    };
    LiveObject::all(instance).filter_map(share).collect()
}
