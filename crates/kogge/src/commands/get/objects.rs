//! The output of `-o json`, `-o yaml` and `-o name`. Pure.

use kogge_model::{
    ObjectKey, object,
    terminal::{filtered, printable},
    well_known::CLUSTER_LABEL,
};
use serde_json::{Value, json};

use super::fetch::Listing;

/// Returns one List of all objects. Each has a label with its cluster. As in kubectl's output, it
/// has no `managedFields`.
pub(super) fn list(listings: Vec<Listing>) -> Value {
    let mut items = Vec::new();
    for listing in listings {
        for mut item in listing.items {
            let Some(Value::Object(metadata)) = item.get_mut("metadata") else { continue };
            metadata.remove("managedFields");
            let mut labels = item["metadata"]["labels"].as_object().cloned().unwrap_or_default();
            labels.insert(CLUSTER_LABEL.to_owned(), listing.cluster.as_str().into());
            item["metadata"]["labels"] = labels.into();
            item["apiVersion"] = listing.resource.api_version().into();
            item["kind"] = listing.resource.kind.as_str().into();
            items.push(item);
        }
    }
    let mut list = json!({"apiVersion": "v1", "kind": "List"});
    list["items"] = items.into();
    list
}

/// Also escapes the control characters that JSON permits in strings.
pub fn json(list: &Value) -> String {
    filtered(&format!("{list:#}\n"))
}

/// Returns a line such as `eu-1 deployment.apps/web` for each object.
pub(super) fn names(listings: &[Listing]) -> String {
    let mut text = String::new();
    for Listing { cluster, resource, items, .. } in listings {
        for item in items {
            let key = ObjectKey::new(&resource.group, &resource.kind, "", object::name(item));
            text.push_str(&format!("{cluster} {}\n", printable(&key.to_string())));
        }
    }
    text
}
