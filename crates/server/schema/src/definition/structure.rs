//! Checks that a schema is structural, and that its defaults are valid.

use kogge_cel::kubernetes::Programs;
use kogge_model::json::{entries, items, text};
use serde_json::{Value, json};

use super::expressions;
use crate::{
    Schema, defaults,
    path::Path,
    prune, rules,
    validate::{causes::Causes, custom},
};

/// A branch of `anyOf` and the like only restricts values, and may have none of these.
const ONLY_OUTSIDE: [&str; 13] = [
    "type",
    "additionalProperties",
    "default",
    "title",
    "description",
    "nullable",
    "x-kubernetes-preserve-unknown-fields",
    "x-kubernetes-embedded-resource",
    "x-kubernetes-int-or-string",
    "x-kubernetes-list-map-keys",
    "x-kubernetes-list-type",
    "x-kubernetes-map-type",
    rules::RULES,
];

pub(super) struct Walk<'a> {
    pub causes: &'a mut Causes,
    pub warnings: Vec<String>,
    programs: Programs,
}

impl<'a> Walk<'a> {
    pub fn new(causes: &'a mut Causes) -> Self {
        Self { causes, warnings: Vec::new(), programs: Programs::default() }
    }

    pub fn root(&mut self, schema: &Value, path: &Path) {
        if schema.get("additionalProperties").is_some() {
            self.causes
                .forbidden(&path.field("additionalProperties"), "must not be used at the root");
        }
        if schema["nullable"] == true {
            self.causes.forbidden(&path.field("nullable"), "nullable cannot be true at the root");
        }
        let metadata = &schema["properties"]["metadata"];
        let is_name = |(name, _): (&String, &Value)| name == "name" || name == "generateName";
        if !entries(metadata)
            .all(|(key, _)| ["type", "properties", "default"].contains(&key.as_str()))
            || !entries(&metadata["properties"]).all(is_name)
        {
            let why = "must not specify anything other than name and generateName, but metadata is implicitly specified";
            self.causes.forbidden(&path.field("properties").key("metadata"), why);
        }
        self.node(schema, path, true, true);
    }

    /// `has_old` is false below a list whose items have no keys.
    fn node(&mut self, schema: &Value, path: &Path, is_root: bool, has_old: bool) {
        let is_resource = is_root || schema["x-kubernetes-embedded-resource"] == true;
        for (name, wanted) in [("apiVersion", "string"), ("kind", "string"), ("metadata", "object")]
        {
            if let Some(field) =
                schema["properties"].get(name).filter(|it| is_resource && it["type"] != wanted)
            {
                self.causes.invalid(
                    &path.field("properties").key(name).field("type"),
                    &field["type"],
                    format!("must be {wanted}"),
                );
            }
        }
        self.extensions(schema, path);
        // Only at the root does Kubernetes ask that the fields of a branch exist outside it.
        self.branches(schema, is_root.then_some(schema), path, path);
        self.default(schema, path);
        let place = expressions::Place { schema, is_resource, has_old };
        self.warnings.extend(expressions::check(place, &self.programs, path, self.causes));
        for (name, field) in entries(&schema["properties"]) {
            self.node(field, &path.field("properties").key(name), false, has_old);
        }
        let has_keys = schema["x-kubernetes-list-type"] == "map";
        for (name, has_old) in [("additionalProperties", has_old), ("items", has_old && has_keys)] {
            if schema[name].is_object() {
                self.node(&schema[name], &path.field(name), false, has_old);
            }
        }
    }

    fn extensions(&mut self, schema: &Value, path: &Path) {
        const PRESERVES: &str = "x-kubernetes-preserve-unknown-fields";
        let preserves = &schema[PRESERVES];
        let item = &schema["items"];
        if preserves == false {
            self.causes.invalid(&path.field(PRESERVES), preserves, "must be true or undefined");
        } else if preserves == true && schema["x-kubernetes-int-or-string"] == true {
            self.causes.invalid(
                &path.field(PRESERVES),
                preserves,
                "must be false if x-kubernetes-int-or-string is true",
            );
        }
        if schema["x-kubernetes-embedded-resource"] == true
            && preserves != true
            && schema.get("properties").is_none()
        {
            let why = format!(
                "must not be empty if x-kubernetes-embedded-resource is true without {PRESERVES}"
            );
            self.causes.required(&path.field("properties"), &why);
        }
        if schema.get("x-kubernetes-map-type").is_some() && schema["type"] != "object" {
            self.causes.invalid(
                &path.field("type"),
                &schema["type"],
                "must be object if x-kubernetes-map-type is specified",
            );
        }
        match text(&schema["x-kubernetes-list-type"]) {
            "set" if item["type"] == "object" && item["x-kubernetes-map-type"] != "atomic" => {
                let why = "must be atomic as item of a list with x-kubernetes-list-type=set";
                self.causes.invalid(
                    &path.field("items").field("x-kubernetes-map-type"),
                    &item["x-kubernetes-map-type"],
                    why,
                );
            }
            "map" if item["type"] != "object" => {
                self.causes.invalid(
                    &path.field("items").field("type"),
                    &item["type"],
                    "must be object if parent array's x-kubernetes-list-type is map",
                );
            }
            "" if schema.get("x-kubernetes-list-map-keys").is_some() => {
                self.causes.required(
                    &path.field("x-kubernetes-list-type"),
                    "must be map if x-kubernetes-list-map-keys is non-empty",
                );
            }
            _ => {}
        }
    }

    /// Checks the branches of `holder`. `outside` is the schema of the same value outside all branches.
    fn branches(&mut self, holder: &Value, outside: Option<&Value>, path: &Path, outer: &Path) {
        let int_or_string = json!([{"type": "integer"}, {"type": "string"}]);
        for junctor in ["allOf", "anyOf", "oneOf"] {
            for (index, branch) in items(&holder[junctor])
                .iter()
                .enumerate()
                .filter(|_| holder[junctor] != int_or_string)
            {
                self.branch(branch, outside, &path.field(junctor).index(index), outer);
            }
        }
        if let Some(branch) = holder.get("not") {
            self.branch(branch, outside, &path.field("not"), outer);
        }
    }

    fn branch(&mut self, branch: &Value, outside: Option<&Value>, path: &Path, outer: &Path) {
        if outside.is_some_and(Value::is_null) {
            return self.causes.required(outer, &format!("because it is defined in {path}"));
        }
        for field in
            ONLY_OUTSIDE.into_iter().filter(|it| branch.get(it).is_some_and(|value| value != false))
        {
            self.causes.forbidden(&path.field(field), "must be empty to be structural");
        }
        self.branches(branch, outside, path, outer);
        for (name, field) in entries(&branch["properties"]) {
            let lists = [path, outer].map(|it| it.field("properties"));
            self.branch(
                field,
                outside.map(|it| &it["properties"][name]),
                &lists[0].key(name),
                &lists[1].key(name),
            );
        }
        if let Some(item) = branch.get("items") {
            self.branch(
                item,
                outside.map(|it| &it["items"]),
                &path.field("items"),
                &outer.field("items"),
            );
        }
    }

    fn default(&mut self, schema: &Value, path: &Path) {
        let Some(given) = schema.get("default") else { return };
        let graph = Schema::structural(schema);
        let path = path.field("default");
        let mut value = given.clone();
        if !prune::prune_value(graph.root(), &mut value).is_empty() {
            return self.causes.invalid(&path, given, "must not have unknown fields");
        }
        let mut faults = custom::validate(graph.root(), given, None);
        if faults.is_empty() {
            defaults::apply(graph.root(), &mut value);
            faults = rules::of_value(schema, &self.programs, &value, None).0;
        }
        for mut fault in faults {
            let below = fault.field.trim_start_matches("<nil>");
            fault.field = format!(
                "{path}{}{below}",
                if below.is_empty() || below.starts_with('[') { "" } else { "." }
            );
            self.causes.add(fault);
        }
    }
}
