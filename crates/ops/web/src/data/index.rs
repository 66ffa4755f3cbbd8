//! The names of all objects, for the search. An index exists only while somebody searches.
//!
//! A task lists the names at intervals. It would otherwise need a watch for each kind and cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use http::{Request, header::ACCEPT};
use kogge_api::kind;
use kogge_client::{Client, encode, watch::METADATA_LIST};
use kogge_model::Resource;
use serde::Deserialize;
use serde_json::Value;
use tokio::{
    sync::watch::{Receiver, Sender},
    time::{Instant, sleep, timeout_at},
};

use super::{Visit, api, visit::FIRST_WAIT};
use crate::{problem::Result, text};

/// The shortest times between two listings. An unused index ends after [`IDLE`].
const HUB_REFRESH: Duration = Duration::from_secs(5);
const CLUSTER_REFRESH: Duration = Duration::from_secs(30);
const IDLE: Duration = Duration::from_secs(20);

const CLUSTERS_AT_ONCE: usize = 16;
const KINDS_AT_ONCE: usize = 4;

/// The hub's lists of these kinds already contain the objects of all clusters.
const IN_FLEET_VIEW: [&str; 5] =
    ["Pod", "Node", "ReplicaSet", "ControllerRevision", "EndpointSlice"];
/// Kinds whose names only repeat those of other objects.
const DERIVED: [&str; 6] =
    ["Event", "PodMetrics", "NodeMetrics", "Work", "ResourceBinding", "ClusterResourceBinding"];

#[derive(Clone, Default)]
pub struct Index {
    /// By cluster. The hub has an empty name.
    pub places: BTreeMap<String, Result<Arc<Vec<Names>>>>,
    pub is_complete: bool,
    started: Option<Instant>,
}

/// The objects of one kind.
pub struct Names {
    pub resource: Resource,
    pub objects: Vec<Name>,
}

#[derive(Deserialize)]
pub struct Name {
    #[serde(default)]
    pub namespace: String,
    pub name: String,
}

/// Returns the objects of the hub and of the fleet view that the user may list.
pub async fn of_hub(visit: &Visit) -> Result<Index> {
    let mut lists = Vec::new();
    for resource in
        searched(api::with_timeout(async { Ok(visit.client().discover().await?) }).await?)
    {
        // The hub of a trial is a detail of the console, so its own objects are no results.
        if visit.trial().is_some() && !is_in_fleet_view(&resource) {
            continue;
        }
        lists.extend(
            visit.namespaces(&resource).await?.into_iter().map(|it| (resource.clone(), it)),
        );
    }
    // The cache key includes the user's rights.
    let name = text::hash(&format!("{lists:?}"));
    let client = visit.client().clone();
    let list = move |_| list_all(client.clone(), lists.clone());
    let fill = |it| refresh(vec![String::new()], list, HUB_REFRESH, it);
    Ok(read(visit, visit.viewer.cache.subscribe(name, IDLE, fill)).await)
}

/// Returns the other objects of these clusters. `kind` is empty, or a name that kubectl accepts.
pub async fn of_clusters(visit: &Visit, mut clusters: Vec<String>, kind: &str) -> Result<Index> {
    let rights = visit.rights("").await?;
    clusters.retain(|it| rights.allow("get", &kind::CLUSTER.resource(), &format!("{it}/proxy")));
    let name = text::hash(&format!("{kind} {clusters:?}"));
    let hub = visit.client().clone();
    let kind = kind.to_owned();
    let list =
        move |it: String| list_cluster(kogge_client::through_hub(&hub, &it, |_| ()), kind.clone());
    let fill = |it| refresh(clusters, list, CLUSTER_REFRESH, it);
    Ok(read(visit, visit.viewer.cache.subscribe(name, IDLE, fill)).await)
}

pub fn is_in_fleet_view(resource: &Resource) -> bool {
    is_builtin(resource) && IN_FLEET_VIEW.contains(&resource.kind.as_str())
}

fn is_builtin(resource: &Resource) -> bool {
    let group = &resource.group;
    !group.contains('.') || group.ends_with(".k8s.io") || group == kind::WORK.group
}

async fn read(visit: &Visit, mut index: Receiver<Index>) -> Index {
    visit.follow(&index);
    let deadline = index.borrow().started.unwrap_or_else(Instant::now) + FIRST_WAIT;
    let _ = timeout_at(deadline, index.wait_for(|it| it.is_complete)).await;
    index.borrow().clone()
}

async fn refresh<F: Future<Output = Result<Vec<Names>>>>(
    places: Vec<String>,
    list: impl Fn(String) -> F,
    pause: Duration,
    index: Sender<Index>,
) {
    loop {
        let started = Instant::now();
        index.send_modify(|it| it.started = Some(started));
        let update = |place: String| async {
            let names = api::with_timeout(list(place.clone())).await.map(Arc::new);
            index.send_modify(|it| drop(it.places.insert(place, names)));
        };
        stream::iter(places.clone()).for_each_concurrent(CLUSTERS_AT_ONCE, update).await;
        index.send_modify(|it| it.is_complete = true);
        // A large fleet spends at most a twentieth of its time on one index.
        sleep(pause.max(started.elapsed() * 20)).await;
    }
}

async fn list_cluster(client: Client, kind: String) -> Result<Vec<Names>> {
    let mut resources = match kind.as_str() {
        "" => searched(client.discover().await?),
        kind => client.resource_named(kind).await?.into_iter().collect(),
    };
    resources.retain(|it| !is_in_fleet_view(it));
    list_all(client, resources.into_iter().map(|it| (it, String::new())).collect()).await
}

/// Returns the preferred version of each kind that is worth a search.
fn searched(mut resources: Vec<Resource>) -> Vec<Resource> {
    let mut seen = BTreeSet::new();
    resources.retain(|it| !(is_builtin(it) && DERIVED.contains(&it.kind.as_str())));
    resources.retain(|it| seen.insert((it.group.clone(), it.kind.clone())));
    resources
}

/// Fails only if all lists fail: a cluster often has one broken aggregated API.
async fn list_all(client: Client, lists: Vec<(Resource, String)>) -> Result<Vec<Names>> {
    let lists =
        stream::iter(lists).map(|(resource, namespace)| list(client.clone(), resource, namespace));
    let results: Vec<Result<Names>> = lists.buffered(KINDS_AT_ONCE).collect().await;
    if results.iter().all(Result::is_err) {
        return results.into_iter().collect();
    }
    Ok(results.into_iter().flatten().collect())
}

#[derive(Default, Deserialize)]
struct List {
    metadata: Value,
    items: Option<Vec<Item>>,
}

#[derive(Deserialize)]
struct Item {
    metadata: Name,
}

async fn list(client: Client, resource: Resource, namespace: String) -> Result<Names> {
    let path = api::path(&resource, &namespace, "");
    let mut objects = Vec::new();
    let mut next = String::new();
    loop {
        let request = Request::get(format!("{path}?limit=2000&continue={next}"))
            .header(ACCEPT, METADATA_LIST);
        let page: List = api::send(&client, request, &Value::Null).await?.into_body();
        objects.extend(page.items.into_iter().flatten().map(|it| it.metadata));
        next = encode(page.metadata["continue"].as_str().unwrap_or_default());
        if next.is_empty() {
            return Ok(Names { resource, objects });
        }
    }
}
