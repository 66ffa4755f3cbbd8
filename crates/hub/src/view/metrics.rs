//! Merges `metrics.k8s.io` of the clusters. Metrics cannot be watched, so each list asks them all.

use std::sync::Arc;

use futures::future::join_all;
use kogge_apiserver::{Resource, status::Failure};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    mirrors::PATIENCE,
    responses::{self, MAX_PAGE, Page},
};
use crate::access::ClusterApi;

/// Returns the metrics, and a warning for each cluster that has sent none.
pub(super) async fn list(
    resource: &Resource,
    namespace: Option<&str>,
    clusters: &[Arc<ClusterApi>],
) -> (Vec<Value>, Vec<(String, String)>) {
    let path = responses::collection(resource, namespace);
    let requests =
        clusters.iter().map(|api| timeout(PATIENCE, responses::get(api, &path, MAX_PAGE)));
    let (mut objects, mut warnings) = (Vec::new(), Vec::new());
    for (api, response) in clusters.iter().zip(join_all(requests).await) {
        let response = response.unwrap_or_else(|_| Err(api.too_slow(PATIENCE)));
        match response.and_then(|json| parse(api, resource, &json)) {
            Ok(found) => objects.extend(found),
            Err(failure) => warnings.push((api.name.clone(), warning(api, failure))),
        }
    }
    (objects, warnings)
}

fn parse(api: &ClusterApi, resource: &Resource, json: &[u8]) -> Result<Vec<Value>, Failure> {
    let items = responses::parse::<Page>(api, json)?.items.into_iter().flatten();
    items.map(|it| responses::object(api, resource, it.get().as_bytes())).collect()
}

fn warning(api: &ClusterApi, failure: Failure) -> String {
    let why = match failure.code {
        404 => format!("cluster {} has no metrics API; install metrics-server there", api.name),
        _ => failure.message,
    };
    format!("some metrics are missing: {why}")
}
