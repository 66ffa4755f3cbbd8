//! Reads the ConfigMaps and Secrets that one of Flux's objects names.
//!
//! An instance reads them on its cluster first, with its own rights. [`sharing`] decides which ones
//! the hub gives.

use std::time::Duration;

use kogge_api::{ObjectMeta, flux::Instance, reason};
use kogge_engine::cache::{Cache, Object};
use kogge_model::{ObjectKey, Resource};
use serde_json::Value;

use super::sharing;
use crate::{context::Context, stages};

/// The reason why an object must not run with the inputs that it has.
pub struct Unread {
    pub message: String,
    /// The hub has an input, and keeps it.
    pub is_withheld: bool,
}

impl Unread {
    pub fn failed(message: String) -> Self {
        Self { message, is_withheld: false }
    }

    /// `usual` is the reason that Flux gives for an input that cannot be read.
    pub fn reason(&self, usual: &'static str) -> &'static str {
        if self.is_withheld { reason::ACCESS_DENIED } else { usual }
    }
}

/// The keys under which the hub may have an input.
pub fn on_hub(reader: &ObjectMeta, key: &ObjectKey) -> [ObjectKey; 2] {
    let home = Instance::of_metadata(reader).map_or(&*key.namespace, |it| it.home);
    [ObjectKey::new(&key.group, &key.kind, home, &key.name), key.clone()]
}

/// The ConfigMaps and Secrets with the values and variables of a parent's instance on a cluster, and of all that it
/// has written.
pub fn inputs_on(cache: &Cache, parent: &ObjectKey, cluster: &str) -> Vec<ObjectKey> {
    stages::instances_on(cache, parent, cluster).iter().flat_map(sharing::values_of).collect()
}

/// The time until an instance should look again, if its next revision brings values or variables that the agent has
/// yet to apply. A run before that would pair the files of one revision with the values of another.
pub fn await_arrival(hub: &Context, reader: &Value) -> Option<Duration> {
    const PAUSE: Duration = Duration::from_millis(500);
    // Agents apply nothing during a recovery, which waits for the instances.
    let instance = Instance::of(reader).filter(|_| !hub.recovery.is_active())?;
    let is_arriving = |key: &ObjectKey| hub.fleet.is_arriving(key, instance.cluster);
    (!stages::is_handled(reader) && sharing::values_of(reader).iter().any(is_arriving))
        .then_some(PAUSE)
}

/// Returns a cache with the objects of `keys`, which are in the reader's namespace.
///
/// # Errors
/// If the cluster or the hub may have an object, but does not give it. Going on would use other
/// values.
pub async fn read(hub: &Context, reader: &Value, keys: Vec<ObjectKey>) -> Result<Cache, Unread> {
    let root = sharing::root_of(hub, reader);
    let found = Cache::default();
    for key in keys {
        let from_hub = || {
            let copy = sharing::from_hub(hub, reader, root.as_ref(), &key);
            copy.map_err(|message| Unread { message, is_withheld: true })
        };
        let resource = match key.kind.as_str() {
            "ConfigMap" => Resource::config_maps(),
            "Secret" => Resource::secrets(),
            "ServiceAccount" => Resource::service_accounts(),
            _ => continue,
        };
        let Some(Instance { cluster, .. }) = Instance::of(reader) else {
            found.update(&key, from_hub()?);
            continue;
        };
        let client = hub.clients.of_cluster(hub, cluster, &sharing::identity(hub, reader));
        let object = match client.get(&resource, &key.namespace, &key.name).await {
            Ok(live) => Some(Object::new(live.to_string().into(), 0)),
            Err(error) if error.is_not_found() => from_hub()?,
            Err(error) => {
                let copy = if error.is_forbidden() { from_hub()? } else { None };
                let message = format!("could not read {key} on cluster {cluster}: {}", error.fault);
                Some(copy.ok_or_else(|| Unread::failed(message))?)
            }
        };
        found.update(&key, object);
    }
    Ok(found)
}
