//! Reads Flux's marks on an object, such as `kustomize.toolkit.fluxcd.io/prune: disabled`.

use kogge_model::object;
use serde_json::Value;

/// Case does not matter in a value.
pub fn has(object: &Value, name: &str, value: &str) -> bool {
    values(object, name).into_iter().flatten().any(|found| found.eq_ignore_ascii_case(value))
}

/// A mark may be an annotation or a label.
pub fn values<'a>(object: &'a Value, name: &str) -> [Option<&'a str>; 2] {
    let key = key(name);
    [object::annotation(object, &key), object::label(object, &key)]
}

pub fn key(name: &str) -> String {
    format!("kustomize.toolkit.fluxcd.io/{name}")
}
