//! Reads the pods of a workload and their metrics from one cluster, with the agent's rights.

use std::time::Duration;

use kogge_api::scaling::{DescribedObject, HpaMetric};
use kogge_apiserver::{selector_text, status::Failure};
use kogge_client::encode;
use kogge_model::Resource;
use kogge_view::{
    access::ClusterApi,
    view::responses::{self, MAX_PAGE, Page},
};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    decide::NO_EXTERNAL,
    metric::Metric,
    pods::{Pod, Reading, Samples, sample},
};

/// The time limit of a request. It is a third of the time between two decisions.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct Query<'a> {
    pub namespace: &'a str,
    pub selector: &'a str,
    pub metrics: &'a [HpaMetric],
    /// Finds the resource of an API version and a kind.
    pub resource: &'a (dyn Fn(&str, &str) -> Result<Resource, String> + Sync),
}

impl Query<'_> {
    pub async fn read(&self, api: &ClusterApi) -> Result<Reading, String> {
        // With version 0 the cluster answers from its watch cache.
        let path = format!("/api/v1/{}&resourceVersion=0", self.pods(""));
        let pods = list(api, &path, Pod::of).await.map_err(|it| it.message)?;
        if pods.is_empty() {
            let why = format!("cluster {} has no pods of the target", api.name);
            return Ok(Reading { pods, metrics: vec![Err(why); self.metrics.len()] });
        }
        let mut metrics = Vec::new();
        for metric in self.metrics {
            metrics.push(self.samples(api, Metric::of(metric)).await);
        }
        Ok(Reading { pods, metrics })
    }

    async fn samples(&self, api: &ClusterApi, metric: Metric<'_>) -> Result<Samples, String> {
        let cluster = &api.name;
        let name = metric.name();
        for path in self.paths(metric)? {
            match list(api, &path, |it| sample(metric, it)).await {
                Ok(found) if found.is_empty() => {
                    return Err(format!("cluster {cluster} has no samples of {name}"));
                }
                Ok(found) => return Ok(found.into_iter().collect()),
                Err(failure) if failure.code == 404 => {}
                Err(failure) => return Err(failure.message),
            }
        }
        let server = if metric.is_resource() { "metrics-server" } else { "custom metrics adapter" };
        Err(format!("cluster {cluster} does not serve the metric {name}; check its {server}"))
    }

    /// The path of a metric in each version of its API, the newest first.
    fn paths(&self, metric: Metric<'_>) -> Result<Vec<String>, String> {
        if metric.is_external() {
            return Err(NO_EXTERNAL.to_owned());
        }
        if metric.is_resource() {
            return Ok(vec![format!("/apis/metrics.k8s.io/v1beta1/{}", self.pods(""))]);
        }
        let name = segment(metric.name())?;
        let path = if metric.is_object() {
            let object = self.object(metric.described_object())?;
            format!("namespaces/{}/{object}/{name}?", self.namespace)
        } else {
            self.pods(&format!("/*/{name}")) + "&"
        };
        let series = encode(&metric.selector().map(selector_text).unwrap_or_default());
        let of_version =
            |it| format!("/apis/custom.metrics.k8s.io/{it}/{path}metricLabelSelector={series}");
        Ok(["v1beta2", "v1beta1"].map(of_version).into())
    }

    fn pods(&self, suffix: &str) -> String {
        format!(
            "namespaces/{}/pods{suffix}?labelSelector={}",
            self.namespace,
            encode(self.selector)
        )
    }

    /// The path of an object below its namespace. A Namespace is always the autoscaler's own.
    fn object(&self, described: Option<&DescribedObject>) -> Result<String, String> {
        let DescribedObject { api_version, kind, name } = described.cloned().unwrap_or_default();
        let version = api_version.as_deref().unwrap_or("v1").trim_start_matches('/');
        let Resource { group, plural, .. } = (self.resource)(version, &kind.unwrap_or_default())?;
        let name = segment(&name.unwrap_or_default())?;
        Ok(match (group.as_str(), plural.as_str()) {
            ("", "namespaces") => "metrics".to_owned(),
            ("", _) => format!("{plural}/{name}"),
            _ => format!("{plural}.{group}/{name}"),
        })
    }
}

/// Repeats a check of the schema, since an older release stored objects with any schema.
fn segment(name: &str) -> Result<String, String> {
    if name.contains(['/', '%']) || name.trim_matches('.').is_empty() {
        return Err(format!("{name:?} is not a valid name"));
    }
    Ok(encode(name))
}

async fn list<T>(
    api: &ClusterApi,
    path: &str,
    read: impl Fn(&Value) -> Option<T>,
) -> Result<Vec<T>, Failure> {
    let json = timeout(PATIENCE, responses::get(api, path, MAX_PAGE)).await;
    let json = json.map_err(|_| api.too_slow(PATIENCE))??;
    let mut found = Vec::new();
    for item in responses::parse::<Page>(api, &json)?.items.into_iter().flatten() {
        found.extend(read(&responses::parse(api, item.get().as_bytes())?));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use std::{convert::Infallible, sync::Arc};

    use http::{Request, Response};
    use kogge_api::fleet::Cluster;
    use kogge_apiserver::{Body, response};
    use kogge_client::forward::ResponseBody;
    use kogge_view::access::ClusterApis;
    use serde_json::json;

    use super::*;

    /// A cluster with one pod, and an adapter that serves only the older version.
    async fn answer(request: Request<ResponseBody>) -> Result<Response<Body>, Infallible> {
        let uri = request.uri().to_string();
        let value = match uri.trim_start_matches("/apis/custom.metrics.k8s.io/v1beta1/namespaces/")
        {
            "/api/v1/namespaces/shop/pods?labelSelector=app%3Dweb&resourceVersion=0" => "",
            "shop/pods/*/rate?labelSelector=app%3Dweb&metricLabelSelector=verb%3DGET" => "1",
            "shop/ingresses.networking.k8s.io/door/rate?metricLabelSelector=" => "2",
            "shop/metrics/rate?metricLabelSelector=" => "3",
            it if it.contains("slow") => std::future::pending().await,
            _ => return Ok(response::json(404, &json!({}), false)),
        };
        let item = json!({"describedObject": {"name": "a"}, "value": value});
        Ok(response::json(200, &json!({"items": [item]}), false))
    }

    async fn check(metric: Value, want: Result<i128, &str>) {
        let apis = ClusterApis::new(Arc::new(|_, _| None));
        apis.update("eu", Some(&Cluster::default()));
        let api = apis.get("eu").unwrap();
        let _connection = api.connect(kogge_client::from_service(tower::service_fn(answer)));
        let ingresses = Resource::new("networking.k8s.io", "v1", "Ingress", "ingresses", true);
        let resource = |_: &str, kind: &str| {
            Ok(if kind == "Ingress" { ingresses.clone() } else { Resource::namespaces() })
        };
        let metrics = &[serde_json::from_value::<HpaMetric>(metric).unwrap()];
        let query = Query { namespace: "shop", selector: "app=web", metrics, resource: &resource };
        let samples = query.read(&api).await.unwrap().metrics.remove(0);
        assert_eq!(samples.map(|it| it["a"].value), want.map_err(str::to_owned));
    }

    fn of_pods(name: &str) -> Value {
        let metric = json!({"name": name, "selector": {"matchLabels": {"verb": "GET"}}});
        json!({"type": "Pods", "pods": {"metric": metric}})
    }

    #[tokio::test]
    async fn custom_metrics_are_read_in_the_own_namespace() {
        check(of_pods("rate"), Ok(1000)).await;
        for (kind, want) in [("Ingress", 2000), ("Namespace", 3000)] {
            let described = json!({"kind": kind, "name": "door"});
            let source = json!({"metric": {"name": "rate"}, "describedObject": described});
            check(json!({"type": "Object", "object": source}), Ok(want)).await;
        }
        check(of_pods(".."), Err("\"..\" is not a valid name")).await;
    }

    #[tokio::test(start_paused = true)]
    async fn failures_name_the_cluster() {
        check(of_pods("slow"), Err("cluster eu did not answer within 5 s")).await;
        let cpu = json!({"type": "Resource", "resource": {"name": "cpu"}});
        check(cpu, Err("cluster eu does not serve the metric cpu; check its metrics-server")).await;
    }
}
