//! Describes a kind of an aggregated API, such as OpenShift's Route, as a definition without a schema.
//!
//! The cluster still validates such an object, and the hub reports a refusal as for any other.

use kogge_client::{Client, Error};
use kogge_model::object::{items, text};
use serde_json::{Value, json};

/// The agent needs these verbs to keep an object on its cluster.
const VERBS: [&str; 6] = ["create", "delete", "get", "list", "patch", "watch"];

/// Returns the definition of `PLURAL.GROUP`, if an API server of its own serves that kind.
pub(super) async fn definition(client: &Client, name: &str) -> Result<Option<Value>, Error> {
    let Some((plural, group)) = name.split_once('.') else { return Ok(None) };
    let mut lists = Vec::new();
    for version in items(&read(client, &format!("/apis/{group}")).await?, "/versions") {
        let version = text(version, "/version");
        let service = format!("/apis/apiregistration.k8s.io/v1/apiservices/{version}.{group}");
        // Discovery also lists the kind of a CRD that was deleted a moment ago.
        if read(client, &service).await?["spec"]["service"].is_object() {
            lists.push((
                version.to_owned(),
                read(client, &format!("/apis/{group}/{version}")).await?,
            ));
        }
    }
    Ok(describe(group, plural, &lists).map(|spec| json!({"spec": spec})))
}

async fn read(client: &Client, path: &str) -> Result<Value, Error> {
    Ok(serde_json::from_str(&client.raw(path).await?).unwrap_or_default())
}

/// `lists` has the APIResourceList of each version, the preferred one first. Only that one is served,
/// because the hub could not convert between them.
fn describe(group: &str, plural: &str, lists: &[(String, Value)]) -> Option<Value> {
    let find = |list: &Value, name: &str| {
        items(list, "/resources").iter().find(|it| it["name"] == name).cloned()
    };
    let (version, list, resource) =
        lists.iter().find_map(|(version, list)| Some((version, list, find(list, plural)?)))?;
    if !VERBS.iter().all(|verb| items(&resource, "/verbs").iter().any(|it| it == verb)) {
        return None;
    }
    let kind = text(&resource, "/kind");
    let has_status = find(list, &format!("{plural}/status")).is_some();
    Some(json!({
        "group": group,
        "scope": if resource["namespaced"] == true { "Namespaced" } else { "Cluster" },
        "names": {"plural": plural, "singular": kind.to_lowercase(), "kind": kind,
            "listKind": format!("{kind}List")},
        "conversion": {"strategy": "None"},
        "versions": [{
            "name": version, "served": true, "storage": true,
            "subresources": if has_status { json!({"status": {}}) } else { json!({}) },
            "schema": {"openAPIV3Schema":
                {"type": "object", "x-kubernetes-preserve-unknown-fields": true}},
        }],
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_kind_that_can_be_stored_and_watched_is_described() {
        let list = json!({"resources": [
            {"name": "routes", "kind": "Route", "namespaced": true, "verbs": VERBS},
            {"name": "routes/status", "kind": "Route"},
            {"name": "reviews", "kind": "Review", "verbs": ["create"]}]});
        let lists = [("v2".to_owned(), json!({})), ("v1".to_owned(), list)];
        let route = describe("a.io", "routes", &lists).unwrap();
        assert_eq!(
            (&route["scope"], &route["versions"][0]["name"]),
            (&json!("Namespaced"), &json!("v1"))
        );
        assert_eq!(route["versions"][0]["subresources"], json!({"status": {}}));
        assert_eq!(describe("a.io", "reviews", &lists), None);
    }
}
