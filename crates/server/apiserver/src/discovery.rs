//! Discovery: lists the served groups, versions and resources, in the plain and the aggregated
//! format.

use http::{HeaderMap, HeaderValue, Response, header};
use kogge_model::well_known::CERTIFICATES_GROUP;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    body::Body,
    registry::{Registry, Resource, Verbs},
    response,
    status::Failure,
};

const ALL: [&str; 8] =
    ["create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"];
const NO_COLLECTION: [&str; 7] = ["create", "delete", "get", "list", "patch", "update", "watch"];
const CONNECT: [&str; 2] = ["create", "get"];
const CHANGE: [&str; 3] = ["get", "patch", "update"];

/// A subresource.
struct Subresource {
    name: &'static str,
    group: &'static str,
    version: &'static str,
    /// Empty for the kind of the object.
    kind: &'static str,
    verbs: &'static [&'static str],
}

/// Answers `/api`, `/apis` and the paths below, down to one group and version.
pub(crate) fn serve(
    registry: &Registry,
    path: &[&str],
    headers: &HeaderMap,
) -> Result<Response<Body>, Failure> {
    let aggregated = aggregated_version(headers);
    match (path, aggregated) {
        (["api"], Some(version)) => {
            Ok(tagged(&aggregate(registry, &[""], version), version, headers))
        }
        (["apis"], Some(version)) => {
            Ok(tagged(&aggregate(registry, &registry.groups(), version), version, headers))
        }
        (["api"], None) => Ok(plain(&json!({
            "kind": "APIVersions", "versions": registry.versions(""),
            "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": ""}],
        }))),
        (["apis"], None) => {
            let groups: Vec<Value> =
                registry.groups().into_iter().map(|it| group(registry, it)).collect();
            Ok(plain(&json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})))
        }
        (["apis", name], _) if !registry.versions(name).is_empty() => {
            let mut document = group(registry, name);
            document["kind"] = "APIGroup".into();
            document["apiVersion"] = "v1".into();
            Ok(plain(&document))
        }
        (["api", version], _) => resources(registry, "", version),
        (["apis", name, version], _) => resources(registry, name, version),
        _ => Err(Failure::no_such_resource()),
    }
}

/// The version of the aggregated format that the client prefers. `None` for the plain format.
fn aggregated_version(headers: &HeaderMap) -> Option<&'static str> {
    let accept = headers.get(header::ACCEPT)?.to_str().ok()?;
    let first = accept.split(',').find(|it| it.trim_start().starts_with("application/"))?;
    let has = |part: &str| first.split(';').any(|it| it.trim() == part);
    if !has("g=apidiscovery.k8s.io") || !has("as=APIGroupDiscoveryList") {
        return None;
    }
    ["v2", "v2beta1"].into_iter().find(|it| has(&format!("v={it}")))
}

fn plain(document: &Value) -> Response<Body> {
    response::json(200, document, false)
}

/// A response with an ETag, so that clients can reuse their copy.
fn tagged(document: &Value, version: &str, headers: &HeaderMap) -> Response<Body> {
    let bytes = serde_json::to_vec(document).expect("JSON always serialises into memory");
    let mut tag = String::from("\"");
    for byte in Sha256::digest(&bytes) {
        tag.push_str(&format!("{byte:02X}"));
    }
    tag.push('"');
    let known =
        headers.get(header::IF_NONE_MATCH).is_some_and(|it| it.as_bytes() == tag.as_bytes());
    let media = match version {
        "v2beta1" => "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList",
        _ => "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
    };
    let mut response = if known {
        response::typed(304, media, Body::empty())
    } else {
        response::typed(200, media, Body::whole(bytes))
    };
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept"));
    response
}

fn group(registry: &Registry, name: &str) -> Value {
    let version = |it: &str| json!({"groupVersion": format!("{name}/{it}"), "version": it});
    let versions: Vec<Value> = registry.versions(name).into_iter().map(version).collect();
    json!({"name": name, "preferredVersion": versions.first(), "versions": versions})
}

fn of_version<'a>(
    registry: &'a Registry,
    group: &'a str,
    version: &'a str,
) -> impl Iterator<Item = &'a Resource> {
    let belongs = move |it: &&Resource| it.group == group && it.version == version;
    registry.iter().map(AsRef::as_ref).filter(belongs)
}

fn verbs(resource: &Resource) -> &'static [&'static str] {
    match resource.verbs {
        Verbs::All => &ALL,
        Verbs::NoCollection => &NO_COLLECTION,
        Verbs::CreateOnly => &["create"],
        Verbs::ReadOnly => &["get", "list"],
    }
}

fn subresources(resource: &Resource) -> Vec<Subresource> {
    let mut found = Vec::new();
    let of = |name, group, version, kind, verbs| Subresource { name, group, version, kind, verbs };
    if resource.is("", "pods") {
        found.push(of("attach", "", "v1", "PodAttachOptions", &CONNECT));
        found.push(of("binding", "", "v1", "Binding", &["create"]));
        found.push(of("eviction", "policy", "v1", "Eviction", &["create"]));
        found.push(of("exec", "", "v1", "PodExecOptions", &CONNECT));
        found.push(of("log", "", "", "", &["get"]));
        found.push(of("portforward", "", "v1", "PodPortForwardOptions", &CONNECT));
    }
    if resource.is("", "namespaces") {
        found.push(of("finalize", "", "", "", &["update"]));
    }
    if resource.is("", "serviceaccounts") {
        found.push(of("token", "authentication.k8s.io", "v1", "TokenRequest", &["create"]));
    }
    if resource.is(CERTIFICATES_GROUP, "certificatesigningrequests") {
        found.push(of("approval", "", "", "", &CHANGE));
    }
    if resource.scale.is_some() {
        found.push(of("scale", "autoscaling", "v1", "Scale", &CHANGE));
    }
    if resource.status {
        found.push(of("status", "", "", "", &CHANGE));
    }
    found
}

fn resources(registry: &Registry, group: &str, version: &str) -> Result<Response<Body>, Failure> {
    let mut listed = Vec::new();
    for resource in of_version(registry, group, version) {
        let mut row = json!({
            "name": resource.plural, "singularName": resource.singular,
            "namespaced": resource.is_namespaced(), "kind": resource.kind,
            "verbs": verbs(resource),
        });
        add_short_names(&mut row, resource);
        listed.push(row);
        for part in subresources(resource) {
            let kind = if part.kind.is_empty() { resource.kind.as_str() } else { part.kind };
            let mut row = json!({
                "name": format!("{}/{}", resource.plural, part.name), "singularName": "",
                "namespaced": resource.is_namespaced(), "kind": kind, "verbs": part.verbs,
            });
            if !part.version.is_empty() {
                row["group"] = part.group.into();
                row["version"] = part.version.into();
            }
            listed.push(row);
        }
    }
    if listed.is_empty() {
        return Err(Failure::no_such_resource());
    }
    let name = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
    Ok(plain(&json!({
        "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": name, "resources": listed,
    })))
}

fn add_short_names(row: &mut Value, resource: &Resource) {
    if !resource.short_names.is_empty() {
        row["shortNames"] = resource.short_names.clone().into();
    }
    if !resource.categories.is_empty() {
        row["categories"] = resource.categories.clone().into();
    }
}

fn aggregate(registry: &Registry, groups: &[&str], version: &str) -> Value {
    let items: Vec<Value> = groups
        .iter()
        .map(|group| {
            let versions: Vec<Value> = registry
                .versions(group)
                .into_iter()
                .map(|version| {
                    let rows: Vec<Value> =
                        of_version(registry, group, version).map(aggregated_row).collect();
                    json!({"version": version, "resources": rows, "freshness": "Current"})
                })
                .collect();
            json!({"metadata": {"name": group}, "versions": versions})
        })
        .collect();
    json!({
        "kind": "APIGroupDiscoveryList", "apiVersion": format!("apidiscovery.k8s.io/{version}"),
        "metadata": {}, "items": items,
    })
}

fn aggregated_row(resource: &Resource) -> Value {
    let own = json!({
        "group": resource.group, "version": resource.version, "kind": resource.kind,
    });
    let parts: Vec<Value> = subresources(resource)
        .into_iter()
        .map(|served| {
            let kind = match served.kind {
                "" => own.clone(),
                kind => json!({"group": served.group, "version": served.version, "kind": kind}),
            };
            json!({"subresource": served.name, "responseKind": kind, "verbs": served.verbs})
        })
        .collect();
    let mut row = json!({
        "resource": resource.plural, "responseKind": own,
        "scope": if resource.is_namespaced() { "Namespaced" } else { "Cluster" },
        "singularResource": resource.singular, "verbs": verbs(resource),
    });
    add_short_names(&mut row, resource);
    if !parts.is_empty() {
        row["subresources"] = parts.into();
    }
    row
}
