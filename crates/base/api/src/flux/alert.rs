//! `Alert`: selects the events that a Provider sends.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Condition;
use crate::meta::{LocalReference, Object};
use crate::row::{Column, Row};
use crate::schema::{
    Schema, boolean, conditions, list, local_reference, map, object, one_of, root, text,
};

pub const NOTIFICATION_GROUP: &str = "notification.toolkit.fluxcd.io";

/// The kinds that Flux's Alerts and Receivers may refer to.
const KINDS: [&str; 12] = [
    "Bucket",
    "GitRepository",
    "Kustomization",
    "HelmRelease",
    "HelmChart",
    "HelmRepository",
    "ImageRepository",
    "ImagePolicy",
    "ImageUpdateAutomation",
    "OCIRepository",
    "ArtifactGenerator",
    "ExternalArtifact",
];

pub type Alert = Object<AlertSpec, NotificationStatus>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AlertSpec {
    pub provider_ref: LocalReference,
    /// `error`, or `info` for all events.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub event_severity: String,
    pub event_sources: Vec<ObjectSelector>,
    /// Regular expressions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub inclusion_list: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exclusion_list: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub event_metadata: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub summary: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

/// Objects of one of Flux's kinds, by name or by labels.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ObjectSelector {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_version: String,
    pub kind: String,
    /// `*` selects all names.
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub match_labels: Option<BTreeMap<String, String>>,
}

/// The status of an Alert or a Provider. In Flux they have none, and always count as healthy. So it
/// has neither `observedGeneration` nor a condition `Ready`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NotificationStatus {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

pub(super) fn row() -> Row {
    Row {
        group: NOTIFICATION_GROUP,
        version: "v1beta3",
        kind: "Alert",
        plural: "alerts",
        singular: "alert",
        short_names: &[],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root("Events for a Provider to send.", [("spec", spec()), ("status", status())])
            .required(&["spec"])
            .build(),
        columns: vec![
            Column::text("Provider", ".spec.providerRef.name"),
            Column::age(),
            Column::text("Valid", r#".status.conditions[?(@.type=="Valid")].status"#),
            Column::text("Status", r#".status.conditions[?(@.type=="Valid")].message"#),
        ],
    }
}

fn spec() -> Schema {
    let patterns = |about| list(about, text("Regular expression."));
    object(
        "Events to send, and their Provider.",
        [
            ("providerRef", local_reference("Provider that sends the events.")),
            (
                "eventSeverity",
                one_of("Lowest severity to send.", &["info", "error"]).default("info"),
            ),
            ("eventSources", list("Objects whose events are sent.", object_selector())),
            ("inclusionList", patterns("Send only messages that match one of these.")),
            ("exclusionList", patterns("Send no message that matches one of these.")),
            ("eventMetadata", map("Fields to add to each notification.", text("Value."))),
            ("summary", text("Older form of eventMetadata.summary.")),
            ("suspend", boolean("Send nothing for now.")),
        ],
    )
    .required(&["eventSources", "providerRef"])
}

pub(super) fn object_selector() -> Schema {
    object(
        "Objects of one kind.",
        [
            ("apiVersion", text("API version of the objects.")),
            ("kind", one_of("Kind of the objects.", &KINDS)),
            ("name", text("Name of the object, or * for all.").not_empty()),
            ("namespace", text("Namespace of the objects. The default is this one.").not_empty()),
            ("matchLabels", map("Labels that the objects must have.", text("Value."))),
        ],
    )
    .required(&["kind", "name"])
}

pub(super) fn status() -> Schema {
    object("Faults that keep notifications from being sent.", [("conditions", conditions())])
}
