//! Reads one cluster before a switch, with the rights of the coming instance.

use std::collections::BTreeSet;

use kogge_client::{Access, Error};
use kogge_flux_core::destination::Destination;
use kogge_model::{ObjectKey, Resource};
use kogge_owners::{
    lineage::{kustomization_of, release_of},
    owner::Owner,
};
use kogge_release::Target;
use kogge_sync::{fields::entries, ownership::is_applied};

use super::cluster::{existing, release};

pub(super) enum Probed {
    Free,
    /// An instance has the objects already, since the hub was restored from before an earlier switch.
    Switched,
    Obstacle(String),
}

pub(super) async fn probe(
    to: &Destination,
    owner: &Owner,
    objects: &BTreeSet<ObjectKey>,
) -> Result<Probed, Error> {
    let target = release(owner);
    if let Some(why) = missing_right(to, objects, target.as_ref()).await? {
        return Ok(Probed::Obstacle(why));
    }
    let is_switched = existing(to, objects.iter().cloned()).await?.iter().any(|(_, live)| {
        release_of(live).or_else(|| kustomization_of(live)).as_ref() == Some(&owner.key)
            && !is_applied(live)
            && entries(live).any(|it| it.manager == to.manager())
    });
    if is_switched {
        return Ok(Probed::Switched);
    }
    let Some(target) = target else { return Ok(Probed::Free) };
    let Target { name, storage, .. } = &target;
    if !to.client.list(&Resource::secrets(), storage, &target.selector()).await?.is_empty() {
        return Ok(Probed::Obstacle(format!(
            "namespace {storage} already stores a Helm release {name}"
        )));
    }
    Ok(Probed::Free)
}

async fn missing_right(
    to: &Destination,
    objects: &BTreeSet<ObjectKey>,
    release: Option<&Target>,
) -> Result<Option<String>, Error> {
    let kinds: BTreeSet<ObjectKey> =
        objects.iter().map(|key| ObjectKey { name: String::new(), ..key.clone() }).collect();
    let storage = release.map(|it| ObjectKey::new("", "Secret", &it.storage, ""));
    let mut needed: Vec<_> = kinds.iter().flat_map(|key| [("get", key), ("patch", key)]).collect();
    needed.extend(storage.iter().flat_map(|key| [("list", key), ("create", key)]));
    for (verb, key) in needed {
        let Some(Resource { plural, .. }) = to.resource_of(key).await? else { continue };
        let ObjectKey { group, namespace, .. } = key;
        if !to.client.can_i(Access { verb, group, resource: &plural, namespace, name: "" }).await? {
            let user = to.identity.user().unwrap_or_else(|| "the agent".to_owned());
            let place = if namespace.is_empty() {
                String::new()
            } else {
                format!(" in namespace {namespace}")
            };
            return Ok(Some(format!(
                "{user} may not {verb} {plural}{place}; place its roles on the cluster"
            )));
        }
    }
    Ok(None)
}
