//! Checks patches, deletions and evictions for an object of the view, and converts them for its
//! cluster. Pure.

use kogge_model::well_known::CLUSTER_LABEL;
use serde_json::Value;

/// The fields that a patch may change, or name as a precondition, as JSON pointers.
const PATCHABLE: [&str; 6] = [
    "/metadata/annotations",
    "/metadata/finalizers",
    "/metadata/labels",
    "/metadata/resourceVersion",
    "/metadata/uid",
    "/spec/unschedulable",
];

/// The places of a resourceVersion in a patch, in DeleteOptions and in an Eviction.
const VERSIONS: [&str; 3] = [
    "/metadata/resourceVersion",
    "/preconditions/resourceVersion",
    "/deleteOptions/preconditions/resourceVersion",
];

/// The first field of a patch that cannot be changed on the fleet, such as `spec.taints`.
pub(super) fn refused_field(patch: &Value) -> Option<String> {
    let label = format!("/metadata/labels/{}", CLUSTER_LABEL.replace('/', "~1"));
    let is_below = |it: &str, field: &str| {
        it.strip_prefix(field).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let is_allowed =
        |it: &String| *it != label && PATCHABLE.iter().any(|field| is_below(it, field));
    let refused = changed_fields(patch).into_iter().find(|it| !is_allowed(it))?;
    Some(refused.trim_start_matches('/').replace('/', ".").replace("~1", "/"))
}

/// Whether a patch is that of `kubectl rollout restart`.
pub(super) fn is_restart(patch: &Value) -> bool {
    const RESTARTED: &str =
        "/spec/template/metadata/annotations/kubectl.kubernetes.io~1restartedAt";
    patch.is_object() && changed_fields(patch) == [RESTARTED]
}

fn changed_fields(patch: &Value) -> Vec<String> {
    let Value::Array(operations) = patch else { return leaves("", patch) };
    let changes = operations.iter().filter(|it| it["op"] != "test");
    let pointers = changes.flat_map(|it| [&it["path"], &it["from"]]);
    pointers.filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The pointers to all values of a merge patch.
fn leaves(pointer: &str, patch: &Value) -> Vec<String> {
    let Value::Object(fields) = patch else { return vec![pointer.to_owned()] };
    let below = |(key, value): (&String, &Value)| {
        // A directive of a strategic merge patch names its field: `$setElementOrder/finalizers`.
        let field =
            key.split_once('/').filter(|_| key.starts_with('$')).map_or(&**key, |(_, field)| field);
        leaves(&format!("{pointer}/{}", field.replace('/', "~1")), value)
    };
    fields.iter().flat_map(below).collect()
}

/// Replaces each resourceVersion of a request body that `translate` knows.
pub(super) fn translate_versions(body: &mut Value, translate: impl Fn(&str) -> Option<String>) {
    let replace = |version: Option<&mut Value>| {
        if let Some(Value::String(version)) = version
            && let Some(translated) = translate(version)
        {
            *version = translated;
        }
    };
    for pointer in VERSIONS {
        replace(body.pointer_mut(pointer));
    }
    let operations = body.as_array_mut().into_iter().flatten();
    operations.filter(|it| it["path"] == VERSIONS[0]).for_each(|it| replace(it.get_mut("value")));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(patch: &Value, refused: Option<&str>) {
        assert_eq!(refused_field(patch).as_deref(), refused);
    }

    #[test]
    fn patches_change_only_metadata_and_unschedulable() {
        check(
            &json!({"spec": {"unschedulable": null}, "metadata": {"labels": {"a/b": "c"}}}),
            None,
        );
        check(&json!({"metadata": {"$deleteFromPrimitiveList/finalizers": ["a"]}}), None);
        check(&json!([{"op": "remove", "path": "/metadata/finalizers/0"}]), None);
        check(&json!({"spec": {"taints": []}}), Some("spec.taints"));
        check(&json!({"spec": {"$patch": "replace"}}), Some("spec.$patch"));
        check(&json!({"metadata": {"ownerReferences": []}}), Some("metadata.ownerReferences"));
        check(&json!([{"op": "move", "from": "/spec", "path": "/metadata/labels"}]), Some("spec"));
        let moved = json!({"metadata": {"labels": {CLUSTER_LABEL: "us"}}});
        check(&moved, Some("metadata.labels.kogge.dev/cluster"));
    }

    #[test]
    fn versions_of_preconditions_are_translated() {
        let bodies = |version: &str| {
            [
                json!({"deleteOptions": {"preconditions": {"resourceVersion": version}}}),
                json!([{"op": "test", "path": "/metadata/resourceVersion", "value": version}]),
            ]
        };
        let mut given = bodies("900");
        for body in &mut given {
            translate_versions(body, |it| (it == "900").then(|| "7".to_owned()));
        }
        assert_eq!(given, bodies("7"));
    }
}
