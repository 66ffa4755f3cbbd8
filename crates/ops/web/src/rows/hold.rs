//! The changes that wait for a person's approval.

use kogge_plan::Hold;
use serde_json::Value;

use super::{Cluster, GitObject};
use crate::{
    data::{Query, Visit},
    kinds,
    problem::Result,
};

/// Returns the holds of all objects that the user may list.
pub async fn all_holds(visit: &Visit) -> Result<Vec<Hold>> {
    let (clusters, kustomizations, federations, rollouts, cluster_rollouts) = tokio::try_join!(
        visit.visible::<Cluster>(Query::all(kinds::clusters())),
        visit.visible::<GitObject>(Query::all(kinds::kustomizations())),
        visit.visible::<Value>(Query::all(kinds::federations())),
        visit.visible::<Value>(Query::all(kinds::rollouts(true))),
        visit.visible::<Value>(Query::all(kinds::rollouts(false))),
    )?;
    let objects = federations.iter().chain(rollouts.iter()).chain(cluster_rollouts.iter());
    let mut holds: Vec<Hold> = objects.flat_map(|it| Hold::all_of(it)).collect();
    holds.extend(kustomizations.iter().flat_map(|it| it.holds.clone()));
    holds.extend(clusters.iter().flat_map(|it| it.holds.clone()));
    Ok(holds)
}
