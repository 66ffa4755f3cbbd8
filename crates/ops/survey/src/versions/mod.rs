//! Reads the uses of deprecated APIs, and the facts for an upgrade plan.
//!
//! It lists only kinds for which a server still serves a deprecated version, since no client can
//! use any other. Each page is reduced to names at once.

mod helm;
mod served;
mod server;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kogge_api::kind;
use kogge_checks::{
    Cluster, Object, Snapshot, Unread,
    upgrade::{self, Observed},
    versions::{self, ApiUse, Apis, Input, Minor, Source, Tables, Usage},
};

use self::server::Server;
use crate::{
    Error, FleetSource, Request,
    contexts::Contexts,
    list::{self, Failure},
};

/// The number of clusters that are read at the same time.
const PARALLEL: usize = 8;

/// Reads the snapshot's clusters and their hub, within its namespace. The result is the snapshot's
/// input. `timeout` limits each response.
pub async fn read(
    source: &FleetSource,
    snapshot: &Snapshot,
    tables: Tables,
    to: Option<Minor>,
    timeout: Duration,
) -> Input {
    let namespace = snapshot.namespace.as_deref().unwrap_or_default();
    let hub = match source {
        FleetSource::Hub(hub) => hub,
        FleetSource::Contexts(contexts) => {
            let clusters = Box::pin(of_contexts(contexts, snapshot, &tables.apis, timeout)).await;
            return Input { tables, to, hub: Usage::default(), clusters };
        }
    };
    let server = Server { client: hub, source: list::Source::Hub, namespace, timeout };
    let each = snapshot.clusters.iter().map(|cluster| {
        let source = list::Source::Cluster(&cluster.name);
        of_cluster(Server { source, ..server }, cluster, &tables.apis)
    });
    let each: Vec<_> = each.collect();
    let clusters = stream::iter(each).buffer_unordered(PARALLEL).collect().await;
    let mut usage = Usage::default();
    objects(server, &tables.apis, Source::Template, &mut usage).await;
    helm::read(server, &tables.apis, &mut usage).await;
    Input { tables, to, hub: usage, clusters }.without_copies()
}

/// Reads the facts for a plan of these clusters, or of all if none is named.
pub async fn observe(
    source: &FleetSource,
    clusters: Vec<String>,
    tables: Tables,
    now: Timestamp,
) -> Result<Observed, Error> {
    let kinds = upgrade::KINDS.into();
    let hub_kinds = upgrade::HUB_KINDS.into();
    let request = Request { kinds, hub_kinds, clusters, ..Request::default() };
    // Only Clusters have the versions, so a plan needs the right to list them.
    let denied = || Error::Clusters(Failure::DeniedByHub);
    let mut snapshot = match crate::read(source, &request, now).await {
        Err(Error::Denied) => return Err(denied()),
        other => other?,
    };
    if snapshot.hub.iter().any(|it| !it.is_readable(kind::CLUSTER)) {
        return Err(denied());
    }
    let input = read(source, &snapshot, tables, None, request.timeout).await;
    snapshot.set_input(input);
    Ok(upgrade::observe(&snapshot))
}

/// Leaves out the contexts with an outage, since no rule runs on them.
async fn of_contexts(
    contexts: &Contexts,
    snapshot: &Snapshot,
    apis: &Apis,
    timeout: Duration,
) -> BTreeMap<String, Usage> {
    let namespace = snapshot.namespace.as_deref().unwrap_or_default();
    let mut clients = Vec::new();
    for cluster in &snapshot.clusters {
        if let Some(context) = contexts.named(&cluster.name).filter(|_| cluster.ready) {
            clients.extend(context.client_that_answered().await.map(|it| (cluster, it)));
        }
    }
    let pass = contexts.progress().begin("Looking for old APIs", clients.len());
    let mut each = Vec::new();
    for (cluster, client) in &clients {
        let server = Server { client, source: list::Source::Direct, namespace, timeout };
        each.push(pass.count(&cluster.name, of_cluster(server, cluster, apis)));
    }
    stream::iter(each).buffer_unordered(PARALLEL).collect().await
}

async fn of_cluster(server: Server<'_>, cluster: &Cluster, apis: &Apis) -> (String, Usage) {
    let mut usage = Usage::default();
    if cluster.ready {
        // The metric comes first, since a list in a deprecated version would set the metric.
        match server.text("/metrics", "get /metrics").await {
            Ok(metrics) => usage.uses.extend(versions::in_metrics(apis, &metrics)),
            Err(unread) => usage.unread.push((Source::Request, unread)),
        }
        objects(server, apis, Source::Object, &mut usage).await;
        helm::read(server, apis, &mut usage).await;
    } else {
        let reason = "The cluster is not ready.".to_owned();
        let unread = Unread { reason, fix: "Run: kogge doctor".to_owned() };
        let sources = [Source::Object, Source::Release, Source::Request];
        usage.unread.extend(sources.map(|it| (it, unread.clone())));
    }
    (cluster.name.clone(), usage)
}

async fn objects(server: Server<'_>, apis: &Apis, source: Source, usage: &mut Usage) {
    let resources = match served::with_retired_version(server, apis).await {
        Ok(resources) => resources,
        Err(unread) => return usage.unread.push((source, unread)),
    };
    let find: fn(&Apis, &Object) -> Vec<ApiUse> =
        if source == Source::Template { versions::in_template } else { versions::in_object };
    for resource in resources.iter().filter(|it| it.namespaced || server.namespace.is_empty()) {
        let listed = server.each(resource, "limit=200", |it| usage.uses.extend(find(apis, it)));
        if let Err(unread) = listed.await {
            usage.unread.push((source, unread));
        }
    }
}
