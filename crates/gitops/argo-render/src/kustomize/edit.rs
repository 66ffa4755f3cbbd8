//! Changes a kustomization by the field `kustomize` of a source.

use std::collections::BTreeMap;

use kogge_git::{Tree, path::resolve};
use kogge_model::json::{self, items};
use serde_json::{Value, json};

use crate::{
    build::Part,
    error::Error,
    settings::{Kustomize, Replicas},
};

pub(super) fn apply(
    part: &Part<'_>,
    tree: &Tree,
    settings: &Kustomize,
    kustomization: &Value,
) -> Result<Value, Error> {
    let invalid = |why: String| Error::Invalid(format!("{}.kustomize.{why}", part.field));
    let mut edited = kustomization.clone();
    // The build reports this.
    if !edited.is_object() {
        return Ok(edited);
    }
    let texts = [
        ("namePrefix", &settings.name_prefix),
        ("nameSuffix", &settings.name_suffix),
        ("namespace", &settings.namespace),
    ];
    for (field, text) in texts.into_iter().filter(|(_, text)| !text.is_empty()) {
        edited[field] = text.as_str().into();
    }
    for image in &settings.images {
        set_image(&mut edited, &part.expand(image)).map_err(invalid)?;
    }
    for Replicas { name, count } in &settings.replicas {
        let count = json::unquoted(count).parse::<u32>();
        let count = count.map_err(|_| invalid(format!("replicas: {name} needs a number")))?;
        replace_named(list(&mut edited, "replicas"), json!({"name": name, "count": count}));
    }
    add_metadata(part, settings, &mut edited).map_err(invalid)?;
    for patch in &settings.patches {
        list(&mut edited, "patches").push(patch.clone());
    }
    for component in &settings.components {
        let exists = || resolve(tree.path(), component).is_some_and(|it| tree.at(&it).is_ok());
        let is_new = !items(&edited["components"]).iter().any(|it| it == component);
        if is_new && (!settings.ignore_missing_components || exists()) {
            list(&mut edited, "components").push(component.as_str().into());
        }
    }
    Ok(edited)
}

/// The list in a field of a mapping. A single value becomes its item, so that nothing is lost.
pub(super) fn list<'a>(kustomization: &'a mut Value, field: &str) -> &'a mut Vec<Value> {
    let value = &mut kustomization[field];
    if !value.is_array() {
        *value = Value::from_iter(Some(value.take()).filter(|it| !it.is_null()));
    }
    value.as_array_mut().expect("the field has just become a list")
}

fn replace_named(list: &mut Vec<Value>, item: Value) {
    list.retain(|it| it["name"] != item["name"]);
    list.push(item);
}

/// Reads `[NAME=]IMAGE[:TAG][@DIGEST]`. It replaces the whole item, but `*` keeps a part of that.
fn set_image(kustomization: &mut Value, text: &str) -> Result<(), String> {
    let (old_name, image) = text.split_once('=').unwrap_or(("", text));
    let (image, digest) = image.split_once('@').unwrap_or((image, ""));
    // A colon before a slash belongs to the port of a registry.
    let tagged = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
    let (image, tag) = tagged.unwrap_or((image, ""));
    if image == text {
        return Err(format!("images: {text} has neither a tag nor a new name"));
    }
    let (name, new_name) = if old_name.is_empty() { (image, "") } else { (old_name, image) };
    let images = list(kustomization, "images");
    let old = images.iter().find(|it| it["name"] == name).unwrap_or(&Value::Null);
    let mut new = json!({"name": name});
    for (field, given) in [("newName", new_name), ("newTag", tag), ("digest", digest)] {
        let value = if given == "*" { json::text(&old[field]) } else { given };
        if !value.is_empty() {
            new[field] = value.into();
        }
    }
    replace_named(images, new);
    // kustomize applies the items in their order, and its command sorts them.
    images.sort_by(|a, b| json::text(&a["name"]).cmp(json::text(&b["name"])));
    Ok(())
}

fn add_metadata(part: &Part<'_>, settings: &Kustomize, edited: &mut Value) -> Result<(), String> {
    let expanded = |all: &BTreeMap<String, String>| -> BTreeMap<String, String> {
        all.iter().map(|(name, value)| (name.clone(), part.expand(value))).collect()
    };
    let taken = |field: &str, name: String| {
        format!("common{field}: the kustomization has {name} already; set forceCommon{field}")
    };
    if !settings.common_labels.is_empty() {
        let labels = expanded(&settings.common_labels);
        add(labels_of(edited, settings)?, &labels, settings.force_common_labels)
            .map_err(|it| taken("Labels", it))?;
    }
    let mut annotations = settings.common_annotations.clone();
    if settings.common_annotations_envsubst {
        annotations = expanded(&annotations);
    }
    if !annotations.is_empty() {
        add(&mut edited["commonAnnotations"], &annotations, settings.force_common_annotations)
            .map_err(|it| taken("Annotations", it))?;
    }
    Ok(())
}

/// The mapping that gets the labels of the source.
fn labels_of<'a>(edited: &'a mut Value, settings: &Kustomize) -> Result<&'a mut Value, String> {
    let in_templates = settings.label_include_templates;
    if !settings.label_without_selector {
        if in_templates {
            return Err("labelIncludeTemplates needs labelWithoutSelector".to_owned());
        }
        return Ok(&mut edited["commonLabels"]);
    }
    let all = list(edited, "labels");
    let fits = |item: &Value| {
        item.is_object()
            && item["includeSelectors"] != true
            && (item["includeTemplates"] == true) == in_templates
    };
    let index = all.iter().position(fits).unwrap_or_else(|| {
        all.push(json!({"includeTemplates": in_templates}));
        all.len() - 1
    });
    Ok(&mut all[index]["pairs"])
}

/// The error is the first name that the mapping has already.
fn add(to: &mut Value, pairs: &BTreeMap<String, String>, is_forced: bool) -> Result<(), String> {
    if let Some(taken) = pairs.keys().find(|it| !is_forced && to.get(it).is_some()) {
        return Err(taken.clone());
    }
    json_patch::merge(to, &json!(pairs));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(image: &str, want: &Value) {
        let mut kustomization = json!({"images": [{"name": "a", "newName": "b", "newTag": "1"}]});
        set_image(&mut kustomization, image).unwrap();
        assert_eq!(items(&kustomization["images"]).last(), Some(want));
    }

    #[test]
    fn image_replaces_the_item_of_its_name() {
        check("a:2", &json!({"name": "a", "newTag": "2"}));
        check("a=*:2", &json!({"name": "a", "newName": "b", "newTag": "2"}));
        check("a=r:5000/c:*", &json!({"name": "a", "newName": "r:5000/c", "newTag": "1"}));
        check("a=r:5000/c", &json!({"name": "a", "newName": "r:5000/c"}));
        check("c:2@sha256:0", &json!({"name": "c", "newTag": "2", "digest": "sha256:0"}));
    }
}
