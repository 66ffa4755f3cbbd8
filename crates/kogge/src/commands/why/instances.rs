//! Reads a parent, an instance, or the instances that have applied an object.

use std::collections::BTreeMap;

use kogge_api::{
    flux::{INSTANCE_OF, Instance},
    kind::{CLUSTER, HELM_RELEASE, KUSTOMIZATION},
};
use kogge_client::{Client, Error};
use kogge_flux::stages::top_parent;
use kogge_model::{ObjectKey, Resource, object, well_known::CLUSTER_LABEL};
use kogge_sync::inventory::Id;
use kogge_why::instances::{Observed, Subject, is_parent};
use serde_json::Value;

use super::read::{events, or_null};

/// The object as the user has named it.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub kind: &'a str,
    /// The plain name, or `NAME.CLUSTER`.
    pub name: &'a str,
    pub namespace: &'a str,
}

/// Returns `None` for an object without instances. `resource` is `None` if only clusters have the
/// kind.
pub(super) async fn read(
    client: &Client,
    resource: Option<&Resource>,
    wanted: Wanted<'_>,
) -> Result<Option<Observed>, Error> {
    let found = match resource {
        Some(it) => {
            let namespace = if it.namespaced { wanted.namespace } else { "" };
            // The reading of a template reports the error.
            let Ok(found) = or_null(client.get(it, namespace, wanted.name).await) else {
                return Ok(None);
            };
            found
        }
        None => Value::Null,
    };
    let is_flux = |it: &&Resource| kogge_owners::kinds::is_served(&it.group, &it.kind);
    let mut owners = BTreeMap::new();
    let chosen = if let Some(resource) = resource.filter(is_flux) {
        of_flux(client, resource, wanted, found).await?
    } else if found.is_null() || object::label(&found, CLUSTER_LABEL).is_some() {
        owners = all_owners(client, wanted.namespace).await?;
        match of_applied(&owners, resource, wanted) {
            None => of_viewed(client, resource, wanted).await?,
            chosen => chosen,
        }
    } else {
        None
    };
    let Some((key, subject, instances)) = chosen else { return Ok(None) };
    let clusters = visible(client, &CLUSTER.resource(), "", "").await?;
    let unready = clusters.iter().filter(|it| !object::is_ready(it));
    let unready = unready.map(|it| object::name(it).to_owned()).collect();
    let is_on_hub = !matches!(subject, Subject::Applied(_) | Subject::Viewed(_));
    let events = if is_on_hub { events(client, &key).await? } else { Vec::new() };
    let above: Vec<_> = instances.iter().filter_map(|it| top_parent(it, &owners)).collect();
    let parents = above.iter().filter_map(|it| owners.remove(it)).collect();
    Ok(Some(Observed { key, subject, instances, parents, unready, events }))
}

type Chosen = Option<(ObjectKey, Subject, Vec<Value>)>;

/// `found` is null if the hub has no object of this name.
async fn of_flux(
    client: &Client,
    resource: &Resource,
    wanted: Wanted<'_>,
    found: Value,
) -> Result<Chosen, Error> {
    let key = ObjectKey::new(&resource.group, &resource.kind, wanted.namespace, wanted.name);
    if Instance::of(&found).is_some() {
        return Ok(Some((key, Subject::Instances, vec![found])));
    }
    if is_parent(&found) {
        let mut all = client.list(resource, wanted.namespace, CLUSTER_LABEL).await?;
        all.retain(|it| object::annotation(it, INSTANCE_OF) == Some(wanted.name));
        return Ok(Some((key, Subject::Parent(found), all)));
    }
    if !found.is_null() {
        return Ok(None);
    }
    let mut all = visible(client, resource, wanted.namespace, CLUSTER_LABEL).await?;
    all.retain(|stored| Instance::of(stored).is_some_and(|it| it.name == wanted.name));
    Ok((!all.is_empty()).then_some((key, Subject::Instances, all)))
}

/// A user who may not list all instances gets those of one namespace.
async fn all_owners(client: &Client, namespace: &str) -> Result<BTreeMap<ObjectKey, Value>, Error> {
    let mut owners = BTreeMap::new();
    for kind in [HELM_RELEASE, KUSTOMIZATION] {
        let mut all = visible(client, &kind.resource(), "", "").await?;
        if all.is_empty() {
            all = visible(client, &kind.resource(), namespace, "").await?;
        }
        owners.extend(all.into_iter().map(|it| (ObjectKey::of(&it), it)));
    }
    Ok(owners)
}

/// Searches the inventories.
fn of_applied(
    all: &BTreeMap<ObjectKey, Value>,
    resource: Option<&Resource>,
    wanted: Wanted<'_>,
) -> Chosen {
    let mut key = None;
    let mut owners = Vec::new();
    for instance in all.values() {
        if let Some(id) = entry(instance, resource, wanted) {
            key = Some((ObjectKey::new(&id.group, &id.kind, &id.namespace, wanted.name), id));
            owners.push(instance.clone());
        }
    }
    key.map(|(key, id)| (key, Subject::Applied(id.to_string()), owners))
}

async fn of_viewed(
    client: &Client,
    resource: Option<&Resource>,
    wanted: Wanted<'_>,
) -> Result<Chosen, Error> {
    // A list of pods or events would contact all clusters, and instances add none.
    let may_have = |it: &&Resource| it.namespaced && (!it.group.is_empty() || it.kind == "Service");
    let Some(resource) = resource.filter(may_have) else { return Ok(None) };
    let all = super::viewed::read(client, resource, wanted).await?;
    let key = ObjectKey::new(&resource.group, &resource.kind, wanted.namespace, wanted.name);
    Ok((!all.is_empty()).then_some((key, Subject::Viewed(all), Vec::new())))
}

fn entry(instance: &Value, resource: Option<&Resource>, wanted: Wanted<'_>) -> Option<Id> {
    let cluster = Instance::of(instance)?.cluster;
    let has_kind = |id: &Id| match resource {
        Some(it) => it.group == id.group && it.kind == id.kind,
        None => [id.kind.clone(), format!("{}.{}", id.kind, id.group)]
            .iter()
            .any(|it| it.eq_ignore_ascii_case(wanted.kind)),
    };
    // During a first install only the agent's report has the workloads.
    let lists = ["/status/inventory/entries", "/status/workloads"];
    let entries = lists.into_iter().flat_map(|it| object::items(instance, it));
    entries.filter_map(|it| Id::parse(object::text(it, "/id"))).find(|id| {
        ["", wanted.namespace].contains(&id.namespace.as_str())
            && (id.name == wanted.name || Instance::name_on_hub(&id.name, cluster) == wanted.name)
            && has_kind(id)
    })
}

/// The list is empty if the user may not read it, or if the hub leaves the kind to clusters.
pub(super) async fn visible(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    labels: &str,
) -> Result<Vec<Value>, Error> {
    match client.list(resource, namespace, labels).await {
        Err(error) if error.is_forbidden() || error.is_not_found() => Ok(Vec::new()),
        listed => listed,
    }
}
