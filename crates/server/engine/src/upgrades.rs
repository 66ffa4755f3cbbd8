//! Marks steps of an upgrade as done, so that each is done once for a store.

use kogge_apiserver::depth;
use kogge_client::{Client, Error, Fault};
use kogge_model::{Resource, object, well_known::KUBE_SYSTEM};
use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};

/// Whether a step of an upgrade was done for this store.
pub async fn is_done(client: &Client, mark: &str) -> Result<bool, Error> {
    let marked = client.get(&namespaces(), "", KUBE_SYSTEM).await?;
    Ok(object::annotation(&marked, mark).is_some())
}

/// Marks a step of an upgrade, so that no later start repeats it.
pub async fn mark_done(client: &Client, mark: &str) -> Result<(), Error> {
    annotate(client, &namespaces(), "", KUBE_SYSTEM, &json!({mark: "true"})).await
}

/// Lists all objects of a kind, also those that an older release stored with too many levels.
pub async fn list(client: &Client, resource: &Resource) -> Result<Vec<Value>, Error> {
    #[derive(Deserialize)]
    struct List {
        items: Vec<Box<RawValue>>,
    }
    let target = resource.path("", None);
    let list = serde_json::from_str::<List>(&client.raw(&target).await?);
    let list =
        list.map_err(|it| Error { verb: "list", target, fault: Fault::Server(it.to_string()) })?;
    Ok(list.items.iter().map(|it| depth::read(it.get().as_bytes())).collect())
}

pub fn namespaces() -> Resource {
    Resource::namespaces()
}

pub async fn annotate(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    name: &str,
    annotations: &Value,
) -> Result<(), Error> {
    let patch = json!({"metadata": {"annotations": annotations}});
    match client.merge(resource, namespace, name, None, &patch).await {
        Err(error) if error.is_not_found() => Ok(()),
        written => written.map(|_| ()),
    }
}
