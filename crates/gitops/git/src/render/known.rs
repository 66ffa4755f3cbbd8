//! Drops the unknown fields of the top kustomization, as Flux does. kustomize would refuse them.

use serde_json::Value;

use super::mentions::is_same;

/// The fields of a kustomization.
const TOP: &str = "apiVersion kind metadata openapi namePrefix nameSuffix namespace commonLabels \
    labels commonAnnotations patchesStrategicMerge patchesJson6902 patches images imageTags \
    replacements replicas vars sortOptions resources components crds bases configMapGenerator \
    secretGenerator helmGlobals helmCharts helmChartInflationGenerator generatorOptions \
    configurations generators transformers validators buildMetadata";
const PATCH: &str = "path patch target options";
const IMAGE: &str = "name newName tagSuffix newTag digest";
const SELECTOR: &str = "group version kind name namespace annotationSelector labelSelector";
const OPTIONS: &str = "labels annotations disableNameSuffixHash immutable";

/// The fields of the objects at a path. A path passes through lists.
const BELOW: [(&str, &str); 19] = [
    ("metadata", "name namespace labels annotations"),
    ("labels", "pairs includeSelectors includeTemplates fields"),
    ("patches", PATCH),
    ("patches.target", SELECTOR),
    ("patchesJson6902", PATCH),
    ("patchesJson6902.target", SELECTOR),
    ("images", IMAGE),
    ("imageTags", IMAGE),
    ("replicas", "name count"),
    ("replacements", "path source sourceValue targets"),
    ("replacements.source", "group version kind name namespace fieldPath options"),
    ("replacements.targets", "select reject fieldPaths options"),
    ("replacements.targets.select", SELECTOR),
    ("replacements.targets.reject", SELECTOR),
    ("configMapGenerator", "namespace name behavior literals files envs env options"),
    ("configMapGenerator.options", OPTIONS),
    ("secretGenerator", "namespace name behavior literals files envs env options type"),
    ("secretGenerator.options", OPTIONS),
    ("generatorOptions", OPTIONS),
];

/// Without `resources` and `bases`, unknown fields at the top stay, and kustomize refuses them. One
/// may be a misspelled `resources`, and the hub would then prune all objects.
pub(super) fn drop_unknown(kustomization: &mut Value) {
    let Value::Object(fields) = kustomization else { return };
    if fields.keys().any(|it| is_among(it, "resources bases")) {
        fields.retain(|key, _| is_among(key, TOP));
    }
    for (path, known) in BELOW {
        retain(kustomization, path, known);
    }
}

fn retain(value: &mut Value, path: &str, known: &str) {
    let (first, rest) = path.split_once('.').unwrap_or((path, ""));
    match value {
        Value::Array(items) => items.iter_mut().for_each(|it| retain(it, path, known)),
        Value::Object(fields) if path.is_empty() => {
            // A generator without data may have a misspelled `literals`, and would empty its object.
            let is_generator = is_among("literals", known);
            if !is_generator || fields.keys().any(|it| is_among(it, "literals files envs env")) {
                fields.retain(|key, _| is_among(key, known));
            }
        }
        Value::Object(fields) => {
            let below = fields.iter_mut().filter(|(key, _)| is_same(key, first));
            below.for_each(|(_, it)| retain(it, rest, known));
        }
        _ => {}
    }
}

fn is_among(key: &str, names: &str) -> bool {
    names.split(' ').any(|it| is_same(key, it))
}
