//! Velero's resource modifiers: rules in a ConfigMap that patch objects before they are restored.

use json_patch::{Patch, PatchErrorKind};
use kogge_model::{
    glob::Syntax,
    json::text,
    object::{name, namespace},
    yaml::{self, Reading},
};
use regex::Regex;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    FieldError,
    kinds::deserialize,
    select::{LabelFilter, NameFilter},
};

#[derive(Debug, Clone, Default)]
pub struct Modifiers(Vec<Rule>);

#[derive(Debug, Clone)]
struct Rule {
    resource: String,
    namespaces: NameFilter,
    name: Option<Regex>,
    labels: LabelFilter,
    /// JSON pointers, and the values that they must have.
    matches: Vec<(String, Value)>,
    patch: Patch,
    merges: Vec<Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Document {
    version: String,
    resource_modifier_rules: Vec<WrittenRule>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct WrittenRule {
    conditions: Conditions,
    patches: Vec<Operation>,
    merge_patches: Vec<MergePatch>,
    strategic_patches: Vec<Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Conditions {
    group_resource: String,
    namespaces: Vec<String>,
    resource_name_regex: Option<String>,
    label_selector: Option<Value>,
    matches: Vec<Match>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Match {
    path: String,
    #[serde(default)]
    value: Value,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Operation {
    #[serde(rename = "operation")]
    verb: String,
    path: String,
    #[serde(default)]
    from: String,
    #[serde(default)]
    value: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct MergePatch {
    patch_data: String,
}

impl Modifiers {
    /// Reads the only key of a ConfigMap.
    pub fn from_config_map(config_map: &Value) -> Result<Self, FieldError> {
        let data = config_map["data"].as_object().filter(|it| it.len() == 1);
        let Some((key, yaml)) = data.and_then(|it| it.iter().next()) else {
            return Err(FieldError::new("data", "must have exactly one key"));
        };
        Self::parse(text(yaml)).map_err(|it| it.within(&format!("data[{key}]")))
    }

    fn parse(yaml: &str) -> Result<Self, FieldError> {
        let document: Document = deserialize(parse_map("", yaml)?)?;
        if !document.version.eq_ignore_ascii_case("v1") {
            return Err(FieldError::new("version", "must be v1"));
        }
        if document.resource_modifier_rules.is_empty() {
            return Err(FieldError::new("resourceModifierRules", "needs at least one rule"));
        }
        let rules = document.resource_modifier_rules.into_iter().enumerate().map(|(at, rule)| {
            Rule::new(rule).map_err(|it| it.within(&format!("resourceModifierRules[{at}]")))
        });
        rules.collect::<Result<_, _>>().map(Self)
    }

    /// Applies each rule that matches the object as it was before the first of them.
    pub(super) fn apply(&self, resource: &str, object: &mut Value) -> Result<(), String> {
        let rules = self.0.iter().enumerate();
        let matching: Vec<_> = rules.filter(|(_, it)| it.matches(resource, object)).collect();
        for (at, rule) in matching {
            // A failed `test` is a condition, and leaves the object as it was.
            if let Err(error) = json_patch::patch(object, &rule.patch)
                && !matches!(error.kind, PatchErrorKind::TestFailed)
            {
                let path = error.path;
                let reason = error.kind;
                return Err(format!(
                    "resourceModifierRules[{at}] could not patch {path}: {reason}"
                ));
            }
            for merge in &rule.merges {
                json_patch::merge(object, merge);
            }
        }
        Ok(())
    }
}

impl Rule {
    fn new(written: WrittenRule) -> Result<Self, FieldError> {
        let WrittenRule { conditions, patches, merge_patches, strategic_patches } = written;
        if !strategic_patches.is_empty() {
            let reason = "is unsupported; use patches or mergePatches";
            return Err(FieldError::new("strategicPatches", reason));
        }
        if patches.is_empty() == merge_patches.is_empty() {
            return Err(FieldError::new("", "needs either patches or mergePatches"));
        }
        if conditions.group_resource.is_empty() {
            return Err(FieldError::new("conditions.groupResource", "is required"));
        }
        let name = conditions.resource_name_regex.as_deref().map(Regex::new).transpose();
        let labels = LabelFilter::new(conditions.label_selector.as_ref(), &[]);
        let operations = patches.into_iter().map(|patch| {
            let verb = patch.verb.to_lowercase();
            json!({"op": verb, "path": patch.path, "from": patch.from, "value": typed(patch.value)})
        });
        let merges = merge_patches.iter().map(|it| parse_map("mergePatches", &it.patch_data));
        Ok(Self {
            resource: conditions.group_resource,
            namespaces: NameFilter::new(&conditions.namespaces, &[]),
            name: name.map_err(|_| {
                FieldError::new("conditions.resourceNameRegex", "is not a regular expression")
            })?,
            labels: labels.map_err(|it| FieldError::new("conditions.labelSelector", it.reason))?,
            matches: conditions.matches.into_iter().map(|it| (it.path, typed(it.value))).collect(),
            patch: serde_json::from_value(operations.collect())
                .map_err(|it| FieldError::new("patches", it.to_string()))?,
            merges: merges.collect::<Result<_, _>>()?,
        })
    }

    fn matches(&self, resource: &str, object: &Value) -> bool {
        // In Velero `*` matches no dot, and `**` matches any text.
        let dots = |it: &str| it.matches('.').count();
        Syntax::Velero.matches(&self.resource, resource)
            && (self.resource.contains("**") || dots(&self.resource) == dots(resource))
            && (namespace(object).is_empty() || self.namespaces.selects(namespace(object)))
            && self.name.as_ref().is_none_or(|it| it.is_match(name(object)))
            && self.labels.selects(object)
            && self.matches.iter().all(|(path, value)| object.pointer(path) == Some(value))
    }
}

fn parse_map(field: &str, yaml: &str) -> Result<Value, FieldError> {
    let documents = yaml::documents(yaml, Reading::Kubectl);
    match documents.map_err(|it| FieldError::new(field, it.to_string()))?.as_slice() {
        [only] if only.value.is_object() => Ok(only.value.clone()),
        _ => Err(FieldError::new(field, "must be one YAML map")),
    }
}

/// Velero's values are texts. A text that is valid JSON stands for that value.
fn typed(value: Value) -> Value {
    match value {
        Value::String(text) => serde_json::from_str(&text).unwrap_or(Value::String(text)),
        Value::Null => "".into(),
        other => other,
    }
}
