//! Stops the Flux of a cluster, so that it can neither revert nor prune nor uninstall anything.
//!
//! There are two locks. The controllers do not run. If somebody starts them again, they find only
//! suspended objects, and Flux deletes nothing together with a suspended object.

use kogge_client::{
    Client,
    command_error::{Context as _, Result},
};
use kogge_model::{object, well_known::FLUX_FINALIZER};
use serde_json::json;

use super::{
    installation::{Installation, controllers},
    marks,
    start::owners,
};
use crate::adopt::{
    cluster::Cluster,
    requests::{STOPPED, all, merge, scale_down},
};

/// Describes the effect of [`apply`] for the plan.
pub fn describe(found: &Installation) -> Vec<String> {
    let count = found.flux.keys().filter(|it| marks::is_owner(it)).count();
    let scaled = found.controllers.iter().map(|it| format!("{} is scaled to 0", object::name(it)));
    scaled.chain([format!("{count} Kustomizations and HelmReleases are suspended")]).collect()
}

pub async fn apply(Cluster { name, client, .. }: &Cluster) -> Result<()> {
    let stopped = async {
        // The suspension comes first, since a Kustomization may apply the controllers' replicas.
        suspend(client, false).await?;
        for it in controllers(client).await? {
            scale_down(client, &it).await?;
        }
        // An apply that was under way may have added or resumed an object.
        suspend(client, true).await
    };
    stopped.await.with_context(|| format!("could not stop Flux on {name}"))
}

/// Without controllers, Flux's finalizer would block the deletion of a namespace.
async fn suspend(cluster: &Client, removes_finalizer: bool) -> Result<()> {
    let owners = owners(cluster).await?;
    let patches = owners.iter().map(|owner| {
        let mut patch = json!({"spec": {"suspend": true}, "metadata": {}});
        if owner["spec"]["suspend"] != true {
            patch["metadata"]["labels"][STOPPED] = "true".into();
        }
        if removes_finalizer {
            let all = object::items(owner, "/metadata/finalizers").iter();
            patch["metadata"]["finalizers"] =
                all.filter(|it| *it != FLUX_FINALIZER).cloned().collect();
        }
        merge(cluster, owner, patch)
    });
    Ok(all(patches).await.map(drop)?)
}
