//! A Kustomization or a HelmRelease, with the workloads and the other owners that it has applied.

use kogge_api::{
    Condition,
    flux::{Instance, LiveObject, running_revision},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::ObjectKey;
use kogge_sync::inventory::Id;
use kogge_why::{OnCluster, instances};
use serde_json::Value;

use super::{GitObject, Share, Status};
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
        let role = match instances::on_cluster(owner) {
            Some(state) => Role::Instance { workloads: shares(owner, &state.name), state },
            None if instances::is_parent(owner) => Role::Parent { ready: instances::ready(owner) },
            None => {
                let GitObject { status, message, revision, .. } = GitObject::of(owner);
                Role::ForFleet { status, message, revision, workloads: select(kinds::is_workload) }
            }
        };
        let name = Instance::of(owner).map_or(key.name.as_str(), |it| it.name).to_owned();
        let application = ObjectKey { name, ..key.clone() };
        Self { key, application, role, results: select(kinds::is_owner) }
    }
}

fn shares(instance: &Value, cluster: &str) -> Vec<(ObjectKey, Share)> {
    let share = |mut found: LiveObject| {
        let key = Id::parse(&found.id).map(|it| it.key()).filter(kinds::is_workload)?;
        let images = std::mem::take(&mut found.images);
        let report =
            instances::object_on(cluster, &key.kind, Some(found), running_revision(instance));
        Some((key, Share::of_instance(report, images)))
    };
    LiveObject::all(instance).filter_map(share).collect()
}
