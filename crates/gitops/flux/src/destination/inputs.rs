//! Reads the ConfigMaps and Secrets that one of Flux's objects names.
//!
//! An instance reads them on its cluster first, with its own rights. On the hub it reads only in its
//! [home](Instance::home).

use kogge_api::{ObjectMeta, flux::Instance};
use kogge_engine::cache::{Cache, Object};
use kogge_model::{ObjectKey, Resource};

use crate::context::Context;

/// The key under which the hub has an input.
pub(crate) fn on_hub(reader: &ObjectMeta, key: &ObjectKey) -> ObjectKey {
    let namespace = Instance::of_metadata(reader).map_or(&*key.namespace, |it| it.home);
    ObjectKey::new(&key.group, &key.kind, namespace, &key.name)
}

/// Returns a cache with the objects of `keys`, which are in the reader's namespace. `account` is
/// its `spec.serviceAccountName`.
///
/// # Errors
/// If the cluster may have an object, but does not return it. Going on would use other values.
pub(crate) async fn read(
    hub: &Context,
    reader: &ObjectMeta,
    account: Option<&str>,
    keys: Vec<ObjectKey>,
) -> Result<Cache, String> {
    let Some(Instance { cluster, .. }) = Instance::of_metadata(reader) else {
        return Ok(hub.cache.clone());
    };
    let identity = hub.tenants.identity_in(&reader.namespace, account);
    let (client, found) = (hub.clients.of_cluster(hub, cluster, &identity), Cache::default());
    for key in keys {
        let resource = match key.kind.as_str() {
            "ConfigMap" => Resource::config_maps(),
            "Secret" => Resource::secrets(),
            "ServiceAccount" => Resource::service_accounts(),
            _ => continue,
        };
        let fallback = hub.cache.get(&on_hub(reader, &key));
        let object = match client.get(&resource, &key.namespace, &key.name).await {
            Ok(live) => Some(Object::new(live.to_string().into(), 0)),
            Err(error) if error.is_not_found() || error.is_forbidden() && fallback.is_some() => {
                fallback
            }
            Err(error) => {
                return Err(format!("could not read {key} on cluster {cluster}: {}", error.fault));
            }
        };
        found.update(&key, object);
    }
    Ok(found)
}
