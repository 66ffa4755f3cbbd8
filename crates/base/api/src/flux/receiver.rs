//! `Receiver`: a webhook that makes the hub fetch sources at once.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::alert::{NOTIFICATION_GROUP, ObjectSelector};
use crate::{
    Condition, Kind,
    meta::{LocalReference, Object, is_zero},
    row::{Column, Row},
    schema::{HasSchema, local_reference},
};

const TYPES: [&str; 13] = [
    "generic",
    "generic-hmac",
    "generic-oidc",
    "github",
    "gitlab",
    "bitbucket",
    "harbor",
    "dockerhub",
    "quay",
    "gcr",
    "nexus",
    "acr",
    "cdevents",
];

pub type Receiver = Object<ReceiverSpec, ReceiverStatus>;

/// Sender of the webhook, and the objects that it triggers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["resources", "type"]))]
pub struct ReceiverSpec {
    /// Sender of the webhook. Gitea has the type github.
    #[serde(rename = "type")]
    #[schema(words(&TYPES))]
    pub kind: String,
    /// Time between two checks of the Secret.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(duration, default("10m"))]
    pub interval: Option<String>,
    /// Events to accept. The default is all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Event, such as push."))]
    pub events: Vec<String>,
    /// Objects to reconcile.
    pub resources: Vec<ReceiverResource>,
    /// CEL expression that selects objects (res) by the request's body (req).
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resource_filter: String,
    /// Secret with the key token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub secret_ref: Option<LocalReference>,
    /// Issuers for the type generic-oidc.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("An issuer."))]
    // Untyped, because the field is not supported and its schema takes any objects.
    pub oidc_providers: Vec<Value>,
    /// Refuse requests for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

/// Objects of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["kind", "name"]))]
pub struct ReceiverResource {
    #[serde(flatten)]
    pub selector: ObjectSelector,
    /// CEL expression like resourceFilter, for these objects only.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub filter: String,
}

/// State of the webhook.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ReceiverStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Path of the webhook's URL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_path: Option<String>,
    /// Last handled request to reconcile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

pub(super) fn row() -> Row {
    let kind = Kind::namespaced(NOTIFICATION_GROUP, "v1", "Receiver", "receivers");
    let about = "A webhook that makes the hub fetch sources at once.";
    Row {
        categories: &["flux"],
        columns: vec![Column::age(), Column::ready(), Column::status()],
        ..Row::new(kind, about, ReceiverSpec::schema(), ReceiverStatus::schema())
    }
}
