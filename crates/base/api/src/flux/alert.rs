//! `Alert`: selects the events that a Provider sends.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Condition, Kind,
    meta::{LocalReference, Object},
    row::{Column, Row},
    schema::{HasSchema, local_reference},
};

pub const NOTIFICATION_GROUP: &str = "notification.toolkit.fluxcd.io";

/// The kinds that Flux's Alerts and Receivers may refer to. kogge adds the first two, and the Flux
/// Operator the last three.
const KINDS: [&str; 17] = [
    "StagedRollout",
    "ClusterStagedRollout",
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
    "FluxInstance",
    "ResourceSet",
    "ResourceSetInputProvider",
];

pub type Alert = Object<AlertSpec, NotificationStatus>;

/// Events to send, and their Provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["eventSources", "providerRef"]))]
pub struct AlertSpec {
    /// Provider that sends the events.
    #[schema(with(local_reference))]
    pub provider_ref: LocalReference,
    /// Lowest severity to send.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(words(&["info", "error"]), default("info"))]
    pub event_severity: String,
    /// Objects whose events are sent.
    pub event_sources: Vec<ObjectSelector>,
    /// Send only messages that match one of these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Regular expression."))]
    pub inclusion_list: Vec<String>,
    /// Send no message that matches one of these.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Regular expression."))]
    pub exclusion_list: Vec<String>,
    /// Fields to add to each notification.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
    pub event_metadata: BTreeMap<String, String>,
    /// Older form of eventMetadata.summary.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// Send nothing for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

/// Objects of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct ObjectSelector {
    /// API version of the objects.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_version: String,
    /// Kind of the objects.
    #[schema(words(&KINDS))]
    pub kind: String,
    /// Name of the object, or * for all.
    #[schema(not_empty)]
    pub name: String,
    /// Namespace of the objects. The default is this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(not_empty)]
    pub namespace: Option<String>,
    /// Labels that the objects must have.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(each("Value."))]
    pub match_labels: Option<BTreeMap<String, String>>,
}

/// Faults that keep notifications from being sent.
///
/// In Flux, Alerts and Providers have no status and always count as healthy. So this one has
/// neither `observedGeneration` nor a condition `Ready`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct NotificationStatus {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

pub(super) fn row() -> Row {
    let kind = Kind::namespaced(NOTIFICATION_GROUP, "v1beta3", "Alert", "alerts");
    let about = "Events for a Provider to send.";
    Row {
        categories: &["flux"],
        columns: vec![
            Column::text("Provider", ".spec.providerRef.name"),
            Column::age(),
            Column::text("Valid", r#".status.conditions[?(@.type=="Valid")].status"#),
            Column::text("Status", r#".status.conditions[?(@.type=="Valid")].message"#),
        ],
        ..Row::new(kind, about, AlertSpec::schema(), NotificationStatus::schema())
    }
}
