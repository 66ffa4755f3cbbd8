//! Schema of `OverridePolicy` and `ClusterOverridePolicy`.

use super::resource_selectors;
use crate::fleet::affinity_schema;
use crate::schema::{Schema, any_value, list, map, object, one_of, text};

pub(super) fn schema() -> Schema {
    let rule = [
        ("targetCluster", affinity_schema("Clusters of this rule. The default is all.")),
        ("overriders", overriders()),
    ];
    let spec = object(
        "Differences between clusters.",
        [
            ("resourceSelectors", resource_selectors("Objects to change. The default is all.")),
            (
                "overrideRules",
                list("Rules, in order.", object("A rule.", rule).required(&["overriders"])),
            ),
            ("targetCluster", affinity_schema("Deprecated: use overrideRules.")),
            ("overriders", overriders()),
        ],
    );
    super::with_spec("Changes objects for particular clusters.", spec)
}

fn overriders() -> Schema {
    object(
        "Changes, applied in this order: image, command, args, labels, annotations, field, plaintext.",
        [
            ("imageOverrider", list("Changes of images.", image())),
            ("commandOverrider", list("Changes of commands.", string_changes("command"))),
            ("argsOverrider", list("Changes of arguments.", string_changes("args"))),
            ("labelsOverrider", list("Changes of labels.", pairs())),
            ("annotationsOverrider", list("Changes of annotations.", pairs())),
            ("fieldOverrider", list("Changes inside JSON or YAML text.", field())),
            ("plaintext", list("Changes by path.", operation("path"))),
        ],
    )
}

fn operator() -> Schema {
    one_of("Operator.", &["add", "remove", "replace"])
}

fn image() -> Schema {
    let predicate = [("path", text("Path of the image field."))];
    object(
        "A change of an image.",
        [
            (
                "predicate",
                object(
                    "Selects an image. The default is all, except in init containers.",
                    predicate,
                )
                .required(&["path"]),
            ),
            ("component", one_of("Part of the image.", &["Registry", "Repository", "Tag"])),
            ("operator", operator()),
            ("value", text("New value.")),
        ],
    )
    .required(&["component", "operator"])
}

fn string_changes(field: &str) -> Schema {
    object(
        &format!("A change of a container's {field}."),
        [
            ("containerName", text("Name of the container.")),
            ("operator", one_of("Operator.", &["add", "remove"])),
            ("value", list(&format!("Elements of {field}."), text("Element."))),
        ],
    )
    .required(&["containerName", "operator"])
}

fn pairs() -> Schema {
    object(
        "A change of keys and values.",
        [("operator", operator()), ("value", map("Keys and values.", text("Value.")))],
    )
    .required(&["operator"])
}

fn operation(path: &str) -> Schema {
    object(
        "An operation, as in a JSON patch.",
        [
            (path, text("Path, as a JSON pointer.")),
            ("operator", operator()),
            ("value", any_value("New value.")),
        ],
    )
    .required(&["operator", path])
}

fn field() -> Schema {
    object(
        "Changes inside a text field.",
        [
            ("fieldPath", text("Path of the field, as a JSON pointer.")),
            ("json", list("Changes of JSON text.", operation("subPath"))),
            ("yaml", list("Changes of YAML text.", operation("subPath"))),
        ],
    )
    .required(&["fieldPath"])
}
