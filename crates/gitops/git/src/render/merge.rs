//! Merges the fields of a Flux Kustomization into the `kustomization.yaml` at its path, as Flux
//! does.
//!
//! kustomize therefore runs only once. Patches see the names in the files, an image in both places
//! is merged, and the hash in the name of a generated ConfigMap includes patches of it.

use serde_json::{Map, Value, json};

use super::mentions::is_same;
use super::{BuildError, Options, known};

/// The fields that a Kustomization can change.
const MERGED: [&str; 7] =
    ["namespace", "namePrefix", "nameSuffix", "patches", "components", "images", "buildMetadata"];

/// Fields with only text. Flux reads them leniently, so `newTag: 1.25` works in this one file.
const TEXTS: [&str; 6] =
    ["namespace", "namePrefix", "nameSuffix", "images", "commonLabels", "commonAnnotations"];

/// Merges `options` into the kustomization in `file`. `components` has only those that exist.
pub(super) fn into(
    mut kustomization: Value,
    file: &str,
    components: &[String],
    options: &Options,
) -> Result<Map<String, Value>, BuildError> {
    known::drop_unknown(&mut kustomization);
    let Value::Object(fields) = kustomization else {
        return Err(BuildError::invalid(file, 0, "it is not a mapping"));
    };
    let mut fields = with_plain_names(fields);
    for (field, value) in &mut fields {
        if TEXTS.contains(&field.as_str()) {
            to_text(value);
        } else if let ("labels", Value::Array(items)) = (field.as_str(), value) {
            items.iter_mut().filter_map(|it| it.get_mut("pairs")).for_each(to_text);
        }
    }
    let texts = [
        ("namespace", &options.target_namespace),
        ("namePrefix", &options.name_prefix),
        ("nameSuffix", &options.name_suffix),
    ];
    for (field, value) in texts {
        if let Some(value) = value.as_ref().filter(|it| !it.is_empty()) {
            fields.insert(field.to_owned(), value.as_str().into());
        }
    }
    append(&mut fields, "patches", options.patches.iter().cloned());
    append(&mut fields, "components", components.iter().map(|it| it.as_str().into()));
    for image in &options.images {
        set_image(&mut fields, image);
    }
    if !options.build_metadata.is_empty() {
        fields.insert("buildMetadata".to_owned(), json!(options.build_metadata));
    }
    Ok(fields)
}

fn to_text(value: &mut Value) {
    match value {
        Value::Bool(_) | Value::Number(_) => *value = value.to_string().into(),
        Value::Array(items) => items.iter_mut().for_each(to_text),
        Value::Object(fields) => fields.values_mut().for_each(to_text),
        Value::Null | Value::String(_) => {}
    }
}

/// Corrects the case of field names: kustomize reads `Images` as `images`, see [`super::mentions`].
fn with_plain_names(fields: Map<String, Value>) -> Map<String, Value> {
    let name = |key: String| match MERGED.iter().find(|it| is_same(&key, it)) {
        Some(name) => (*name).to_owned(),
        None => key,
    };
    fields.into_iter().map(|(key, value)| (name(key), value)).collect()
}

pub(super) fn append(
    fields: &mut Map<String, Value>,
    field: &str,
    added: impl IntoIterator<Item = Value>,
) {
    let mut added = added.into_iter().peekable();
    if added.peek().is_none() {
        return;
    }
    let list = fields.entry(field).or_insert(Value::Null);
    if list.is_null() {
        *list = json!([]);
    }
    // kustomize refuses any other type.
    if let Some(list) = list.as_array_mut() {
        list.extend(added);
    }
}

/// Merges images with the same name field by field. Tag and digest both select the version, so
/// either one replaces both.
fn set_image(fields: &mut Map<String, Value>, image: &Value) {
    let same = |it: &&mut Value| it["name"] == image["name"];
    let known = fields.get_mut("images").and_then(Value::as_array_mut);
    let Some(known) = known.and_then(|it| it.iter_mut().find(same)) else {
        return append(fields, "images", [image.clone()]);
    };
    let given =
        |field: &str| image.get(field).filter(|it| it.as_str() != Some("") && !it.is_null());
    let Some(known) = known.as_object_mut() else { return };
    if let Some(name) = given("newName") {
        known.insert("newName".to_owned(), name.clone());
    }
    if given("newTag").or(given("digest")).is_some() {
        for field in ["newTag", "digest"] {
            known.remove(field);
            known.extend(given(field).map(|it| (field.to_owned(), it.clone())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(kustomization: Value, options: &Options, expected: &Value) {
        let merged = into(kustomization, "k", &options.components, options).unwrap();
        assert_eq!(Value::Object(merged), *expected);
    }

    #[test]
    fn texts_are_replaced_and_lists_are_extended() {
        let options = Options {
            target_namespace: Some("shop".to_owned()),
            name_prefix: Some("eu-".to_owned()),
            name_suffix: Some(String::new()),
            patches: vec![json!({"patch": "b"})],
            components: vec!["../c".to_owned()],
            ..Options::default()
        };
        check(
            json!({"namespace": "a", "NamePrefix": "prod-", "nameSuffix": "-1", "patches": [{"patch": "a"}], "components": null}),
            &options,
            &json!({"namespace": "shop", "namePrefix": "eu-", "nameSuffix": "-1",
                "patches": [{"patch": "a"}, {"patch": "b"}], "components": ["../c"]}),
        );
        check(json!({"resources": []}), &Options::default(), &json!({"resources": []}));
    }

    #[test]
    fn numbers_become_text_where_kustomize_needs_text() {
        check(
            json!({"images": [{"newTag": 1.25}], "labels": [{"pairs": {"a": 1}, "includeSelectors": true}]}),
            &Options::default(),
            &json!({"images": [{"newTag": "1.25"}], "labels": [{"pairs": {"a": "1"}, "includeSelectors": true}]}),
        );
    }

    #[test]
    fn images_with_the_same_name_are_merged() {
        let merged = |file: Value, given: Value, expected: Value| {
            let options = Options { images: vec![given], ..Options::default() };
            check(json!({"images": [file]}), &options, &json!({"images": expected}));
        };
        merged(
            json!({"name": "a", "newName": "r/a", "newTag": "1"}),
            json!({"name": "a", "newTag": "2"}),
            json!([{"name": "a", "newName": "r/a", "newTag": "2"}]),
        );
        merged(
            json!({"name": "a", "newTag": "1"}),
            json!({"name": "a", "newName": "r/a"}),
            json!([{"name": "a", "newName": "r/a", "newTag": "1"}]),
        );
        merged(
            json!({"name": "a", "digest": "sha256:x"}),
            json!({"name": "a", "newTag": "2"}),
            json!([{"name": "a", "newTag": "2"}]),
        );
        merged(
            json!({"name": "a", "newTag": "1"}),
            json!({"name": "a", "digest": "sha256:x", "newTag": ""}),
            json!([{"name": "a", "digest": "sha256:x"}]),
        );
        merged(
            json!({"name": "a", "newTag": "1"}),
            json!({"name": "b", "newTag": "2"}),
            json!([{"name": "a", "newTag": "1"}, {"name": "b", "newTag": "2"}]),
        );
    }
}
