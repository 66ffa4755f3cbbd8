//! Merges `metrics.k8s.io` of the clusters. Metrics cannot be watched, so each list asks them all.

use std::sync::Arc;

use futures::{StreamExt as _, future::join_all};
use http_body_util::BodyExt as _;
use kogge_apiserver::{Encoded, Resource, status::Failure};
use kogge_model::chain;
use tokio::time::timeout;

use super::{
    budget::{Budget, Lease},
    mirrors::PATIENCE,
    responses::{self, MAX_PAGE, Page},
};
use crate::access::ClusterApi;

/// Returns the metrics, and a warning for each cluster that has sent none.
pub(super) async fn list(
    resource: &Resource,
    namespace: Option<&str>,
    clusters: &[Arc<ClusterApi>],
    budget: &Budget,
) -> (Vec<Encoded>, Vec<(String, String)>) {
    let path = responses::collection(resource, namespace);
    let requests = clusters.iter().map(|api| timeout(PATIENCE, receive(api, &path, budget)));
    let mut objects = Vec::new();
    let mut warnings = Vec::new();
    let mut leases = Vec::new();
    for (api, response) in clusters.iter().zip(join_all(requests).await) {
        let response = response.unwrap_or_else(|_| Err(api.too_slow(PATIENCE)));
        match response.and_then(|(json, lease)| Ok((parse(api, resource, &json, &lease)?, lease))) {
            Ok((found, lease)) => {
                objects.extend(found);
                leases.push(lease);
            }
            Err(failure) => warnings.push((api.name.clone(), warning(api, failure))),
        }
    }
    drop(leases);
    (objects, warnings)
}

async fn receive(
    api: &ClusterApi,
    path: &str,
    budget: &Budget,
) -> Result<(Vec<u8>, Lease), Failure> {
    let mut chunks = responses::success(api, api.read(path).await?).await?.into_data_stream();
    let mut json = Vec::new();
    let lease = budget.lease(&api.name);
    while let Some(chunk) = chunks.next().await {
        json.extend_from_slice(&chunk.map_err(|it| api.unavailable(&chain(&it)))?);
        lease.set(json.len())?;
        if json.len() > MAX_PAGE {
            return Err(api.too_large(MAX_PAGE));
        }
    }
    Ok((json, lease))
}

fn parse(
    api: &ClusterApi,
    resource: &Resource,
    json: &[u8],
    lease: &Lease,
) -> Result<Vec<Encoded>, Failure> {
    let mut bytes = json.len();
    let items = responses::parse::<Page>(api, json)?.items.into_iter().flatten();
    let encoded = items.map(|item| {
        let item =
            Encoded::new(resource, &responses::object(api, resource, item.get().as_bytes())?);
        bytes += item.bytes();
        lease.set(bytes).map(|()| item)
    });
    encoded.collect()
}

fn warning(api: &ClusterApi, failure: Failure) -> String {
    let why = match failure.code {
        404 => format!("cluster {} has no metrics API; install metrics-server there", api.name),
        _ => failure.message,
    };
    format!("some metrics are missing: {why}")
}
