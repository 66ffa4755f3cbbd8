//! Removes fields of custom kinds that the schema does not define.

use serde_json::{Map, Value};

use super::{Shape, Type, builtin, normalize, path::Path};

/// Removes unknown fields, and nulls where null is not a value. Returns the paths as `unknown field
/// "spec.foo"`. Converts the metadata to Kubernetes' canonical form.
pub fn prune(ty: Type, object: &mut Value) -> Result<Vec<String>, normalize::TypeError> {
    let mut unknown = Vec::new();
    if let Value::Object(map) = object {
        let metadata = builtin().message("apimachinery.pkg.apis.meta.v1.ObjectMeta");
        if let (Some(metadata), Some(value)) = (metadata, map.get_mut("metadata"))
            && value.is_object()
        {
            let found = normalize::normalize(metadata, value)?;
            unknown.extend(found.iter().map(|it| it.replacen('"', "\"metadata.", 1)));
        }
        fields(ty, map, &Path::Root, &mut unknown);
    }
    Ok(unknown)
}

/// Like [`prune`], for a value below the top of an object.
pub(crate) fn prune_value(ty: Type, value: &mut Value) -> Vec<String> {
    let mut unknown = Vec::new();
    walk(ty, value, &Path::Root.field("value"), &mut unknown);
    unknown
}

fn walk(ty: Type, value: &mut Value, path: &Path, unknown: &mut Vec<String>) {
    match value {
        Value::Object(map) => match ty.shape() {
            Shape::Map => {
                let Some(item) = ty.item() else { return };
                for (key, value) in map.iter_mut() {
                    walk(item, value, &path.key(key), unknown);
                }
            }
            Shape::Object => fields(ty, map, path, unknown),
            _ => {}
        },
        Value::Array(list) => {
            let Some(item) = ty.item() else { return };
            for (index, value) in list.iter_mut().enumerate() {
                walk(item, value, &path.index(index), unknown);
            }
        }
        _ => {}
    }
}

fn fields(ty: Type, map: &mut Map<String, Value>, path: &Path, unknown: &mut Vec<String>) {
    let mut removed = Vec::new();
    let is_root = matches!(path, Path::Root);
    for (name, value) in map.iter_mut() {
        let here = path.field(name);
        match ty.field(name) {
            // `prune` has handled the metadata.
            Some(_) if is_root && name == "metadata" => {}
            Some(field)
                if value.is_null() && !field.is_nullable() && field.shape() != Shape::Any =>
            {
                removed.push(name.clone());
            }
            Some(field) => walk(field, value, &here, unknown),
            None if ty.preserves_unknown() => {}
            None => {
                unknown.push(format!("unknown field {:?}", here.to_string()));
                removed.push(name.clone());
            }
        }
    }
    for name in removed {
        map.remove(&name);
    }
}
