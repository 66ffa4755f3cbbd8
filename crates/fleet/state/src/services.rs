//! ServiceExports, ServiceImports, and the Service that an import places on its clusters. Pure.

use kogge_api::services::{EXPORT, GROUP, IMPORT};
use kogge_engine::cache::Cache;
use kogge_model::{ObjectKey, object};
use kogge_placement::Cluster;
use serde_json::{Value, json};

/// Karmada's prefix of the Service of an import.
pub const DERIVED: &str = "derived-";

pub fn is_import(key: &ObjectKey) -> bool {
    key.group == GROUP && key.kind == IMPORT
}

pub fn is_export_or_import(key: &ObjectKey) -> bool {
    key.group == GROUP && (key.kind == EXPORT || key.kind == IMPORT)
}

pub fn exports_and_imports(cache: &Cache) -> Vec<ObjectKey> {
    cache.keys(|(group, _)| group == GROUP).into_iter().filter(is_export_or_import).collect()
}

/// The ServiceImport with the namespace and name of another object.
pub fn import_key(of: &ObjectKey) -> ObjectKey {
    ObjectKey::new(GROUP, IMPORT, &of.namespace, &of.name)
}

pub fn derived_key(import: &ObjectKey) -> ObjectKey {
    ObjectKey::new("", "Service", &import.namespace, &format!("{DERIVED}{}", import.name))
}

pub fn slice_key(namespace: &str, name: &str) -> ObjectKey {
    ObjectKey::new("discovery.k8s.io", "EndpointSlice", namespace, name)
}

pub fn is_headless(import: &Value) -> bool {
    import["spec"]["type"] == "Headless"
}

/// The Service of a ServiceImport. `None` for other kinds.
pub fn derived_service(template: &Value) -> Option<Value> {
    let key = derived_key(&Some(ObjectKey::of(template)).filter(is_import)?);
    let mut spec = json!({"type": "ClusterIP"});
    for field in ["ports", "sessionAffinity", "sessionAffinityConfig"] {
        if let Some(value) = template["spec"].get(field).filter(|it| **it != json!([])) {
            spec[field] = value.clone();
        }
    }
    if is_headless(template) {
        spec["clusterIP"] = "None".into();
    }
    let metadata = json!({"name": key.name, "namespace": key.namespace});
    Some(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}))
}

/// The clusters that get no copy of an export or import, since they lack its definition. The hub
/// acts on the object all the same. Empty for other kinds.
pub fn without_copy<'a>(template: &Value, clusters: &'a [Cluster]) -> Vec<&'a str> {
    let key = ObjectKey::of(template);
    if !is_export_or_import(&key) {
        return Vec::new();
    }
    let api_version = object::text(template, "/apiVersion");
    let lacking = clusters.iter().filter(|it| !it.serves(api_version, &key.kind));
    lacking.map(|it| it.name.as_str()).collect()
}
