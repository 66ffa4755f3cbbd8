//! A change that waits for a person's approval.

use kogge_client::{
    ObjectKey,
    object::{items, text},
};
use serde_json::Value;

use super::{Cluster, GitObject};
use crate::{
    data::{Query, Visit},
    kinds,
    problem::Result,
};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    pub key: ObjectKey,
    /// `deletions`, `failover`, `removal` or `stage`. The annotation `kogge.dev/approve-SUBJECT`
    /// approves it.
    pub subject: &'static str,
    pub message: String,
}

impl Hold {
    /// Returns the holds in the conditions of an object.
    pub fn all_of(object: &Value) -> Vec<Self> {
        let hold = |it: &Value| {
            let subject = match (text(it, "/type"), text(it, "/status"), text(it, "/reason")) {
                ("FailoverHeld", "True", _) => "failover",
                ("DeletionsHeld", "True", _) | ("Ready", _, "PruneHeld") => "deletions",
                ("Ready", _, "RemovalHeld") => "removal",
                ("Ready", _, "WaitingForApproval") => "stage",
                _ => return None,
            };
            Some(Self { key: ObjectKey::of(object), subject, message: text(it, "/message").into() })
        };
        items(object, "/status/conditions").iter().filter_map(hold).collect()
    }

    /// Returns the holds of all objects that the user may list.
    pub async fn all(visit: &Visit) -> Result<Vec<Self>> {
        let (clusters, kustomizations, federations, rollouts, cluster_rollouts) = tokio::try_join!(
            visit.visible::<Cluster>(Query::all(kinds::clusters())),
            visit.visible::<GitObject>(Query::all(kinds::kustomizations())),
            visit.visible::<Value>(Query::all(kinds::federations())),
            visit.visible::<Value>(Query::all(kinds::rollouts(true))),
            visit.visible::<Value>(Query::all(kinds::rollouts(false))),
        )?;
        let objects = federations.iter().chain(rollouts.iter()).chain(cluster_rollouts.iter());
        let mut holds: Vec<Self> = objects.flat_map(|it| Self::all_of(it)).collect();
        holds.extend(kustomizations.iter().flat_map(|it| it.holds.clone()));
        holds.extend(clusters.iter().flat_map(|it| it.holds.clone()));
        Ok(holds)
    }
}
