//! `Provider`: a chat, a Git host or a webhook that receives notifications.

use serde::{Deserialize, Serialize};

use super::alert::{NOTIFICATION_GROUP, NotificationStatus};
use crate::{
    Kind,
    meta::{LocalReference, Object},
    row::{Column, Row},
    schema::{HasSchema, duration, local_reference},
};

const TYPES: [&str; 35] = [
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
    "mastodon",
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

/// Address and credentials of the service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["type"]))]
#[schema(field("interval", duration("Left from older versions. Flux does not use it either.")))]
pub struct ProviderSpec {
    /// The service.
    #[serde(rename = "type")]
    #[schema(words(&TYPES))]
    pub kind: String,
    /// URL of the webhook, or of the Git repository.
    ///
    /// The key `address` of the Secret replaces it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub address: String,
    /// Channel of a chat.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub channel: String,
    /// Name of the sender in a chat.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub username: String,
    /// Time limit for a request. The default is 15s.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(duration)]
    pub timeout: Option<String>,
    /// Older form of proxySecretRef.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schema(pattern("^(http|https)://.*$"))]
    pub proxy: String,
    /// Secret with the address of a proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub proxy_secret_ref: Option<LocalReference>,
    /// Secret with address, token or headers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub secret_ref: Option<LocalReference>,
    /// Secret with ca.crt, tls.crt and tls.key.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(with(local_reference))]
    pub cert_secret_ref: Option<LocalReference>,
    /// ServiceAccount that gets a cloud's credentials.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub service_account_name: String,
    /// CEL expression for the name of a commit status.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub commit_status_expr: String,
    /// Send nothing for now.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
}

pub(super) fn row() -> Row {
    let kind = Kind::namespaced(NOTIFICATION_GROUP, "v1beta3", "Provider", "providers");
    let about = "A service that receives notifications.";
    Row {
        categories: &["flux"],
        columns: vec![
            Column::text("Type", ".spec.type"),
            Column::age(),
            Column::text("Delivered", r#".status.conditions[?(@.type=="Delivered")].status"#),
            Column::text("Status", r#".status.conditions[?(@.type=="Delivered")].message"#),
        ],
        ..Row::new(kind, about, ProviderSpec::schema(), NotificationStatus::schema())
    }
}
