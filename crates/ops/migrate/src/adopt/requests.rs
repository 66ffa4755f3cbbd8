//! Requests for objects of any kind, many at a time.

use std::{collections::BTreeSet, time::Duration};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use kogge_client::{
    Client, Error, Fault,
    command_error::{Result, refuse},
};
use kogge_model::{Resource, object};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

/// The field manager of this command's writes.
pub const MANAGER: &str = "kogge-adopt";

/// The label of the objects that the takeover has suspended or scaled to zero on a cluster.
pub const STOPPED: &str = "kogge.dev/stopped";

const CONCURRENCY: usize = 16;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const TIME_LIMIT: Duration = Duration::from_mins(2);

/// Runs requests concurrently, until one fails. The results keep their order.
pub async fn all<T, E>(
    requests: impl Iterator<Item = impl Future<Output = Result<T, E>>>,
) -> Result<Vec<T>, E> {
    stream::iter(requests).buffered(CONCURRENCY).try_collect().await
}

pub async fn resource_of(client: &Client, like: &Value) -> Result<Resource, Error> {
    client.resource(object::text(like, "/apiVersion"), object::text(like, "/kind")).await
}

/// Returns the kinds of a server with lasting objects, each in its preferred version.
pub async fn stored_kinds(client: &Client) -> Result<Vec<Resource>, Error> {
    let mut kinds = client.discover().await?;
    let mut seen = BTreeSet::new();
    // The server lists the preferred version first.
    kinds.retain(|it| !is_transient(it) && seen.insert((it.group.clone(), it.kind.clone())));
    Ok(kinds)
}

fn is_transient(kind: &Resource) -> bool {
    kind.group.ends_with("metrics.k8s.io")
        || matches!(
            (kind.group.as_str(), kind.kind.as_str()),
            ("" | "events.k8s.io", "Event" | "ComponentStatus") | ("coordination.k8s.io", _)
        )
}

/// Reads the object with the kind and the name of `like`. `None` if it or its kind does not exist.
pub async fn find(client: &Client, like: &Value) -> Result<Option<Value>, Error> {
    let found = async {
        let resource = resource_of(client, like).await?;
        client.get(&resource, object::namespace(like), object::name(like)).await
    };
    match found.await {
        Err(Error { fault: Fault::NotFound(_) | Fault::NoSuchKind { .. }, .. }) => Ok(None),
        found => found.map(Some),
    }
}

/// Sends a merge patch for the object with the kind and the name of `like`.
pub async fn merge(client: &Client, like: &Value, mut patch: Value) -> Result<(), Error> {
    for field in ["name", "namespace"] {
        patch["metadata"][field] = like["metadata"][field].clone();
    }
    client.merge_as(&resource_of(client, like).await?, &patch, MANAGER).await.map(drop)
}

/// Creates an object. `query` holds further options of the request.
pub async fn create(client: &Client, new: &Value, query: &str) -> Result<(), Error> {
    let path = resource_of(client, new).await?.path(object::namespace(new), None);
    let path = format!("{path}?fieldManager={MANAGER}&{query}");
    client.post_bytes(&path, new.to_string().into_bytes()).await.map(drop)
}

/// Repeats a check until it passes. `failure` is the error after the time limit.
pub async fn wait(failure: &str, check: impl AsyncFn() -> Result<bool, Error>) -> Result<()> {
    let deadline = Instant::now() + TIME_LIMIT;
    while !check().await? {
        if deadline < Instant::now() {
            return refuse(failure);
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Returns when a controller has no pods.
pub async fn scale_down(cluster: &Client, controller: &Value) -> Result<()> {
    if controller["spec"]["replicas"] != 0 {
        let patch = json!({"metadata": {"labels": {STOPPED: "true"}}, "spec": {"replicas": 0}});
        merge(cluster, controller, patch).await?;
    }
    let has_no_pods = |deployment: Value| {
        let count = |field| object::number(&deployment["status"], field).unwrap_or_default();
        count("/replicas") + count("/terminatingReplicas") == 0
    };
    let failure = format!("{} still has pods", object::name(controller));
    wait(&failure, async || Ok(find(cluster, controller).await?.is_none_or(has_no_pods))).await
}
