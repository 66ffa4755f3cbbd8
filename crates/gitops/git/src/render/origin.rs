//! Finds the file of each object that kustomize built. kustomize adds an annotation with it if
//! `buildMetadata` requests that.

use kogge_model::yaml::{self, Reading};
use serde_json::{Map, Value};

/// The item of `buildMetadata` that requests the annotation.
pub(super) const BUILD_METADATA: &str = "originAnnotations";
/// The annotation. Its value is YAML with `path`, or with `configuredIn` for generated objects.
const ANNOTATION: &str = "config.kubernetes.io/origin";

/// Whether a kustomization requests the annotation itself. Its objects then keep it.
pub(super) fn is_requested(kustomization: &Map<String, Value>) -> bool {
    let metadata = kustomization.get("buildMetadata").and_then(Value::as_array);
    metadata.is_some_and(|items| items.iter().any(|it| it == BUILD_METADATA))
}

/// The file of an object, relative to the directory of the build; `None` if it is from another
/// repository.
pub(super) fn of(value: &Value) -> Option<String> {
    let annotation = value["metadata"]["annotations"][ANNOTATION].as_str()?;
    let origin = yaml::documents(annotation, Reading::Kustomize).ok()?.into_iter().next()?;
    let text = |field: &str| origin.value[field].as_str().map(str::to_owned);
    if text("repo").is_some() {
        return None;
    }
    text("path").or_else(|| text("configuredIn"))
}

/// Changes the path in the annotation.
pub(super) fn map_path(value: &mut Value, change: impl Fn(&str) -> String) {
    let annotation =
        value.pointer_mut("/metadata/annotations").and_then(|it| it.get_mut(ANNOTATION));
    let Some(Value::String(text)) = annotation else { return };
    let line = |line: &str| match line.strip_prefix("path: ") {
        Some(path) => format!("path: {}", change(path)),
        None => line.to_owned(),
    };
    *text = text.split_inclusive('\n').map(line).collect();
}

/// Removes the annotation. `replacements` may have copied it, so this searches the whole object.
pub(super) fn remove(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove),
        Value::Object(fields) => {
            if let Some(Value::Object(annotations)) = fields.get_mut("annotations")
                && annotations.remove(ANNOTATION).is_some()
                && annotations.is_empty()
            {
                fields.remove("annotations");
            }
            fields.values_mut().for_each(remove);
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_origin_is_read_and_removed() {
        let check = |origin: &str, other: bool, want: Option<&str>| {
            let mut value = json!({"metadata": {"name": "a", "annotations": {ANNOTATION: origin}}});
            let mut after = json!({"metadata": {"name": "a"}});
            if other {
                value["metadata"]["annotations"]["x"] = "y".into();
                after["metadata"]["annotations"] = json!({"x": "y"});
            }
            assert_eq!(of(&value).as_deref(), want);
            remove(&mut value);
            assert_eq!(value, after);
        };
        check("path: ../base/a.yaml\n", false, Some("../base/a.yaml"));
        let generated =
            "configuredIn: kustomization.yaml\nconfiguredBy: {kind: ConfigMapGenerator}\n";
        check(generated, true, Some("kustomization.yaml"));
        check("path: a.yaml\nrepo: https://example.com/x\n", true, None);
    }
}
