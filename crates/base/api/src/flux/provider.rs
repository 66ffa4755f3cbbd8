//! `Provider`: a chat, a Git host or a webhook that receives notifications.

use serde::{Deserialize, Serialize};

use super::alert::{NOTIFICATION_GROUP, NotificationStatus, status};
use crate::meta::{LocalReference, Object};
use crate::row::{Column, Row};
use crate::schema::{Schema, boolean, duration, local_reference, object, one_of, root, text};

const TYPES: [&str; 34] = [
    "alertmanager",
    "azuredevops",
    "azureeventhub",
    "bitbucket",
    "bitbucketserver",
    "datadog",
    "discord",
    "generic",
    "generic-hmac",
    "gitea",
    "giteapullrequestcomment",
    "github",
    "githubdispatch",
    "githubpullrequestcomment",
    "gitlab",
    "gitlabmergerequestcomment",
    "googlechat",
    "googlepubsub",
    "grafana",
    "incident.io",
    "lark",
    "matrix",
    "msteams",
    "nats",
    "opsgenie",
    "otel",
    "pagerduty",
    "rocket",
    "sentry",
    "slack",
    "telegram",
    "webex",
    "zoom",
    "zulip",
];

pub type Provider = Object<ProviderSpec, NotificationStatus>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ProviderSpec {
    #[serde(rename = "type")]
    pub kind: String,
    /// The key `address` of the Secret replaces it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub address: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub channel: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub username: String,
    /// Go duration. The default is 15s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub proxy: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy_secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cert_secret_ref: Option<LocalReference>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub service_account_name: String,
    /// A CEL expression.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub commit_status_expr: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

pub(super) fn row() -> Row {
    Row {
        group: NOTIFICATION_GROUP,
        version: "v1beta3",
        kind: "Provider",
        plural: "providers",
        singular: "provider",
        short_names: &[],
        categories: &["flux"],
        namespaced: true,
        has_status: true,
        read_only: false,
        schema: root(
            "A service that receives notifications.",
            [("spec", spec()), ("status", status())],
        )
        .required(&["spec"])
        .build(),
        columns: vec![
            Column::text("Type", ".spec.type"),
            Column::age(),
            Column::text("Delivered", r#".status.conditions[?(@.type=="Delivered")].status"#),
            Column::text("Status", r#".status.conditions[?(@.type=="Delivered")].message"#),
        ],
    }
}

fn spec() -> Schema {
    object(
        "Address and credentials of the service.",
        [
            ("type", one_of("The service.", &TYPES)),
            ("address", text("URL of the webhook, or of the Git repository.")),
            ("channel", text("Channel of a chat.")),
            ("username", text("Name of the sender in a chat.")),
            ("timeout", duration("Time limit for a request. The default is 15s.")),
            ("interval", duration("Left from older versions. Flux does not use it either.")),
            ("proxy", text("Older form of proxySecretRef.").pattern("^(http|https)://.*$")),
            ("proxySecretRef", local_reference("Secret with the address of a proxy.")),
            ("secretRef", local_reference("Secret with address, token or headers.")),
            ("certSecretRef", local_reference("Secret with ca.crt, tls.crt and tls.key.")),
            ("serviceAccountName", text("ServiceAccount that gets a cloud's credentials.")),
            ("commitStatusExpr", text("CEL expression for the name of a commit status.")),
            ("suspend", boolean("Send nothing for now.")),
        ],
    )
    .required(&["type"])
}
