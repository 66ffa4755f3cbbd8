//! Selects objects as the `target` of a kustomize patch does.

use kogge_api::flux::Selector;
use kogge_model::{ObjectKey, labels_of, object};
use regex::{Regex, RegexBuilder};
use serde_json::Value;

/// The largest compiled pattern in bytes.
const MAX_PATTERN: usize = 256 << 10;

/// The default selects every object.
#[derive(Debug, Default)]
pub struct Target {
    /// The patterns of group, version, kind, namespace and name. Each has to match a whole value.
    patterns: [Option<Regex>; 5],
    labels: kogge_model::Selector,
    annotations: kogge_model::Selector,
}

impl Target {
    /// The error starts with the name of the invalid field.
    pub fn compile(given: &Selector) -> Result<Self, String> {
        let selector = |field: &str, text: &str| {
            kogge_model::Selector::parse(text).map_err(|why| format!("{field} is not valid: {why}"))
        };
        Ok(Self {
            patterns: [
                pattern("group", &given.group)?,
                pattern("version", &given.version)?,
                pattern("kind", &given.kind)?,
                pattern("namespace", &given.namespace)?,
                pattern("name", &given.name)?,
            ],
            labels: selector("labelSelector", &given.label_selector)?,
            annotations: selector("annotationSelector", &given.annotation_selector)?,
        })
    }

    pub fn matches(&self, object: &Value) -> bool {
        let key = ObjectKey::of(object);
        let metadata = &object["metadata"];
        let version = object::text(object, "/apiVersion").rsplit('/').next().unwrap_or_default();
        let values = [key.group.as_str(), version, &key.kind, &key.namespace, &key.name];
        let mut pairs = self.patterns.iter().zip(values);
        pairs.all(|(pattern, value)| pattern.as_ref().is_none_or(|it| it.is_match(value)))
            && self.labels.matches(&labels_of(&metadata["labels"]))
            && self.annotations.matches(&labels_of(&metadata["annotations"]))
    }
}

fn pattern(field: &str, text: &str) -> Result<Option<Regex>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    let built = RegexBuilder::new(&format!("^(?:{text})$")).size_limit(MAX_PATTERN).build();
    built.map(Some).map_err(|_| format!("{field} is not a valid regular expression"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(selector: Value, want: Result<bool, &str>) {
        let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {
            "name": "web", "namespace": "shop", "labels": {"a": "b"}, "annotations": {"c": "d"}}});
        let target = Target::compile(&serde_json::from_value(selector).unwrap());
        assert_eq!(target.map(|it| it.matches(&object)), want.map_err(str::to_owned));
    }

    #[test]
    fn every_field_of_a_target_has_to_match_the_whole_value() {
        check(json!({}), Ok(true));
        check(json!({"group": "apps", "version": "v1", "kind": "Job|Deployment"}), Ok(true));
        check(json!({"namespace": "shop", "name": "w.*"}), Ok(true));
        check(json!({"kind": "Deployment", "name": "we"}), Ok(false));
        check(json!({"labelSelector": "a in (b,x)", "annotationSelector": "c=d"}), Ok(true));
        check(json!({"labelSelector": "c=d"}), Ok(false));
        check(json!({"name": "["}), Err("name is not a valid regular expression"));
    }
}
