//! Turns objects that a server has served back into entries of a store, to fill a new one.

use bytes::Bytes;
use serde_json::Value;

use crate::{object, registry::storage_prefix};

/// Returns the key and the value with which a store holds an object of the resource `plural`.
///
/// The object must be as a server sent it in its preferred version. Nothing is validated, defaulted
/// or removed, so the object keeps its uid, its status and its field managers.
pub fn entry(plural: &str, served: &Value) -> (String, Bytes) {
    let api_version = served["apiVersion"].as_str().unwrap_or_default();
    let prefix = storage_prefix(api_version.split_once('/').unwrap_or_default().0, plural);
    let key = match (object::meta(served, "namespace"), object::meta(served, "name")) {
        ("", name) => format!("{prefix}{name}"),
        (namespace, name) => format!("{prefix}{namespace}/{name}"),
    };
    (key, object::to_stored(served, api_version))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::registry::{Registry, fixed};

    #[test]
    fn entry_equals_the_one_that_the_server_writes() {
        let registry = Registry::new(fixed(&[]));
        for resource in registry.stored() {
            let namespace = resource.is_namespaced().then_some("shop");
            let mut served = json!({"apiVersion": resource.api_version(), "kind": resource.kind,
                "metadata": {"name": "web", "uid": "1", "resourceVersion": "7"}, "status": {}});
            if let Some(namespace) = namespace {
                served["metadata"]["namespace"] = namespace.into();
            }
            let written = (resource.key(namespace, "web"), resource.to_stored(&served));
            assert_eq!(entry(&resource.plural, &served), written);
        }
    }
}
