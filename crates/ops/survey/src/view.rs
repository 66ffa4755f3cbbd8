//! The conventions of the fleet view: its kinds, its names and its warnings.

use kogge_api::Kind;
use kogge_checks::kinds;
use kogge_model::well_known::CLUSTER_LABEL;
use serde_json::Value;

/// The fields that end in `.CLUSTER`.
const NAMES: [&str; 10] = [
    "metadata.name",
    "metadata.ownerReferences.name",
    "spec.nodeName",
    "status.nominatedNodeName",
    "endpoints.nodeName",
    "endpoints.targetRef.name",
    "involvedObject.name",
    "involvedObject.uid",
    "regarding.name",
    "related.name",
];

pub(crate) fn has(kind: Kind) -> bool {
    use kinds::{ENDPOINT_SLICE, EVENT, NODE, NODE_METRICS, POD, POD_METRICS, REPLICA_SET};
    [POD, NODE, REPLICA_SET, ENDPOINT_SLICE, EVENT, POD_METRICS, NODE_METRICS].contains(&kind)
}

/// Gives an object the names and labels that it has on its cluster.
pub(crate) fn restore(object: &mut Value, cluster: &str) {
    for path in NAMES {
        strip_suffix(object, path, cluster);
    }
    for labels in ["/metadata/labels", "/spec/selector/matchLabels"] {
        if let Some(Value::Object(labels)) = object.pointer_mut(labels) {
            labels.remove(CLUSTER_LABEL);
        }
    }
}

/// Follows a path of fields, through all items of the lists on its way.
fn strip_suffix(value: &mut Value, path: &str, cluster: &str) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|it| strip_suffix(it, path, cluster)),
        Value::Object(fields) => {
            let (field, rest) = path.split_once('.').unwrap_or((path, ""));
            if let Some(inner) = fields.get_mut(field) {
                strip_suffix(inner, rest, cluster);
            }
        }
        Value::String(name) if path.is_empty() => {
            if let Some(plain) = name.strip_suffix(cluster).and_then(|it| it.strip_suffix('.')) {
                name.truncate(plain.len());
            }
        }
        _ => {}
    }
}

/// Returns the reason of a header such as `299 - "some pods are missing: REASON"`.
pub(crate) fn incompleteness(warning: &str) -> Option<&str> {
    let (_, why) =
        [" are missing: ", " may be outdated: "].iter().find_map(|it| warning.split_once(it))?;
    Some(why.strip_suffix('"').unwrap_or(why))
}
