//! Reads an object from the hub, with everything that its explanation depends on.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_api::{
    kind::{BINDING, CLUSTER, CLUSTER_BINDING, KUSTOMIZATION},
    work::ResourceBinding,
};
use kogge_client::{Client, Error};
use kogge_model::{
    ObjectKey, Resource, command, object,
    well_known::{CLUSTER_LABEL, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_why::{Observed, VolumeClaim, reasons, volume_claims};
use serde::Deserialize as _;
use serde_json::Value;

use super::node::on_pods;
use crate::kinds::{served, similar_object};

pub(super) async fn read(
    client: &Client,
    resource: &Resource,
    name: &str,
    namespace: &str,
) -> anyhow::Result<Observed> {
    let argument = format!("{}/{name}", resource.kind.to_lowercase());
    let namespace = if resource.namespaced { namespace } else { "" };
    let found = match client.get(resource, namespace, name).await {
        Err(error) if error.is_not_found() => {
            bail!("{}", missing(client, resource, namespace, name).await)
        }
        found => found.with_context(|| format!("could not read {argument}"))?,
    };
    let key = ObjectKey::of(&found);
    let cluster = object::label(&found, CLUSTER_LABEL);
    if let Some(cluster) = cluster.filter(|it| name.ends_with(&format!(".{it}"))) {
        bail!(
            "{argument} is an object of cluster {cluster}; name a template, such as a Deployment, \
             or run: {run}",
            run = command!("kubectl describe {}", key)
        );
    }
    let mut mounted = Vec::new();
    for name in volume_claims(&found) {
        let key = ObjectKey::new("", "PersistentVolumeClaim", namespace, &name);
        mounted.push(VolumeClaim { binding: binding(client, &key).await?, name });
    }
    let mut binding = binding(client, &key).await?;
    complete_reasons(client, &found, &mut binding).await?;
    let has_pods = key.kind == "Pod" || object::pod_template_path(&key.group, &key.kind).is_some();
    Ok(Observed {
        decisions: if has_pods { on_pods(client, namespace).await? } else { Vec::new() },
        may_run: kogge_engine::bindings::may_be_placed(&key)
            && !(binding.is_null() && kogge_owners::kinds::is_run_by_hub(client, &key).await),
        source: source(client, &found).await?,
        clusters: clusters(client, &found, &binding).await?,
        binding,
        events: events(client, &key).await?,
        volume_claims: mounted,
        object: found,
        key,
    })
}

/// Asks the hub for the reasons that a binding of a large fleet does not store.
async fn complete_reasons(
    client: &Client,
    found: &Value,
    binding: &mut Value,
) -> anyhow::Result<()> {
    let Some(message) = reasons::incomplete(binding) else { return Ok(()) };
    let answer = client.post_bytes(reasons::PATH, reasons::request(found).to_string().into()).await;
    let answer = answer.context("could not read the reasons of the placement")?;
    *message = serde_json::from_str::<Value>(&answer)?["message"].take();
    Ok(())
}

/// Lists the hub's own objects. The hub contacts no cluster for this list.
async fn stored(
    client: &Client,
    resource: &Resource,
    namespace: &str,
) -> Result<Vec<Value>, Error> {
    client.list(resource, namespace, &format!("!{CLUSTER_LABEL}")).await
}

/// Returns the error for a missing object. It lists namespaces with an object of the same name.
async fn missing(client: &Client, resource: &Resource, namespace: &str, name: &str) -> String {
    let key = ObjectKey::new(&resource.group, &resource.kind, "", name);
    if !resource.namespaced {
        return format!("{key} does not exist{}", similar_object(client, resource, "", name).await);
    }
    // Users without the right to list other namespaces get no hint.
    let everywhere = stored(client, resource, "").await.unwrap_or_default();
    let others = everywhere.iter().filter(|it| object::name(it) == name).map(object::namespace);
    let others: Vec<&str> = others.take(3).collect();
    let hint = if let Some(first) = others.first() {
        format!("; it is in {}: add -n {first}", others.join(", "))
    } else {
        let beside = everywhere.iter().filter(|it| object::namespace(it) == namespace);
        kogge_model::text::suggestion(name, beside.map(object::name))
    };
    format!("{key} is not in namespace {namespace}{hint}")
}

/// Returns the binding of an object, or null if no policy selects it.
async fn binding(client: &Client, key: &ObjectKey) -> Result<Value, Error> {
    for binding in kogge_engine::bindings::keys_for(key) {
        let resource = client.resource(&BINDING.api_version(), &binding.kind).await?;
        let found = or_null(client.get(&resource, &binding.namespace, &binding.name).await)?;
        if kogge_engine::bindings::template_of(&found).as_ref() == Some(key) {
            return Ok(found);
        }
    }
    Ok(Value::Null)
}

/// Returns the bindings of the objects of a Kustomization or a HelmRelease, as far as the user may list them.
pub(super) async fn bindings_of_templates(
    client: &Client,
    owner: &Value,
) -> Result<Vec<ResourceBinding>, Error> {
    let templates: BTreeSet<ObjectKey> = kogge_owners::lineage::inventory(owner).collect();
    let namespaces: BTreeSet<&str> = templates.iter().map(|it| it.namespace.as_str()).collect();
    let mut bindings = Vec::new();
    for namespace in namespaces {
        let kind = if namespace.is_empty() { CLUSTER_BINDING } else { BINDING };
        let listed = super::instances::visible(client, &kind.resource(), namespace, "").await?;
        let typed = listed.iter().filter_map(|it| ResourceBinding::deserialize(it).ok());
        bindings.extend(typed.filter(|it| templates.contains(&it.spec.resource.key())));
    }
    Ok(bindings)
}

/// The number of Clusters that are requested at a time.
const AT_ONCE: usize = 16;

/// Returns the Clusters where an object runs. For a Cluster, returns the object itself.
async fn clusters(client: &Client, found: &Value, binding: &Value) -> Result<Vec<Value>, Error> {
    let resource = served(client, CLUSTER).await?;
    // The explanation reports a binding that cannot be read.
    let binding = ResourceBinding::deserialize(binding).unwrap_or_default();
    let read = async |name: String| match client.get(&resource, "", &name).await {
        // A user with the right to read the object may have no right to read Clusters.
        Err(error) if error.is_forbidden() => Ok(Value::Null),
        cluster => or_null(cluster),
    };
    let names = binding.status.aggregated_status.into_iter().map(|it| it.cluster_name);
    let mut clusters: Vec<Value> =
        stream::iter(names).map(read).buffered(AT_ONCE).try_collect().await?;
    if ObjectKey::of(found).kind == resource.kind {
        clusters.push(found.clone());
    }
    Ok(clusters)
}

/// Returns the Kustomization that created an object, or null.
async fn source(client: &Client, found: &Value) -> Result<Value, Error> {
    let label = |key| object::label(found, key);
    let (Some(name), Some(namespace)) = (label(KUSTOMIZATION_NAME), label(KUSTOMIZATION_NAMESPACE))
    else {
        return Ok(Value::Null);
    };
    let resource = served(client, KUSTOMIZATION).await?;
    match client.get(&resource, namespace, name).await {
        // The Kustomization is often in a namespace that only admins may read.
        Err(error) if error.is_forbidden() => Ok(Value::Null),
        source => or_null(source),
    }
}

/// Returns the events of an object, the newest first.
pub(super) async fn events(client: &Client, key: &ObjectKey) -> Result<Vec<Value>, Error> {
    let resource = Resource::events();
    let namespace = if key.namespace.is_empty() { "default" } else { &key.namespace };
    let mut events = stored(client, &resource, namespace).await?;
    events.retain(|event| {
        let involved = &event["involvedObject"];
        involved["kind"] == key.kind.as_str() && involved["name"] == key.name.as_str()
    });
    // Timestamps have a resolution of one second, so the resource version decides between equal
    // ones.
    let revision = |it: &Value| object::resource_version(it).parse::<u64>().unwrap_or(0);
    events.sort_by_key(|it| (object::text(it, "/lastTimestamp").to_owned(), revision(it)));
    events.reverse();
    Ok(events)
}

pub(super) fn or_null(found: Result<Value, Error>) -> Result<Value, Error> {
    match found {
        Err(error) if error.is_not_found() => Ok(Value::Null),
        other => other,
    }
}
