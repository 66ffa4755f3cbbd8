//! The kinds that CustomResourceDefinitions define. `controllers::definitions` maintains their
//! status.

use std::{collections::BTreeMap, sync::Arc};

use kogge_model::{json, well_known::DEFINITION_GROUP};
use serde_json::{Value, json};

use crate::{
    object,
    registry::{Column, KindRow, OnDefinition, Resource, ScalePaths, Scope, VersionRow},
    schema::check_structural,
    status::Cause,
};

const PLURAL: &str = "customresourcedefinitions";
/// The finalizer that keeps a definition until its last object is deleted.
pub(crate) const CLEANUP: &str = "customresourcecleanup.apiextensions.k8s.io";

pub(crate) fn is_definition(resource: &Resource) -> bool {
    resource.is(DEFINITION_GROUP, PLURAL)
}

/// All definitions, with the rows of those with accepted names.
#[derive(Default)]
pub(crate) struct CustomKinds {
    pub definitions: BTreeMap<String, Definition>,
    fallbacks: BTreeMap<String, Vec<Arc<Resource>>>,
}

#[derive(Clone)]
pub(crate) struct Definition {
    pub object: Arc<Value>,
    /// Empty if the names are not accepted, or if the definition is ignored.
    pub rows: Vec<Arc<Resource>>,
    pub refused: Option<String>,
    /// Whether a row of the embedder serves the kind instead.
    is_ignored: bool,
}

impl CustomKinds {
    /// Adds or replaces a definition. `None` removes it. Returns false if the served kinds stay the
    /// same.
    pub fn set(&mut self, base: &[Arc<Resource>], name: &str, object: Option<Value>) -> bool {
        let Some(object) = object else { return self.definitions.remove(name).is_some() };
        let object = Arc::new(object);
        let (plural, group) = name.split_once('.').unwrap_or_default();
        let is_ignored =
            base.iter().any(|it| it.is(group, plural) && it.on_definition.ignores(&object));
        if let Some(known) = self.definitions.get_mut(name)
            && known.object["spec"] == object["spec"]
            && known.is_ignored == is_ignored
        {
            known.object = object;
            return false;
        }
        let row = kind_row(&object["spec"]);
        let refused = self.conflict(base, name, &row);
        let is_served = refused.is_none() && !is_ignored;
        let rows = if is_served { resources(&object, &row, false) } else { Vec::new() };
        self.definitions.insert(name.to_owned(), Definition { object, rows, refused, is_ignored });
        true
    }

    /// Adds, replaces or removes a fallback. An invalid one defines nothing, and neither does one for a
    /// group of the server itself.
    pub fn set_fallback(&mut self, base: &[Arc<Resource>], name: &str, object: Option<&Value>) {
        self.fallbacks.remove(name);
        let Some(object) = object.filter(|it| check(it).is_empty()) else { return };
        let row = kind_row(&object["spec"]);
        let is_label = |it: &str| kogge_model::names::dns_label(it).is_ok();
        let has_names = is_label(&row.plural)
            && is_label(&row.kind.to_lowercase())
            && row.versions.iter().all(|it| is_label(&it.name));
        if has_names && row.group.contains('.') && base.iter().all(|it| it.group != row.group) {
            self.fallbacks.insert(name.to_owned(), resources(object, &row, true));
        }
    }

    /// A definition comes before each fallback with its plural or its kind.
    pub fn rows(&self) -> impl Iterator<Item = Arc<Resource>> {
        let mut all: Vec<_> = self.definitions.values().flat_map(|it| it.rows.clone()).collect();
        for rows in self.fallbacks.values() {
            let clash = |a: &Resource, b: &Resource| {
                a.group == b.group && (a.plural == b.plural || a.kind == b.kind)
            };
            if rows.first().is_some_and(|first| !all.iter().any(|it| clash(it, first))) {
                all.extend(rows.iter().cloned());
            }
        }
        all.into_iter()
    }

    /// The reason why the names are refused: another kind of the group has them.
    fn conflict(&self, base: &[Arc<Resource>], name: &str, row: &KindRow) -> Option<String> {
        let base = base.iter().filter(|it| !it.is_replaced_by(&row.group, &row.plural));
        let others = self.definitions.iter().filter(|(other, _)| *other != name);
        let others = others.flat_map(|(_, it)| it.rows.iter()).chain(base);
        let mut others = others.filter(|it| it.group == row.group);
        others.find_map(|other| match other {
            other if other.plural == row.plural => {
                Some(format!("plural {:?} is taken", row.plural))
            }
            other if other.kind == row.kind => Some(format!("kind {:?} is taken", row.kind)),
            _ => None,
        })
    }
}

fn resources(definition: &Value, row: &KindRow, is_fallback: bool) -> Vec<Arc<Resource>> {
    let spec = &definition["spec"];
    let mut all = Resource::of(row, true);
    for it in all.iter_mut().filter_map(Arc::get_mut) {
        it.has_webhook = spec["conversion"]["strategy"] == "Webhook";
        it.deprecation = deprecation(spec, it);
        it.is_fallback = is_fallback;
        // The other objects may have the fields of another version.
        if it.is_storage_version && !it.has_webhook && !is_fallback {
            it.defaults_since = object::meta(definition, "resourceVersion").parse().unwrap_or(0);
        }
    }
    all
}

fn deprecation(spec: &Value, row: &Resource) -> Option<String> {
    let mut versions = json::items(&spec["versions"]).iter();
    let version = versions.find(|it| it["name"] == row.version && it["deprecated"] == true)?;
    let given = version["deprecationWarning"].as_str().map(str::to_owned);
    Some(given.unwrap_or_else(|| format!("{} {} is deprecated", row.api_version, row.kind)))
}

/// The served versions of a CustomResourceDefinition. Empty if it is invalid.
pub fn versions_of(definition: &Value) -> Vec<Arc<Resource>> {
    let spec = &definition["spec"];
    if check(definition).is_empty() {
        resources(definition, &kind_row(spec), true)
    } else {
        Vec::new()
    }
}

pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

pub(crate) fn texts(value: &Value) -> Vec<String> {
    value.as_array().into_iter().flatten().map(text).collect()
}

fn kind_row(spec: &Value) -> KindRow {
    let names = &spec["names"];
    let versions = json::items(&spec["versions"]).iter();
    KindRow {
        group: text(&spec["group"]),
        kind: text(&names["kind"]),
        plural: text(&names["plural"]),
        singular: text(&names["singular"]),
        short_names: texts(&names["shortNames"]),
        categories: texts(&names["categories"]),
        scope: if spec["scope"] == "Cluster" { Scope::Cluster } else { Scope::Namespaced },
        versions: versions.map(version_row).collect(),
    }
}

fn version_row(version: &Value) -> VersionRow {
    let scale = &version["subresources"]["scale"];
    VersionRow {
        name: text(&version["name"]),
        storage: version["storage"] == true,
        not_served: version["served"] == false,
        create_only: false,
        read_only: false,
        no_collection: false,
        on_definition: OnDefinition::Refuse,
        has_fallbacks: false,
        schema: version["schema"]["openAPIV3Schema"].clone(),
        status: version["subresources"].get("status").is_some_and(|it| !it.is_null()),
        scale: scale.is_object().then(|| ScalePaths {
            spec_replicas: text(&scale["specReplicasPath"]),
            status_replicas: text(&scale["statusReplicasPath"]),
            label_selector: text(&scale["labelSelectorPath"]),
        }),
        columns: json::items(&version["additionalPrinterColumns"]).iter().map(column).collect(),
        selectable: json::items(&version["selectableFields"])
            .iter()
            .map(|it| text(&it["jsonPath"]).trim_start_matches('.').to_owned())
            .collect(),
    }
}

fn column(column: &Value) -> Column {
    Column {
        name: text(&column["name"]),
        column_type: text(&column["type"]),
        format: text(&column["format"]),
        description: text(&column["description"]),
        priority: column["priority"].as_i64().and_then(|it| it.try_into().ok()).unwrap_or(0),
        json_path: text(&column["jsonPath"]),
    }
}

/// Sets the defaults of a definition.
pub(crate) fn set_defaults(definition: &mut Value) {
    let kind = text(&definition["spec"]["names"]["kind"]);
    if !definition["spec"].is_object() || kind.is_empty() {
        return;
    }
    let spec = &mut definition["spec"];
    if text(&spec["names"]["singular"]).is_empty() {
        spec["names"]["singular"] = kind.to_lowercase().into();
    }
    if text(&spec["names"]["listKind"]).is_empty() {
        spec["names"]["listKind"] = format!("{kind}List").into();
    }
    if spec["conversion"].is_null() {
        spec["conversion"] = json!({"strategy": "None"});
    }
}

/// Validates a definition as a whole. The schema has checked the types.
pub(crate) fn check(definition: &Value) -> Vec<Cause> {
    let spec = &definition["spec"];
    let mut causes = Vec::new();
    let expected = format!("{}.{}", text(&spec["names"]["plural"]), text(&spec["group"]));
    let name = object::meta(definition, "name");
    if name != expected {
        causes.push(Cause::invalid(
            "metadata.name",
            format!("Invalid value: {name:?}: must be spec.names.plural+\".\"+spec.group"),
        ));
    }
    if text(&spec["names"]["kind"]).is_empty() {
        causes.push(Cause::new("FieldValueRequired", "spec.names.kind", "Required value"));
    }
    let versions: Vec<&Value> = json::items(&spec["versions"]).iter().collect();
    if versions.iter().filter(|it| it["storage"] == true).count() != 1 {
        causes.push(Cause::invalid(
            "spec.versions",
            "Invalid value: must have exactly one version marked as storage version",
        ));
    }
    for (index, version) in versions.iter().enumerate() {
        let field = format!("spec.versions[{index}].schema.openAPIV3Schema");
        let schema = &version["schema"]["openAPIV3Schema"];
        if schema.is_object() {
            causes.extend(check_structural(schema, &field));
        } else {
            causes.push(Cause::new(
                "FieldValueRequired",
                &field,
                "Required value: schemas are required",
            ));
        }
    }
    if !matches!(spec["scope"].as_str(), Some("Namespaced" | "Cluster")) {
        let message = "Unsupported value: supported values: \"Cluster\", \"Namespaced\"";
        causes.push(Cause::new("FieldValueNotSupported", "spec.scope", message));
    }
    causes
}
