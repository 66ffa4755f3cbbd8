//! Reads a snapshot: first the fleet's clusters, then their objects and those of the hub.

use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use kogge_api::kind;
use kogge_checks::{Cluster, Route, Snapshot, Target, Unread};
use kogge_client::Client;
use kogge_model::{glob::matches, text};

use crate::contexts::{Contexts, Reached};
use crate::list::{Failure, Source};
use crate::{Error, FleetSource, Request, reader::Reader};

/// The clusters that are read at the same time.
const PARALLEL_CLUSTERS: usize = 8;
const PARALLEL_IN_TRIAL: usize = 3;

/// Reads a snapshot with the rights of the source's user.
pub async fn read(
    source: &FleetSource,
    request: &Request,
    now: Timestamp,
) -> Result<Snapshot, Error> {
    match source {
        FleetSource::Hub(hub) => Box::pin(read_hub(hub, request, now)).await,
        FleetSource::Contexts(contexts) => Box::pin(read_contexts(contexts, request, now)).await,
    }
}

async fn read_contexts(
    contexts: &Contexts,
    request: &Request,
    now: Timestamp,
) -> Result<Snapshot, Error> {
    let reached = contexts.reach(request.timeout).await;
    if reached.is_empty() {
        return Err(Error::OnlyHubs);
    }
    let pass = contexts.progress().begin("Reading objects", reached.len());
    let mut reads = Vec::new();
    for context in contexts.all() {
        let Some(reached) = reached.get(&context.name) else { continue };
        let mut cluster = Cluster::new(&context.name, Target::Cluster);
        cluster.route = Route::Direct(context.own.clone());
        reads.push(pass.count(&context.name, read_context(cluster, reached, request)));
    }
    let saves_memory = contexts.is_trial;
    let parallel = if saves_memory { PARALLEL_IN_TRIAL } else { PARALLEL_CLUSTERS };
    let mut clusters: Vec<Cluster> = stream::iter(reads).buffer_unordered(parallel).collect().await;
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    let namespace = request.namespace.clone();
    let left_out = contexts.all().iter().filter(|it| !reached.contains_key(&it.name));
    let left_out = left_out.map(|it| it.own.name.clone()).collect();
    Ok(Snapshot { now, clusters, namespace, left_out, saves_memory, ..Snapshot::default() })
}

async fn read_context(
    mut cluster: Cluster,
    reached: &Result<Reached, Unread>,
    request: &Request,
) -> Cluster {
    match reached {
        Ok(Reached { client, version }) => {
            cluster.version.clone_from(version);
            Reader { server: client, request }.fill(cluster).await
        }
        Err(outage) => {
            cluster.ready = false;
            cluster.outage = Some(outage.clone());
            cluster.unread.extend(request.kinds.iter().map(|it| (*it, outage.clone())));
            cluster
        }
    }
}

async fn read_hub(hub: &Client, request: &Request, now: Timestamp) -> Result<Snapshot, Error> {
    let reader = Reader { server: hub, request };
    let mut own = Cluster::new("hub", Target::Hub);
    let mut unlisted = None;
    let all = match reader.list(Source::Hub, kind::CLUSTER).await {
        Ok(pages) => {
            own.set_pages(kind::CLUSTER, pages);
            reader.clusters(own.typed())
        }
        Err(denied @ Failure::DeniedByHub) => {
            own.unread.insert(kind::CLUSTER, denied.unread(kind::CLUSTER));
            let is_named = !request.clusters.is_empty() && !request.clusters.concat().contains('*');
            unlisted = (!is_named).then(only_placed_clusters);
            reader.placed_clusters().await?
        }
        Err(failure) => return Err(Error::Clusters(failure)),
    };
    let reads: Vec<_> =
        select(all, &request.clusters)?.into_iter().map(|it| reader.fill(it)).collect();
    let clusters = stream::iter(reads).buffer_unordered(PARALLEL_CLUSTERS).collect::<Vec<_>>();
    let (mut clusters, own) = futures::join!(clusters, reader.fill(own));
    clusters.sort_by(|a, b| a.name.cmp(&b.name));
    reader.mark_departed(&mut clusters).await;
    let namespace = request.namespace.clone();
    Ok(Snapshot { now, clusters, hub: Some(own), namespace, unlisted, ..Snapshot::default() })
}

fn only_placed_clusters() -> Unread {
    Unread {
        reason: "You may not list Clusters, so only those with objects that you can see \
                 were read."
            .to_owned(),
        fix: "Name the clusters with --cluster, or ask an admin for that right.".to_owned(),
    }
}

fn select(mut all: Vec<Cluster>, patterns: &[String]) -> Result<Vec<Cluster>, Error> {
    let names: Vec<&str> = all.iter().map(|it| &*it.name).collect();
    if let Some(pattern) = patterns.iter().find(|it| !names.iter().any(|name| matches(it, name))) {
        let known = if names.is_empty() { "no cluster".to_owned() } else { text::list(&names, 10) };
        let known = format!("you can read {known}");
        let hint = text::suggestion(pattern, names.into_iter());
        return Err(Error::NoSuchCluster { pattern: pattern.clone(), hint, known });
    }
    all.retain(|cluster| {
        patterns.is_empty() || patterns.iter().any(|it| matches(it, &cluster.name))
    });
    Ok(all)
}
