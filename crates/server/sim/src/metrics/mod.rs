//! `metrics.k8s.io` for simulated pods and nodes, computed for each request.
//!
//! Reading order: `usage` (the figures), this file (the API), `service` (its registration with a
//! real API server).

mod service;
mod usage;

use http::request::Parts;
use kogge_apiserver::{
    RequestInfo,
    resource_metrics::{GROUP, VERSION},
    status::Failure,
};
use kogge_client::Error;
use kogge_model::{FieldSelector, Resource, Selector, names, object};
use serde_json::{Value, json};

pub use self::service::{register_metrics, unregister_metrics};
use crate::{config::NodesConfig, kubelet::SimulatedNodes, query::Query};

pub(crate) struct Metrics<'a> {
    pub config: &'a NodesConfig,
    pub nodes: &'a SimulatedNodes,
}

impl Metrics<'_> {
    /// Returns the PodMetrics or NodeMetrics in the namespace of a request. A node whose kubelet
    /// has stopped has none.
    pub async fn list(&self, info: &RequestInfo, selector: &str) -> Result<Vec<Value>, Failure> {
        let now = (self.config.now)();
        if info.resource == "pods" {
            let namespace = info.namespace.as_deref().unwrap_or_default();
            let pods = self.running_pods(namespace, selector).await?;
            return Ok(pods.iter().map(|it| usage::pod_metrics(it, now)).collect());
        }
        let nodes = self.config.client.list(&Resource::nodes(), "", selector).await;
        let mut nodes = nodes.map_err(|it| failure(&it))?;
        nodes.retain(|it| self.nodes.is_running(object::name(it), &self.config.faults));
        Ok(usage::node_metrics(&nodes, &self.running_pods("", "").await?, now))
    }

    async fn running_pods(&self, namespace: &str, selector: &str) -> Result<Vec<Value>, Failure> {
        let pods = self.config.client.list(&Resource::pods(), namespace, selector).await;
        let mut pods = pods.map_err(|it| failure(&it))?;
        pods.retain(|pod| {
            let node = object::text(pod, "/spec/nodeName");
            pod["status"]["phase"] == "Running" && self.nodes.is_running(node, &self.config.faults)
        });
        Ok(pods)
    }
}

fn failure(error: &Error) -> Failure {
    Failure::internal(error.chain())
}

/// Answers a request that a real API server has passed on.
pub(crate) async fn answer(metrics: &Metrics<'_>, request: &Parts) -> Result<Value, Failure> {
    let path = request.uri.path();
    let query = Query::of(&request.uri);
    let info = RequestInfo::parse(&request.method, path, query.flag("watch")?);
    if !matches!(info.verb.as_str(), "get" | "list") {
        return Err(Failure::method_not_allowed());
    }
    if path.trim_end_matches('/') == format!("/apis/{GROUP}/{VERSION}") {
        return Ok(discovery());
    }
    let kind = match [&info.group, &info.version, &info.resource, &info.subresource].map(|it| &**it)
    {
        [GROUP, VERSION, "pods", ""] if info.namespace.is_some() || info.name.is_none() => {
            "PodMetricsList"
        }
        [GROUP, VERSION, "nodes", ""] if info.namespace.is_none() => "NodeMetricsList",
        _ => return Err(Failure::no_such_resource()),
    };
    info.namespace.as_deref().map_or(Ok(()), names::dns_label).map_err(Failure::bad_request)?;
    let labels = query.text("labelSelector");
    Selector::parse(labels).map_err(|it| Failure::bad_request(format!("labelSelector: {it}")))?;
    let fields = field_selector(&query)?;
    let mut items = metrics.list(&info, labels).await?;
    items.retain(|it| fields.matches(it));
    let Some(name) = &info.name else {
        let version = format!("{GROUP}/{VERSION}");
        return Ok(json!({"apiVersion": version, "kind": kind, "metadata": {}, "items": items}));
    };
    let found = items.into_iter().find(|it| object::name(it) == name);
    found.ok_or_else(|| Failure::not_found(GROUP, &info.resource, name))
}

fn field_selector(query: &Query) -> Result<FieldSelector, Failure> {
    let is_known = |field: &str| matches!(field, "metadata.name" | "metadata.namespace");
    FieldSelector::parse(query.text("fieldSelector"))
        .ok()
        .filter(|it| it.0.iter().all(|(field, ..)| is_known(field)))
        .ok_or_else(|| {
            query.invalid("fieldSelector", "a selector of metadata.name and metadata.namespace")
        })
}

fn discovery() -> Value {
    let resource = |name: &str, kind: &str| {
        json!({"name": name, "singularName": "", "kind": kind, "namespaced": name == "pods",
            "verbs": ["get", "list"]})
    };
    json!({
        "apiVersion": "v1", "kind": "APIResourceList", "groupVersion": format!("{GROUP}/{VERSION}"),
        "resources": [resource("nodes", "NodeMetrics"), resource("pods", "PodMetrics")],
    })
}
