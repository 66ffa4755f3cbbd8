//! Velero's kinds. The hub acts on those in `kogge-system`. In other namespaces they are templates
//! for clusters that run Velero.
//!
//! The schemas are those of Velero 1.18, and keep unknown fields, so that a template for another
//! release stays whole. As in Velero, no kind has a `status` subresource. The typed specs are in
//! `kogge-backup`.

mod backup;
mod location;
mod restore;
mod schedule;

use serde_json::Value;

use crate::{
    Kind, kind,
    meta::label_selector,
    row::{Column, Row},
    schema::{Schema, anything, boolean, integer, list, object, root, text, time},
};

pub const GROUP: &str = kind::BACKUP.group;
pub const API_VERSION: &str = "velero.io/v1";

pub const BACKUP: &str = kind::BACKUP.name;
pub const DELETE_REQUEST: &str = "DeleteBackupRequest";
pub const LOCATION: &str = "BackupStorageLocation";
pub const RESTORE: &str = "Restore";
pub const SCHEDULE: &str = "Schedule";

/// The `accessMode` of a location to which nothing is written.
pub const READ_ONLY_MODE: &str = "ReadOnly";
/// With `true` on a location, each of its folders is the prefix of one cluster's Velero.
pub const PREFIX_PER_CLUSTER: &str = "kogge.dev/prefix-per-cluster";
/// The annotation of a Backup from such a location, with the name that it has in Velero.
pub const VELERO_NAME: &str = "kogge.dev/velero-name";
/// The annotation of such a Backup with the cron expression of its Schedule.
pub const CRON: &str = "kogge.dev/schedule";

/// The names of the ClusterRoles and the ClusterRoleBindings with which the hub backs up and restores a cluster.
pub const BACKUP_ROLE: &str = "kogge-backup";
pub const RESTORE_ROLE: &str = "kogge-restore";

/// The subresource of Backups and Restores that serves their files.
pub const FILES: &str = "files";

/// Returns the paths of the fields in an object's spec that Velero 1.18 does not have.
pub fn unknown_fields(kind: &str, object: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if let Some(row) = rows().iter().find(|it| it.kind == kind) {
        collect_unknown("spec", &object["spec"], &row.schema["properties"]["spec"], &mut found);
    }
    found
}

fn collect_unknown(at: &str, value: &Value, schema: &Value, found: &mut Vec<String>) {
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        collect_unknown(&format!("{at}[{index}]"), item, &schema["items"], found);
    }
    let (Some(fields), Some(known)) = (value.as_object(), schema.get("properties")) else { return };
    for (name, value) in fields {
        let at = format!("{at}.{name}");
        match known.get(name) {
            Some(schema) => collect_unknown(&at, value, schema, found),
            None => found.push(at),
        }
    }
}

pub(crate) fn rows() -> Vec<Row> {
    vec![backup::row(), restore::row(), schedule::row(), location::row(), backup::request_row()]
}

/// `names` are the kind, the plural and the singular.
fn row(names: [&'static str; 2], about: &str, parts: [Schema; 2], columns: Vec<Column>) -> Row {
    let [name, plural] = names;
    let [spec, status] = parts;
    let kind = Kind::namespaced(GROUP, "v1", name, plural);
    let mut row = Row::with_schema(kind, root(about, [("spec", spec), ("status", status)]));
    for part in ["spec", "status"] {
        keep_unknown_fields(&mut row.schema["properties"][part]);
    }
    Row { has_status: false, columns, ..row }
}

fn keep_unknown_fields(schema: &mut Value) {
    if let Some(items) = schema.get_mut("items") {
        keep_unknown_fields(items);
    }
    if let Some(Value::Object(fields)) = schema.get_mut("properties") {
        fields.values_mut().for_each(keep_unknown_fields);
        schema["x-kubernetes-preserve-unknown-fields"] = true.into();
    }
}

fn names(about: &str) -> Schema {
    list(about, text("Name, or a pattern with *."))
}

/// Adds the filters that Backups and Restores share.
fn with_filters(spec: Schema) -> Schema {
    spec.fields([
        ("includedNamespaces", names("Namespaces to include. The default is all.")),
        ("excludedNamespaces", names("Namespaces to leave out.")),
        ("includedResources", names("Resources to include. The default is all.")),
        ("excludedResources", names("Resources to leave out.")),
        (
            "includeClusterResources",
            boolean("Include objects without a namespace. The default depends on the namespaces."),
        ),
        ("labelSelector", label_selector("Labels that objects must have.")),
        (
            "orLabelSelectors",
            list("Selectors of which one must match.", label_selector("A selector.")),
        ),
        ("hooks", anything("Commands to run in pods. The hub does not support them.")),
        ("itemOperationTimeout", text("Time limit for plugins. The hub has none.")),
        ("resourcePolicy", reference("Rules for volumes. The hub does not support them.")),
    ])
}

fn reference(about: &str) -> Schema {
    object(
        about,
        [
            ("apiGroup", text("API group of the object.")),
            ("kind", text("Kind of the object.")),
            ("name", text("Name of the object, in this namespace.")),
        ],
    )
    .required(&["kind", "name"])
}

/// Adds the fields of a status that Backups and Restores share.
fn with_result(status: Schema) -> Schema {
    status.fields([
        ("startTimestamp", time("Time of the start.")),
        ("completionTimestamp", time("Time of the end.")),
        ("validationErrors", list("Faults of the spec.", text("A fault."))),
        ("failureReason", text("Cause of the phase Failed.")),
        ("errors", integer("Number of errors.")),
        ("warnings", integer("Number of warnings.")),
        ("message", text("Reason of a wait, or the first errors. Velero has no such field.")),
    ])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_of_other_releases_are_found_at_any_depth() {
        let template = json!({"ttl": "1h", "hooks": {"any": 1}, "includeNamespaces": ["shop"],
            "orLabelSelectors": [{"matchLabels": {"a": "b"}}, {"labels": {}}]});
        let schedule = json!({"spec": {"schedule": "@daily", "template": template}});
        assert_eq!(
            unknown_fields(SCHEDULE, &schedule),
            ["spec.template.includeNamespaces", "spec.template.orLabelSelectors[1].labels"]
        );
    }
}
