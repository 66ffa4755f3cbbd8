//! `Receiver`: a webhook that makes the hub fetch sources at once.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::alert::{NOTIFICATION_GROUP, ObjectSelector, object_selector};
use crate::Condition;
use crate::meta::{LocalReference, Object, is_zero};
use crate::row::{Column, Row};
use crate::schema::{
    Schema, anything, boolean, conditions, duration, integer, list, local_reference, object,
    one_of, root, text,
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

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReceiverSpec {
    #[serde(rename = "type")]
    pub kind: String,
    /// Go duration. The default is 10m.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<String>,
    /// Empty: all events.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<String>,
    pub resources: Vec<ReceiverResource>,
    /// A CEL expression.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resource_filter: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub oidc_providers: Vec<Value>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ReceiverResource {
    #[serde(flatten)]
    pub selector: ObjectSelector,
    /// A CEL expression.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub filter: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ReceiverStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook_path: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
}

pub(super) fn row() -> Row {
    Row {
        group: NOTIFICATION_GROUP,
        version: "v1",
        kind: "Receiver",
        plural: "receivers",
        singular: "receiver",
        short_names: &[],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root(
            "A webhook that makes the hub fetch sources at once.",
            [("spec", spec()), ("status", status())],
        )
        .required(&["spec"])
        .build(),
        columns: vec![
            Column::age(),
            Column::text("Ready", r#".status.conditions[?(@.type=="Ready")].status"#),
            Column::text("Status", r#".status.conditions[?(@.type=="Ready")].message"#),
        ],
    }
}

fn spec() -> Schema {
    let filter = text("CEL expression like resourceFilter, for these objects only.");
    let resource = object_selector().fields([("filter", filter)]);
    object(
        "Sender of the webhook, and the objects that it triggers.",
        [
            ("type", one_of("Sender of the webhook. Gitea has the type github.", &TYPES)),
            ("interval", duration("Time between two checks of the Secret.").default("10m")),
            ("events", list("Events to accept. The default is all.", text("Event, such as push."))),
            ("resources", list("Objects to reconcile.", resource)),
            (
                "resourceFilter",
                text("CEL expression that selects objects (res) by the request's body (req)."),
            ),
            ("secretRef", local_reference("Secret with the key token.")),
            ("oidcProviders", list("Issuers for the type generic-oidc.", anything("An issuer."))),
            ("suspend", boolean("Refuse requests for now.")),
        ],
    )
    .required(&["resources", "type"])
}

fn status() -> Schema {
    object(
        "State of the webhook.",
        [
            ("observedGeneration", integer("Generation that this status is about.")),
            ("conditions", conditions()),
            ("webhookPath", text("Path of the webhook's URL.")),
            ("lastHandledReconcileAt", text("Last handled request to reconcile.")),
        ],
    )
}
