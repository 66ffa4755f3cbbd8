//! The changes that wait for a person's approval.

use kogge_api::kind;
use kogge_plan::Hold;
use serde_json::Value;

use super::{Cluster, GitObject};
use crate::{
    data::{Query, Visit},
    problem::Result,
};

/// Returns the holds of all objects that the user may list.
pub async fn all_holds(visit: &Visit) -> Result<Vec<Hold>> {
    let (clusters, kustomizations, federations, rollouts, cluster_rollouts) = tokio::try_join!(
        visit.visible::<Cluster>(Query::all(kind::CLUSTER.resource())),
        visit.visible::<GitObject>(Query::all(kind::KUSTOMIZATION.resource())),
        visit.visible::<Value>(Query::all(kind::FEDERATION.resource())),
        visit.visible::<Value>(Query::all(kind::ROLLOUT.resource())),
        visit.visible::<Value>(Query::all(kind::CLUSTER_ROLLOUT.resource())),
    )?;
    let objects = federations.iter().chain(rollouts.iter()).chain(cluster_rollouts.iter());
    let mut holds: Vec<Hold> = objects.flat_map(|it| Hold::all_of(it)).collect();
    holds.extend(kustomizations.iter().flat_map(|it| it.holds.clone()));
    holds.extend(clusters.iter().flat_map(|it| it.holds.clone()));
    Ok(holds)
}
