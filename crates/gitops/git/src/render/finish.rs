//! The steps after the build, in Flux's order: decryption, variables, common metadata.
//!
//! Their results are not cached. Kustomizations that differ only in these steps share one build.

use std::collections::BTreeMap;

use kogge_model::{ObjectKey, well_known::HAS_SECRETS, yaml::Memory};
use serde_json::{Map, Value};

use super::{
    BuildError, Built, Options, RenderedObject, describe, identity, place, refuse_duplicates,
    variables::Substitution,
};

pub(super) fn finish(
    mut built: Built,
    options: &Options,
) -> Result<Vec<RenderedObject>, BuildError> {
    built.objects.retain(|it| !is_kustomization(&it.value));
    let objects = complete(built, options, &["name"])?;
    refuse_duplicates(&objects)?;
    Ok(objects)
}

/// Takes the objects of another build through these steps. They may repeat each other, and may
/// have a `generateName` instead of a name.
pub fn finish_objects(
    objects: Vec<RenderedObject>,
    options: &Options,
) -> Result<Vec<RenderedObject>, BuildError> {
    complete(Built { objects, has_secret_patches: false }, options, &["name", "generateName"])
}

/// Each object needs one of the fields `names` in its metadata.
fn complete(
    built: Built,
    options: &Options,
    names: &[&str],
) -> Result<Vec<RenderedObject>, BuildError> {
    let Built { mut objects, has_secret_patches } = built;
    let mut substitution = options.variables.as_ref().map(Substitution::new);
    let mut memory = Memory::default();
    let decryptor = options.decryption.decryptor(options.access);
    for RenderedObject { value, file, line } in &mut objects {
        // The name in the file, since the final one may contain a secret.
        let name = describe(value);
        let invalid = |reason| BuildError::invalid(file, *line, format!("{name}: {reason}"));
        let mut has_secrets = match &decryptor {
            Some(it) => {
                it.object(value).map_err(|why| it.error(file, *line, format!("{name}: {why}")))?
            }
            None => false,
        };
        if options.decryption.refuses(value) {
            return Err(BuildError::Encrypted {
                object: format!("{}: {name}", place(file, *line)),
            });
        }
        has_secrets |= has_secret_patches;
        if let Some(substitution) = &mut substitution
            && !options.left_out.contains(&ObjectKey::of(value))
        {
            has_secrets |= substitution.apply(value, has_secrets).map_err(invalid)?;
        }
        check_identity(value, names).map_err(invalid)?;
        add_metadata(value, "labels", &options.labels);
        add_metadata(value, "annotations", &options.annotations);
        let is_secret = value["kind"] == "Secret" && value["apiVersion"] == "v1";
        if has_secrets && options.marks_secrets && !is_secret {
            let mark = BTreeMap::from([(HAS_SECRETS.to_owned(), "true".to_owned())]);
            add_metadata(value, "annotations", &mark);
        }
        // Variables and common metadata can multiply the size of a build.
        memory.add(value).map_err(invalid)?;
    }
    Ok(objects)
}

/// Flux leaves out kustomize's own kind.
fn is_kustomization(value: &Value) -> bool {
    let [group, kind, ..] = identity(value);
    group == "kustomize.config.k8s.io" && kind == "Kustomization"
}

/// A variable can make a name empty, or a number.
fn check_identity(value: &Value, names: &[&str]) -> Result<(), String> {
    let metadata = &value["metadata"];
    let name = names.iter().find_map(|it| metadata.get(it).filter(|name| *name != ""));
    let required = [
        ("apiVersion", &value["apiVersion"]),
        ("kind", &value["kind"]),
        ("metadata.name", name.unwrap_or(&Value::Null)),
    ];
    if let Some((field, _)) =
        required.iter().find(|(_, value)| value.as_str().is_none_or(str::is_empty))
    {
        return Err(format!("{field} is empty or not text"));
    }
    match metadata["namespace"] {
        Value::Null | Value::String(_) => Ok(()),
        _ => Err("metadata.namespace is not text".to_owned()),
    }
}

fn add_metadata(value: &mut Value, field: &str, added: &BTreeMap<String, String>) {
    if added.is_empty() {
        return;
    }
    let map = &mut value["metadata"][field];
    if !map.is_object() {
        *map = Value::Object(Map::new());
    }
    // A variable can make a label a number. Other types are left for the API server to refuse.
    let values = map.as_object_mut().into_iter().flat_map(Map::values_mut);
    values.filter(|it| it.is_i64() || it.is_boolean()).for_each(|it| *it = it.to_string().into());
    for (key, text) in added {
        map[key.as_str()] = text.as_str().into();
    }
}
