//! Joins the objects of all sources, and gives each its namespace and the labels of its owner.

use std::collections::{BTreeMap, BTreeSet};

use kogge_git::{RenderedObject, finish_objects};
use kogge_model::{ObjectKey, json, object};
use serde_json::Value;

use crate::{build::Build, error::Error};

pub(crate) fn join(
    build: &Build<'_>,
    objects: Vec<RenderedObject>,
) -> Result<Vec<RenderedObject>, Error> {
    if let Some(it) = objects.iter().find(|it| has_vault_placeholders(&it.value)) {
        let subject = format!("{}: {}", it.file, ObjectKey::of(&it.value));
        return Err(Error::needs_program(&subject, "argocd-vault-plugin"));
    }
    let mut objects = finish_objects(objects, build.options)?;
    set_namespaces(build, &mut objects);
    let mut seen = BTreeSet::new();
    let is_last = |rendered: &RenderedObject| {
        let key = ObjectKey::of(&rendered.value);
        key.name.is_empty() || seen.insert(key)
    };
    objects.reverse();
    objects.retain(is_last);
    objects.reverse();
    Ok(objects)
}

/// Argo CD can find this plugin without a field in the Application. The placeholder would become the password.
fn has_vault_placeholders(value: &Value) -> bool {
    let is_placeholder = |text: &str| text.contains("<path:") && text.contains('#');
    let mut texts = json::entries(&value["stringData"]).chain(json::entries(&value["data"]));
    object::annotation(value, "avp.kubernetes.io/path").is_some()
        || value["kind"] == "Secret" && texts.any(|(_, it)| is_placeholder(json::text(it)))
}

/// A kind that only the cluster defines counts as namespaced. Its applier corrects that.
fn set_namespaces(build: &Build<'_>, objects: &mut [RenderedObject]) {
    let definition = |rendered: &RenderedObject| {
        let text = |path| object::text(&rendered.value, path).to_owned();
        let kind = (text("/spec/group"), text("/spec/names/kind"));
        (kind, text("/spec/scope") == "Cluster")
    };
    let definitions = objects.iter().filter(|it| it.value["kind"] == "CustomResourceDefinition");
    let mut known: BTreeMap<_, _> = definitions.map(definition).collect();
    let default = &build.spec.destination.namespace;
    for RenderedObject { value, .. } in objects {
        let ObjectKey { group, kind, namespace, .. } = ObjectKey::of(value);
        let is_cluster_wide = known.entry((group, kind)).or_insert_with_key(|(group, kind)| {
            let mut rows = kogge_schema::builtin().resources().iter();
            let row = rows.find(|it| it.group == group && it.kind == kind);
            row.map_or_else(|| build.hub.is_cluster_wide(group, kind), |it| !it.namespaced)
        });
        if *is_cluster_wide {
            value["metadata"].as_object_mut().map(|it| it.remove("namespace"));
        } else if namespace.is_empty() && !default.is_empty() {
            value["metadata"]["namespace"] = default.as_str().into();
        }
    }
}
