//! The workloads of instances from the fleet view, for a user who may not read the instances.

use std::time::Duration;

use futures::future::{join_all, try_join_all};
use kogge_api::{
    flux::Instance,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_model::{ObjectKey, Resource, well_known::CLUSTER_LABEL};
use kogge_why::{OnCluster, State, instances::of_viewed};
use serde_json::Value;

use super::{Share, Template, pod::without_cluster};
use crate::{
    data::{Query, Row, Visit, api},
    kinds,
    problem::{Optional as _, Result},
};

/// Only a request by name gets the revision and the cause of a fault, and each goes to a cluster.
const MAX_READS: usize = 12;
/// A watch gets no warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

#[derive(PartialEq)]
struct Viewed(Option<(ObjectKey, Share)>);

impl Row for Viewed {
    fn of(live: &Value) -> Self {
        let Template { mut key, images, state, .. } = Template::of(live);
        key.name.truncate(without_cluster(&key.name).len());
        let report = of_viewed(live).map(|it| OnCluster { state, ..it });
        Self(report.map(|it| (key, Share::of_instance(it, images))))
    }
}

/// Empty for a user who may list all instances. `only` selects one workload, whose copies then have
/// their revisions.
pub(super) async fn shares(
    visit: &Visit,
    namespace: &str,
    only: Option<&ObjectKey>,
) -> Result<Vec<(ObjectKey, Share)>> {
    if sees_instances(visit).await? {
        return Ok(Vec::new());
    }
    let query = |it| Query::all(it).namespace(namespace).labels(CLUSTER_LABEL);
    let lists = try_join_all(resources().map(|it| visit.visible::<Viewed>(query(it)))).await?;
    let mut all: Vec<_> = lists.iter().flatten().filter_map(|it| it.0.clone()).collect();
    all.retain(|(key, _)| only.is_none_or(|it| it == key));
    let is_healthy = |share: &Share| share.report.state == State::Healthy;
    all.sort_by_key(|(_, share)| is_healthy(share));
    let wanted = all.iter_mut().filter(|(_, share)| only.is_some() || !is_healthy(share));
    let reads: Vec<_> = wanted.take(MAX_READS).map(|(key, it)| complete(visit, key, it)).collect();
    join_all(reads).await;
    for warning in warnings(visit, namespace).await? {
        let words: Vec<&str> = warning.split([' ', ',', ':']).collect();
        for (_, share) in all.iter_mut().filter(|(_, share)| words.contains(&share.cluster())) {
            share.is_unknown = true;
            share.report.state = State::Unknown;
            share.report.message.clone_from(&warning);
        }
    }
    Ok(all)
}

/// The hub's warnings about clusters that do not answer. Their workloads are outdated, and later
/// missing. Empty for a user who may list all instances.
pub async fn warnings(visit: &Visit, namespace: &str) -> Result<Vec<String>> {
    if sees_instances(visit).await? {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    for resource in resources() {
        let allowed = visit.namespaces(&resource).await?;
        let is_usable = |it: &&String| namespace.is_empty() || it.is_empty() || *it == namespace;
        let Some(scope) = allowed.iter().find(is_usable) else { continue };
        let path =
            format!("{}?limit=1&labelSelector={CLUSTER_LABEL}", api::path(&resource, scope, ""));
        let client = visit.client().clone();
        let name = format!("warnings of {path}");
        let read = move || api::warnings(client.clone(), path.clone());
        all.extend(
            visit.polled(name, WARNING_INTERVAL, read).await.optional()?.unwrap_or_default(),
        );
    }
    Ok(all)
}

fn resources() -> impl Iterator<Item = Resource> {
    kinds::workloads().into_iter().filter(|it| *it != Resource::pods())
}

async fn sees_instances(visit: &Visit) -> Result<bool> {
    let rights = visit.rights("").await?;
    Ok([HELM_RELEASE, KUSTOMIZATION].iter().all(|it| rights.allow("list", &it.resource(), "")))
}

async fn complete(visit: &Visit, key: &ObjectKey, share: &mut Share) {
    let name = Instance::name_on_hub(&key.name, share.cluster());
    let report = match visit.get(&ObjectKey { name, ..key.clone() }).await {
        Ok(live) => of_viewed(&live),
        Err(problem) => Some(OnCluster {
            state: State::Unknown,
            message: problem.message,
            ..share.report.clone()
        }),
    };
    if let Some(report) = report {
        *share = Share::of_instance(report, std::mem::take(&mut share.images));
    }
}
