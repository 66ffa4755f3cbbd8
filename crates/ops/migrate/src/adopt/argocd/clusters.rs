//! Reaches the clusters of the Applications with the rights to write there.

use std::collections::BTreeMap;

use kogge_api::{condition::FROZEN, fleet::SyncMode, kind::CLUSTER};
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result, refuse, require},
};
use kogge_join::cluster_id;
use kogge_model::object;

use super::Request;
use crate::adopt::cluster::spec;

pub struct Reached {
    pub client: Client,
    /// Argo CD runs on this cluster.
    pub is_local: bool,
    pub is_frozen: bool,
}

pub async fn reach<'a>(
    request: &Request,
    names: impl Iterator<Item = &'a String>,
) -> Result<BTreeMap<String, Reached>> {
    let local = cluster_id(&request.argocd).await?;
    let mut all = BTreeMap::new();
    for name in names {
        if !all.contains_key(name) {
            let reached = reach_one(request, name, &local).await;
            all.insert(name.clone(), reached.with_context(|| format!("could not reach {name}"))?);
        }
    }
    Ok(all)
}

/// Connects with the user's kubeconfig, or else with the hub's credentials. `local` is the id of Argo CD's
/// cluster.
async fn reach_one(request: &Request, name: &str, local: &str) -> Result<Reached> {
    let stored = request.hub.get(&CLUSTER.resource(), "", name).await?;
    let spec = spec(&stored)?;
    let client = match request.files.iter().find(|(own, _)| own == name) {
        Some((_, file)) => kogge_join::connect(file, None).await?.0,
        None if spec.id == local => request.argocd.clone(),
        None if spec.sync_mode == SyncMode::Push => {
            kogge_hub::member_client(&request.hub, &stored).await.map_err(CommandError::refused)?
        }
        None => {
            return refuse(format!(
                "its agent dials the hub; add --cluster-kubeconfig {name}=FILE"
            ));
        }
    };
    let id = cluster_id(&client).await?;
    require(spec.id.is_empty() || spec.id == id, "its kubeconfig leads to another cluster")?;
    Ok(Reached { client, is_local: id == local, is_frozen: object::is_true(&stored, FROZEN) })
}
