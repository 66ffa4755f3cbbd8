//! Reads and changes the list of namespaces that have the hub's own rights.

use std::collections::BTreeMap;

use kogge_client::{Client, Error};
use kogge_model::{Resource, json::entries, object, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};

use super::LIST;

/// The names of the trusted namespaces, beside `kogge-system`.
pub async fn list(hub: &Client) -> Result<Vec<String>, Error> {
    let stored = match hub.get(&Resource::config_maps(), SYSTEM_NAMESPACE, LIST).await {
        Err(error) if error.is_not_found() => Value::Null,
        found => found?,
    };
    let live = hub.list(&Resource::namespaces(), "", "").await?;
    let is_live = |uid: &Value| live.iter().any(|it| *uid == object::uid(it));
    Ok(entries(&stored["data"])
        .filter(|(_, uid)| is_live(uid))
        .map(|(name, _)| name.clone())
        .collect())
}

/// Trusts all of these namespaces until they are deleted, or none if one is missing.
pub async fn add(hub: &Client, names: &[String]) -> Result<(), Error> {
    let mut uids = BTreeMap::new();
    for name in names {
        let namespace = hub.get(&Resource::namespaces(), "", name).await?;
        uids.insert(name, object::uid(&namespace).to_owned());
    }
    let system =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM_NAMESPACE}});
    let empty = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"namespace": SYSTEM_NAMESPACE, "name": LIST}});
    for (resource, new) in [(Resource::namespaces(), system), (Resource::config_maps(), empty)] {
        match hub.create(&resource, &new).await {
            Err(error) if !error.is_conflict() => return Err(error),
            _ => {}
        }
    }
    change(hub, &json!(uids)).await
}

pub async fn remove(hub: &Client, names: &[String]) -> Result<(), Error> {
    let gone: BTreeMap<_, _> = names.iter().map(|it| (it, Value::Null)).collect();
    change(hub, &json!(gone)).await
}

async fn change(hub: &Client, data: &Value) -> Result<(), Error> {
    let patch = json!({"data": data});
    hub.merge(&Resource::config_maps(), SYSTEM_NAMESPACE, LIST, None, &patch).await.map(drop)
}
