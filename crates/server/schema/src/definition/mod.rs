//! Checks a CustomResourceDefinition as a cluster does.
//!
//! `servable` has the checks that every definition must pass, also a restored or a learnt one. [`review`]
//! has the others, and accepts the faults of a stored definition: this file for names and versions,
//! `structure` for the schema, and `expressions` for its rules in CEL.

mod expressions;
pub(super) mod servable;
mod structure;

use std::collections::BTreeSet;

use kogge_model::json::{items, text};
use serde_json::Value;

use super::{
    path::Path,
    validate::{causes::Causes, texts},
};
use crate::{names::NameRule, status::Cause};

const APPROVAL: &str = "api-approved.kubernetes.io";

/// Returns the faults that a write adds, and warnings. `known` are those that other checks have found.
pub fn review(
    definition: &Value,
    old: Option<&Value>,
    known: &[Cause],
) -> (Vec<Cause>, Vec<String>) {
    let mut causes = Causes::default();
    if let Some(old) = old {
        if old["spec"] == definition["spec"] {
            return Default::default();
        }
        update(definition, old, &mut causes);
    }
    let (mut found, warnings) = faults(definition);
    if let Some((stored, _)) = old.filter(|_| !found.is_empty()).map(faults) {
        found.retain(|it| !stored.contains(it));
    }
    found.extend(causes.done());
    found.retain(|cause| known.iter().all(|it| it.field != cause.field));
    (found, warnings)
}

fn faults(definition: &Value) -> (Vec<Cause>, Vec<String>) {
    let spec = &definition["spec"];
    let path = Path::Root.field("spec");
    let mut causes = Causes::default();
    group(definition, &mut causes);
    names(&spec["names"], &path.field("names"), &mut causes);
    conversion(&spec["conversion"], &path.field("conversion"), &mut causes);
    if spec["preserveUnknownFields"] == true {
        let why = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead";
        causes.invalid(&path.field("preserveUnknownFields"), &true.into(), why);
    }
    let versions = items(&spec["versions"]);
    let list = path.field("versions");
    if versions.iter().map(|it| text(&it["name"])).collect::<BTreeSet<_>>().len() < versions.len() {
        causes.invalid(&list, &"".into(), "must contain unique version names");
    }
    let mut walk = structure::Walk::new(&mut causes);
    for (index, it) in versions.iter().enumerate() {
        version(it, &list.index(index), walk.causes);
        if let Some(schema) = it["schema"].get("openAPIV3Schema") {
            walk.root(schema, &list.index(index).field("schema").field("openAPIV3Schema"));
        }
    }
    let warnings = walk.warnings;
    (causes.done(), warnings)
}

fn group(definition: &Value, causes: &mut Causes) {
    let spec = Path::Root.field("spec");
    let metadata = Path::Root.field("metadata");
    let value = &definition["spec"]["group"];
    let path = spec.field("group");
    let group = text(value);
    if group.is_empty() {
        causes.required(&path, "");
    } else if let Some(why) = NameRule::Subdomain.check(group) {
        causes.invalid(&path, value, why);
    } else if !group.contains('.') {
        causes.invalid(&path, value, "should be a domain with at least one dot");
    }
    let is_protected = ["k8s.io", "kubernetes.io"]
        .iter()
        .any(|it| format!(".{group}").ends_with(&format!(".{it}")));
    let approval = &definition["metadata"]["annotations"][APPROVAL];
    let annotations = metadata.field("annotations");
    let why = format!(
        "protected groups must have approval annotation {APPROVAL:?} with either a URL or a reason starting with \"unapproved\""
    );
    match text(approval) {
        given if !is_protected || given.starts_with("unapproved") || given.contains("://") => {}
        "" => causes.required(&annotations.key(APPROVAL), &why),
        _ => causes.invalid(&annotations.key(APPROVAL), approval, why),
    }
}

/// Checks a name that may be absent.
fn label(value: &Value, is_kind: bool, path: &Path, causes: &mut Causes) {
    let name = if is_kind { text(value).to_lowercase() } else { text(value).to_owned() };
    if let Some(why) = texts::letter_label(&name).filter(|_| !name.is_empty()) {
        causes.invalid(path, value, why);
    }
}

fn names(names: &Value, path: &Path, causes: &mut Causes) {
    for field in ["plural", "singular", "kind", "listKind"] {
        label(&names[field], field.ends_with("ind"), &path.field(field), causes);
        if text(&names[field]).is_empty() {
            causes.required(&path.field(field), "");
        }
    }
    for list in ["shortNames", "categories"] {
        for (index, it) in items(&names[list]).iter().enumerate() {
            causes.check(text(it), &path.field(list).index(index), texts::letter_label);
        }
    }
    if names["kind"] == names["listKind"] {
        causes.invalid(
            &path.field("listKind"),
            &names["listKind"],
            "kind and listKind may not be the same",
        );
    }
}

fn version(version: &Value, path: &Path, causes: &mut Causes) {
    causes.check(text(&version["name"]), &path.field("name"), texts::letter_label);
    let is_idle = version.get("deprecationWarning").is_some() && version["deprecated"] != true;
    causes.refuse(
        is_idle,
        version,
        path,
        "deprecationWarning",
        "can only be set for deprecated versions",
    );
    causes.each(version, path, "selectableFields", |field, path, causes| {
        let steps = text(&field["jsonPath"]).strip_prefix('.').unwrap_or_default().split('.');
        let found = steps.fold(&version["schema"]["openAPIV3Schema"], |at, step| {
            at["properties"].get(step).unwrap_or(&at["additionalProperties"])
        });
        let is_odd = !matches!(text(&found["type"]), "boolean" | "integer" | "string")
            && !text(&field["jsonPath"]).contains('[');
        causes.refuse(
            is_odd,
            field,
            path,
            "jsonPath",
            "must point to a field of type string, boolean or integer",
        );
    });
    for (index, column) in items(&version["additionalPrinterColumns"]).iter().enumerate() {
        let list = path.field("additionalPrinterColumns");
        let path = list.index(index);
        let formats =
            ["byte", "date", "date-time", "double", "float", "int32", "int64", "password"];
        causes.one_of(column, &path, "format", &formats);
        for (field, shown) in [("name", "name"), ("type", "type"), ("jsonPath", "JSONPath")] {
            match text(&column[field]) {
                "" => causes.required(&path.field(shown), ""),
                _ if field == "type" => causes.one_of(
                    column,
                    &path,
                    field,
                    &["boolean", "date", "integer", "number", "string"],
                ),
                given if field == "jsonPath" && !given.starts_with('.') => {
                    causes.invalid(
                        &path.field(shown),
                        &column[field],
                        "must be a simple json path starting with .",
                    );
                }
                _ => {}
            }
        }
    }
    let Some(scale) = version["subresources"].get("scale") else { return };
    let subresources = path.field("subresources");
    let path = subresources.field("scale");
    for (field, below) in [("specReplicasPath", ".spec"), ("statusReplicasPath", ".status")] {
        match text(&scale[field]) {
            "" => causes.required(&path.field(field), ""),
            given if given.starts_with(&format!("{below}.")) => {}
            _ => causes.invalid(
                &path.field(field),
                &scale[field],
                format!("should be a json path under {below}"),
            ),
        }
    }
}

fn conversion(conversion: &Value, path: &Path, causes: &mut Causes) {
    causes.one_of(conversion, path, "strategy", &["None", "Webhook"]);
    for (field, shown) in [
        ("clientConfig", "webhookClientConfig"),
        ("conversionReviewVersions", "conversionReviewVersions"),
    ] {
        match (conversion["strategy"] == "Webhook", conversion["webhook"][field].is_null()) {
            (true, true) => {
                causes.required(&path.field(shown), "required when strategy is set to Webhook");
            }
            (false, false) => causes.forbidden(
                &path.field(shown),
                "should not be set when strategy is not set to Webhook",
            ),
            _ => {}
        }
    }
}

/// Stored objects depend on these fields.
fn update(definition: &Value, old: &Value, causes: &mut Causes) {
    if kogge_model::object::is_true(old, "Established") {
        for (pointer, field) in
            [("/spec/scope", "spec.scope"), ("/spec/names/kind", "spec.names.kind")]
        {
            let value = kogge_model::object::at(definition, pointer);
            if old.pointer(pointer) != Some(value) {
                causes.invalid(&Path::Root.field(field), value, "field is immutable");
            }
        }
    }
}
