//! Discovery: finds the resource of a kind. The result is cached until a kind is not in it.

use std::{collections::BTreeSet, time::Duration};

use futures::FutureExt as _;
use http::{Method, header};
use kogge_model::Resource;
use serde_json::Value;
use tokio::time::Instant;

use crate::{
    client::{Client, JSON, request},
    error::{Error, Fault},
    kinds::Discovery,
    limits::Size,
    send::in_time,
};

/// The formats of discovery that have all resources in one response. Kubernetes 1.29 has only the
/// second one.
const AGGREGATED: &str = "\
    application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,\
    application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

/// The shortest time between discoveries. An unknown kind may belong to a new CRD, so discovery is
/// repeated. But a thousand objects of a missing kind must not cause a thousand requests.
const DISCOVERY_INTERVAL: Duration = Duration::from_millis(500);

impl Client {
    /// Returns the resource of a kind.
    pub async fn resource(&self, api_version: &str, kind: &str) -> Result<Resource, Error> {
        if let Some(found) = self.kinds.find(api_version, kind) {
            return Ok(found);
        }
        let mut discovered_at = self.kinds.discovered_at.lock().await;
        if discovered_at.is_none_or(|at| at.elapsed() >= DISCOVERY_INTERVAL) {
            self.kinds.replace(self.discovery().await?);
            *discovered_at = Some(Instant::now());
        }
        self.kinds.find(api_version, kind).ok_or_else(|| {
            self.missing_kind(kogge_model::object::group_of(api_version), api_version, kind)
        })
    }

    /// The kinds of an aggregated API that is down are unknown, so their objects must not count as gone.
    fn missing_kind(&self, group: &str, api_version: &str, kind: &str) -> Error {
        let fault = if self.kinds.is_unavailable(group) {
            Fault::Server(format!("the aggregated API {group} is not available"))
        } else {
            Fault::NoSuchKind { api_version: api_version.into(), kind: kind.into() }
        };
        Error::new("find", format!("the resource of {kind}"), fault)
    }

    /// Returns the resource of a kind in the server's preferred version.
    pub async fn resource_of_kind(&self, group: &str, kind: &str) -> Result<Resource, Error> {
        if let Some(found) = self.kinds.find_in_group(group, kind) {
            return Ok(found);
        }
        self.kinds.replace(self.discovery().await?);
        self.kinds.find_in_group(group, kind).ok_or_else(|| self.missing_kind(group, group, kind))
    }

    /// Returns the resource that a user names: by plural, singular, short name or kind, each with
    /// or without the group (`deployments.apps`).
    pub async fn resource_named(&self, name: &str) -> Result<Option<Resource>, Error> {
        Ok(find_by_name(&self.groups().await?.rows, &name.to_lowercase()))
    }

    /// Returns all resources that can be listed, in all versions and in the server's order.
    pub async fn discover(&self) -> Result<Vec<Resource>, Error> {
        Ok(self.discovery().await?.resources)
    }

    /// Like [`Self::discover`], with the groups whose resources are unknown.
    pub async fn discovery(&self) -> Result<Discovery, Error> {
        let Groups { rows, unavailable } = self.groups().await?;
        Ok(Discovery { resources: rows.into_iter().map(|it| it.resource).collect(), unavailable })
    }

    async fn groups(&self) -> Result<Groups, Error> {
        let mut found = Groups::default();
        for root in ["/api", "/apis"] {
            let mut request = request(Method::GET, root, JSON, None);
            let accept = header::HeaderValue::from_static(AGGREGATED);
            request.headers_mut().insert(header::ACCEPT, accept);
            let request = self.allowance(Size::PAGE).attach(request);
            let response = in_time(self.kube.request::<Value>(request)).boxed().await;
            let groups = response.map_err(|fault| Error::new("discover", root, fault))?;
            read_groups(&groups, &mut found);
        }
        Ok(found)
    }
}

#[derive(Default)]
struct Groups {
    rows: Vec<Row>,
    unavailable: BTreeSet<String>,
}

/// A resource and its other names.
struct Row {
    resource: Resource,
    singular: String,
    short_names: Vec<String>,
}

/// Returns the first match in the server's order, which begins with the core group. `name` may have
/// a group after a dot.
fn find_by_name(rows: &[Row], name: &str) -> Option<Resource> {
    let (name, group) = name.split_once('.').unwrap_or((name, ""));
    let matches = |row: &&Row| {
        let resource = &row.resource;
        let has_name = [resource.plural.as_str(), &row.singular].contains(&name)
            || resource.kind.to_lowercase() == name
            || row.short_names.iter().any(|short| short == name);
        has_name && (group.is_empty() || resource.group == group)
    };
    rows.iter().find(matches).map(|it| it.resource.clone())
}

fn read_groups(list: &Value, found: &mut Groups) {
    let each = |value: &Value, key: &str| {
        value.get(key).and_then(Value::as_array).cloned().unwrap_or_default()
    };
    for group in each(list, "items") {
        let group_name = kogge_model::object::name(&group).to_owned();
        for version in each(&group, "versions") {
            let version_name = version["version"].as_str().unwrap_or_default();
            if version["freshness"] == "Stale" {
                found.unavailable.insert(group_name.clone());
            }
            for resource in each(&version, "resources") {
                let listed = each(&resource, "verbs").iter().any(|verb| verb == "list");
                if listed && let Some(row) = row(&group_name, version_name, &resource) {
                    found.rows.push(row);
                }
            }
        }
    }
}

fn row(group: &str, version: &str, resource: &Value) -> Option<Row> {
    let text = |pointer| kogge_model::object::text(resource, pointer);
    let kind = Some(text("/responseKind/kind")).filter(|it| !it.is_empty())?;
    let namespaced = text("/scope") == "Namespaced";
    let short_names = resource["shortNames"].as_array().into_iter().flatten();
    Some(Row {
        resource: Resource::new(group, version, kind, text("/resource"), namespaced),
        singular: text("/singularResource").to_owned(),
        short_names: short_names.filter_map(|it| Some(it.as_str()?.to_owned())).collect(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_server_with_only_v2beta1_is_discovered() {
        let server = async |request: http::Request<kube::client::Body>| {
            let accept = request.headers()[header::ACCEPT].to_str().unwrap();
            let status = if accept.contains("v=v2beta1;") { 200 } else { 406 };
            http::Response::builder().status(status).body(kube::client::Body::from(b"{}".to_vec()))
        };
        crate::from_service(tower::service_fn(server)).discover().await.unwrap();
    }

    #[tokio::test]
    async fn kind_of_an_aggregated_api_that_is_down_is_not_missing() {
        let list = json!({"items": [{"metadata": {"name": "route.openshift.io"},
            "versions": [{"version": "v1", "freshness": "Stale"}]}]});
        let body = list.to_string().into_bytes();
        let client = crate::from_service(tower::service_fn(move |_| {
            let body = kube::client::Body::from(body.clone());
            async { http::Response::builder().body(body) }
        }));
        let route = client.resource_of_kind("route.openshift.io", "Route").await.unwrap_err();
        assert!(matches!(route.fault, Fault::Server(_)), "{route:?}");
        let route = client.resource("route.openshift.io/v1", "Route").await.unwrap_err();
        assert!(matches!(route.fault, Fault::Server(_)), "{route:?}");
        let other = client.resource_of_kind("example.com", "Route").await.unwrap_err();
        assert!(matches!(other.fault, Fault::NoSuchKind { .. }), "{other:?}");
    }

    #[test]
    fn aggregated_discovery_is_read_in_the_servers_order() {
        let list = json!({"items": [{"metadata": {"name": "apps"}, "versions": [{"version": "v1",
        "resources": [
            {"resource": "deployments", "responseKind": {"kind": "Deployment"},
             "singularResource": "deployment", "shortNames": ["deploy"],
             "scope": "Namespaced", "verbs": ["get", "list"]},
            {"resource": "reviews", "responseKind": {"kind": "Review"},
             "scope": "Cluster", "verbs": ["create"]},
        ]}]}]});
        let mut groups = Groups::default();
        read_groups(&list, &mut groups);
        let found = groups.rows;
        let deployments = Resource::deployments();
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].resource, deployments);
        for word in ["deploy", "deployment", "deployments", "deploy.apps", "deployments.apps"] {
            assert_eq!(find_by_name(&found, word), Some(deployments.clone()), "{word}");
        }
        for word in ["deploys", "deploy.extensions", "reviews"] {
            assert_eq!(find_by_name(&found, word), None, "{word}");
        }
    }
}
