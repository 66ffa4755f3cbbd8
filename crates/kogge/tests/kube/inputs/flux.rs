//! The hub has each version, field and allowed value of Flux's newest kinds. `fields.txt` marks each field as one that
//! acts, or as one that the condition `Unsupported` names.

use std::{collections::BTreeMap, fs, path::Path};

use kogge_api::kind::ARTIFACT_GENERATOR;
use kogge_model::object::{items, text};
use kogge_testkit::Hub;
use serde_json::{Value, json};

use super::{definitions_in, paths_or_skip};

/// The hub refuses the first kind with its way out. Only the hub writes the second one.
const WITHOUT_FIELDS: [&str; 2] = ["Bucket", "ExternalArtifact"];

#[derive(Default)]
struct Findings {
    fields: usize,
    faults: Vec<String>,
}

impl Findings {
    fn compare(&mut self, kind: &str, path: &str, flux: &Value, hub: &Value) {
        let mut fail = |why: String| self.faults.push(format!("{kind} {path}: {why}"));
        if hub.is_null() {
            return fail("the hub's schema lacks it".to_owned());
        }
        let refused = |word: &&Value| hub["enum"].as_array().is_some_and(|all| !all.contains(word));
        items(flux, "/enum")
            .iter()
            .filter(refused)
            .for_each(|it| fail(format!("the hub refuses {it}")));
        let is_optional = |field: &&Value| !items(flux, "/required").contains(field);
        // Flux states these two as rules, since a HelmRelease's template shares their schema.
        let is_ruled = kind == "OCIRepository" && path == "spec";
        for field in items(hub, "/required").iter().filter(is_optional).filter(|_| !is_ruled) {
            fail(format!("only the hub requires {field}"));
        }
        let is_open = hub["x-kubernetes-preserve-unknown-fields"] == true;
        let below =
            |found: &'_ Value| if found.is_null() && is_open { hub.clone() } else { found.clone() };
        if flux["items"]["properties"].is_object() {
            return self.compare(kind, &format!("{path}[]"), &flux["items"], &below(&hub["items"]));
        }
        let Some(fields) = flux["properties"].as_object() else {
            if !kogge_api::upstream::is_marked(kind, path) {
                fail("fields.txt has no mark for it".to_owned());
            }
            self.fields += 1;
            return;
        };
        for (name, field) in fields {
            self.compare(kind, &format!("{path}.{name}"), field, &below(&hub["properties"][name]));
        }
    }
}

/// The schema of a kind as the hub publishes it. Null if the hub does not serve that version.
fn published(hub: &Hub, group: &str, version: &str, kind: &str) -> Value {
    let printed = hub.api.kubectl(format!("get --raw /openapi/v3/apis/{group}/{version}"));
    let all: Value = serde_json::from_str(&printed.out).unwrap_or_default();
    let mut schemas = all["components"]["schemas"].as_object().into_iter().flatten();
    let found = schemas.find(|(_, it)| it["x-kubernetes-group-version-kind"][0]["kind"] == kind);
    found.map(|(_, it)| it["properties"]["spec"].clone()).unwrap_or_default()
}

/// The fields of a Go struct, with those of the structs in the same package.
fn schema_of_struct(folder: &Path, name: &str) -> Value {
    fn schema(structs: &BTreeMap<&str, &str>, name: &str) -> Value {
        if let Some(item) = name.strip_prefix("[]") {
            return json!({"items": schema(structs, item)});
        }
        let Some(body) = structs.get(name.trim_start_matches('*')) else { return json!({}) };
        let mut found = json!({"properties": {}, "required": []});
        for (declaration, tag) in body.lines().filter_map(|it| it.split_once("`json:\"")) {
            let field = tag.split([',', '"']).next().unwrap();
            found["properties"][field] =
                schema(structs, declaration.split_whitespace().last().unwrap());
            if !tag.contains("omitempty") {
                found["required"].as_array_mut().unwrap().push(field.into());
            }
        }
        found
    }
    let files =
        fs::read_dir(folder).unwrap().map(|it| fs::read_to_string(it.unwrap().path()).unwrap());
    let source: String = files.collect();
    let declared =
        source.split("\ntype ").filter_map(|it| it.split("\n}").next()?.split_once(" struct {"));
    schema(&declared.collect(), name)
}

#[test]
fn each_field_of_flux_acts_or_is_named() {
    let Some(folders) = paths_or_skip("KOGGE_FLUX_DEFINITIONS") else { return };
    let Some(generator) = paths_or_skip("KOGGE_FLUX_GENERATOR") else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let mut found = Findings::default();
    let mut all: Vec<Value> = folders.iter().flat_map(|it| definitions_in(it)).collect();
    all.retain(|it| !WITHOUT_FIELDS.contains(&text(it, "/spec/names/kind")));
    let spec = schema_of_struct(&generator[0], "ArtifactGeneratorSpec");
    all.push(json!({"spec": {"group": ARTIFACT_GENERATOR.group, "names": {"kind": ARTIFACT_GENERATOR.name},
        "versions": [{"name": ARTIFACT_GENERATOR.version, "schema": {"openAPIV3Schema": {"properties": {"spec": spec}}}}]}}));
    for definition in &all {
        let kind = text(definition, "/spec/names/kind");
        for version in items(definition, "/spec/versions") {
            let own =
                published(&hub, text(definition, "/spec/group"), text(version, "/name"), kind);
            found.compare(
                kind,
                "spec",
                &version["schema"]["openAPIV3Schema"]["properties"]["spec"],
                &own,
            );
        }
    }
    eprintln!("{} fields of {} kinds", found.fields, all.len());
    assert!(found.fields > 300, "the modules have lost their definitions");
    assert_eq!(found.faults, [""; 0]);
}
