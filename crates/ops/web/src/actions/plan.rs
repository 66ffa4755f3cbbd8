//! An action as data: its writes, and the text of its confirmation.

use http::{Method, Response, header};
use jiff::Timestamp;
use kogge_model::ObjectKey;
use kogge_sync::strip::strip;
use maud::Markup;
use serde_json::Value;

use crate::{
    data::{Visit, api},
    link::Params,
    problem::Result,
    rows::{Tone, workload},
    ui::{diff, parts, yaml},
};

const MERGE_PATCH: &str = "application/merge-patch+json";
const JSON_PATCH: &str = "application/json-patch+json";

/// The input of a plan. The user's choices are the parameters of the visit.
pub(super) struct Request<'a> {
    pub visit: &'a Visit,
    pub key: &'a ObjectKey,
    pub object: Value,
    /// Empty until the user has sent a form.
    pub form: &'a Params,
    /// The time of the preview. A write uses it, and so equals the preview.
    pub time: Timestamp,
}

impl Request<'_> {
    /// Returns a warning if Git has the field, since the next sync then reverts its change.
    pub fn git_warning(&self, field: &str) -> Option<String> {
        let source = workload::source(&self.object)?;
        let managers = kogge_model::object::items(&self.object, "/metadata/managedFields").iter();
        let mut applied = managers.filter(|it| it["operation"] == "Apply");
        applied.any(|it| it["fieldsV1"]["f:spec"].get(format!("f:{field}")).is_some()).then(|| {
            format!(
                "Kustomization {}/{} sets spec.{field} from Git, and reverts this change at its \
                 next sync. Change Git instead, or suspend the Kustomization first.",
                source.namespace, source.name
            )
        })
    }
}

#[derive(Default)]
pub(super) struct Plan {
    /// The fields for the user's choices.
    pub fields: Markup,
    pub draft: Option<Draft>,
    /// The effect in a sentence. Without writes, the reason why there are none.
    pub summary: String,
    pub warnings: Vec<String>,
    /// The effect on each cluster or object.
    pub effects: Markup,
    /// Effects that keep changing by themselves. A confirmation holds even if they have changed.
    pub forecast: Markup,
    pub writes: Vec<Write>,
    /// The writes only ask the hub for the effects, so the page folds them away.
    pub is_request: bool,
    pub command: String,
}

/// The text in an editor. It travels in forms, since a URL would enter logs.
pub(super) struct Draft {
    pub original: String,
    pub text: String,
}

impl Plan {
    pub fn nothing(fields: Markup, reason: impl Into<String>) -> Self {
        Self { fields, summary: reason.into(), ..Self::default() }
    }
}

pub(super) struct Write {
    pub key: ObjectKey,
    /// `/scale`, or empty.
    pub subresource: &'static str,
    content_type: &'static str,
    body: Value,
}

/// The result of a dry run.
pub(super) struct Preview {
    pub difference: Option<Markup>,
    pub warnings: Vec<String>,
}

impl Write {
    pub fn merge(key: &ObjectKey, patch: Value) -> Self {
        Self { key: key.clone(), subresource: "", content_type: MERGE_PATCH, body: patch }
    }

    pub fn scale(key: &ObjectKey, replicas: i32) -> Self {
        Self {
            subresource: "/scale",
            ..Self::merge(key, serde_json::json!({"spec": {"replicas": replicas}}))
        }
    }

    pub fn json_patch(key: &ObjectKey, steps: Value) -> Self {
        Self { content_type: JSON_PATCH, ..Self::merge(key, steps) }
    }

    pub fn create(object: Value) -> Self {
        Self { content_type: api::JSON, ..Self::merge(&ObjectKey::of(&object), object) }
    }

    pub async fn preview(&self, visit: &Visit) -> Result<Preview> {
        let before = if self.creates() {
            Value::Null
        } else {
            api::get(visit.client(), &self.path(visit).await?).await?
        };
        let (head, after) = self.send(visit, "&dryRun=All").await?.into_parts();
        Ok(Preview {
            difference: yaml::difference(&strip(before), &strip(after)),
            warnings: kogge_client::forward::warnings(&head.headers),
        })
    }

    pub async fn apply(&self, visit: &Visit) -> Result<()> {
        self.send(visit, "").await.map(drop)
    }

    fn creates(&self) -> bool {
        self.content_type == api::JSON
    }

    async fn path(&self, visit: &Visit) -> Result<String> {
        let name = if self.creates() { "" } else { &self.key.name };
        Ok(api::path(&visit.resource(&self.key).await?, &self.key.namespace, name)
            + self.subresource)
    }

    async fn send(&self, visit: &Visit, options: &str) -> Result<Response<Value>> {
        let uri = format!("{}?fieldManager=kogge-console{options}", self.path(visit).await?);
        let method = if self.creates() { Method::POST } else { Method::PATCH };
        let request = http::Request::builder().method(method).uri(uri);
        api::send(
            visit.client(),
            request.header(header::CONTENT_TYPE, self.content_type),
            &self.body,
        )
        .await
    }
}

/// The changes on each cluster, as `kogge plan` finds them.
pub(super) async fn on_clusters(visit: &Visit, request: &kogge_plan::Request) -> Markup {
    let Ok(plan) = api::plan(visit.client(), request).await else {
        return parts::notice(Tone::Warn, "The hub could not list the changes on the clusters.");
    };
    diff::plan(plan)
}
