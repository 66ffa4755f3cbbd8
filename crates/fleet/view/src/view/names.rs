//! The names of clusters' objects on the fleet: `NAME.CLUSTER`. Pure.

use kogge_apiserver::Resource;
use kogge_model::well_known::CLUSTER_LABEL;
use serde_json::{Value, json};

/// Splits a name into the name on the cluster and the cluster. Clusters have no dot in their name.
pub(super) fn split(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('.').filter(|(plain, cluster)| is_segment(plain) && is_segment(cluster))
}

/// Whether a name is one segment of a URL path, so that it cannot lead to another resource.
pub(super) fn is_segment(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', '%'])
}

/// Converts an object of a cluster to its form on the fleet. `None` if it has no valid name.
pub(super) fn on_fleet(mut object: Value, resource: &Resource, cluster: &str) -> Option<Value> {
    let metadata = object.get_mut("metadata")?.as_object_mut()?;
    let is_valid = |field| metadata.get(field).and_then(Value::as_str).is_some_and(is_segment);
    if !is_valid("name") || resource.is_namespaced() != is_valid("namespace") {
        return None;
    }
    // Managed fields make up half of a pod, and the fleet has no apply for these objects.
    metadata.remove("managedFields");
    let labels = metadata.entry("labels").or_insert(Value::Null);
    if !labels.is_object() {
        labels.take();
    }
    labels[CLUSTER_LABEL] = cluster.into();
    rename(&mut object, &resource.kind, cluster);
    narrow_selector(&mut object, &resource.kind, cluster);
    // Kubernetes leaves the kind out of list items.
    object["kind"] = resource.kind.as_str().into();
    object["apiVersion"] = resource.api_version().into();
    Some(object)
}

/// Adds the cluster to the object's name and to its references.
fn rename(object: &mut Value, kind: &str, cluster: &str) {
    let references: &[&str] = match kind {
        "Pod" => &["spec.nodeName", "status.nominatedNodeName"],
        "EndpointSlice" => &["endpoints.nodeName", "endpoints.targetRef.name"],
        "Event" => &["involvedObject.name", "regarding.name", "related.name"],
        _ => &[],
    };
    // Kubelets use a node's name as its uid, and `kubectl describe node` selects events by that.
    for field in ["involvedObject", "regarding"] {
        if let Some(subject) = object.get_mut(field).filter(|it| it["uid"] == it["name"]) {
            add_suffix(subject, "uid", cluster);
        }
    }
    for path in ["metadata.name", "metadata.ownerReferences.name"].iter().chain(references) {
        add_suffix(object, path, cluster);
    }
}

/// Limits a selector to the object's cluster. `kubectl exec rs/web.eu` finds its pod with it.
fn narrow_selector(object: &mut Value, kind: &str, cluster: &str) {
    let Some(Value::Object(selector)) = object.pointer_mut("/spec/selector") else { return };
    let labels = match kind {
        // The selector of a claim is about volumes.
        "PersistentVolumeClaim" => None,
        "Service" | "ReplicationController" => Some(selector).filter(|it| !it.is_empty()),
        _ => selector.entry("matchLabels").or_insert_with(|| json!({})).as_object_mut(),
    };
    if let Some(labels) = labels {
        labels.insert(CLUSTER_LABEL.to_owned(), cluster.into());
    }
}

/// Follows a path of fields, through all items of the lists on its way.
fn add_suffix(value: &mut Value, path: &str, cluster: &str) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|it| add_suffix(it, path, cluster)),
        Value::Object(fields) => {
            let (field, rest) = path.split_once('.').unwrap_or((path, ""));
            if let Some(inner) = fields.get_mut(field) {
                add_suffix(inner, rest, cluster);
            }
        }
        Value::String(name) if path.is_empty() && !name.is_empty() => name.extend([".", cluster]),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_dot_separates_the_cluster() {
        assert_eq!(split("web.eu.us"), Some(("web.eu", "us")));
        for name in ["web", ".eu", "...eu", "web%2Flog.eu"] {
            assert_eq!(split(name), None, "{name}");
        }
    }

    #[track_caller]
    fn check(kind: &str, object: impl Fn(&str) -> Value) {
        let mut renamed = object("a");
        rename(&mut renamed, kind, "eu");
        assert_eq!(renamed, object("a.eu"));
    }

    #[test]
    fn references_get_the_suffix_too() {
        check(
            "Pod",
            |name| json!({"metadata": {"name": name, "ownerReferences": [{"name": name}]}}),
        );
        check(
            "Pod",
            |name| json!({"spec": {"nodeName": name}, "status": {"nominatedNodeName": ""}}),
        );
        check("EndpointSlice", |name| json!({"endpoints": [{"targetRef": {"name": name}}, {}]}));
        check("Event", |name| json!({"involvedObject": {"name": name, "uid": "1"}}));
        check("Event", |name| json!({"regarding": {"name": name, "uid": name}}));
    }
}
