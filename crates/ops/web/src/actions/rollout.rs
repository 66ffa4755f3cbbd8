//! Restart and roll back, as `kubectl rollout` does them.

use std::cmp::Reverse;

use kogge_model::{
    ObjectKey, Resource, command, object,
    text::list,
    well_known::{CHANGE_CAUSE, DEPLOYMENT_REVISION, RESTARTED_AT},
};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::plan::{Plan, Request, Write};
use crate::{
    data::{Query, Row},
    kinds,
    problem::{Optional as _, Result},
    rows::{Binding, Share, workload},
    ui::form,
};

const PAUSED: &str = "The Deployment is paused. Run kubectl rollout resume first.";

#[derive(PartialEq)]
struct Revision {
    owner_uid: String,
    number: i64,
    cause: Option<String>,
    template: Value,
}

impl Row for Revision {
    fn of(revision: &Value) -> Self {
        let mut template = revision.get("data").unwrap_or(revision)["spec"]["template"].clone();
        if let Some(fields) = template.as_object_mut() {
            fields.remove("$patch");
        }
        let annotated = || object::annotation(revision, DEPLOYMENT_REVISION)?.parse().ok();
        Self {
            owner_uid: object::text(revision, "/metadata/ownerReferences/0/uid").to_owned(),
            number: revision["revision"].as_i64().or_else(annotated).unwrap_or(0),
            cause: object::annotation(revision, CHANGE_CAUSE).map(str::to_owned),
            template,
        }
    }
}

impl Revision {
    fn option(&self) -> (String, String) {
        let about =
            self.cause.clone().unwrap_or_else(|| workload::images(&self.template).join(", "));
        (self.number.to_string(), format!("{}: {about}", self.number))
    }
}

pub(super) fn revisions_of(workload: &ObjectKey) -> Resource {
    kinds::apps(if workload.kind == "Deployment" { "ReplicaSet" } else { "ControllerRevision" })
}

pub(super) async fn restart(request: &Request<'_>) -> Result<Plan> {
    if request.object["spec"]["paused"] == true {
        return Ok(Plan::nothing(Markup::default(), PAUSED));
    }
    let annotations = json!({RESTARTED_AT: format!("{:.0}", request.time)});
    let patch = json!({"spec": {"template": {"metadata": {"annotations": annotations}}}});
    Ok(Plan {
        summary: replacement(request).await?,
        writes: vec![Write::merge(request.key, patch)],
        command: command!("kubectl rollout restart {}", request.key).into(),
        ..Plan::default()
    })
}

pub(super) async fn roll_back(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let query = Query::all(revisions_of(key)).namespace(&key.namespace).labels(kinds::ON_HUB);
    let mut revisions =
        visit.list::<Revision>(query.labels(&workload::pod_selector(object))).await?;
    revisions.retain(|it| {
        it.owner_uid == object::uid(object) && it.template != object["spec"]["template"]
    });
    revisions.sort_by_key(|it| Reverse(it.number));
    let wanted = visit.param("revision");
    let chosen =
        match revisions.iter().find(|it| wanted.is_empty() || it.number.to_string() == wanted) {
            _ if object["spec"]["paused"] == true => Err(PAUSED.to_owned()),
            chosen => chosen.ok_or_else(|| {
                format!("The hub has no earlier revision {wanted}").trim().to_owned() + "."
            }),
        };
    let chosen = match chosen {
        Ok(chosen) => chosen,
        Err(reason) => {
            let command = command!("kubectl rollout history {}", key).into();
            return Ok(Plan { command, ..Plan::nothing(Markup::default(), reason) });
        }
    };
    let options: Vec<_> = revisions.iter().map(|it| it.option()).collect();
    Ok(Plan {
        fields: html! {
            label { "Revision" (form::select("revision", "Revision", wanted, &options)) }
        },
        summary: replacement(request).await?,
        warnings: request.git_warning("template").into_iter().collect(),
        writes: vec![Write::json_patch(key, undo(object, chosen))],
        command: command!(
            "kubectl rollout undo {} --to-revision={}",
            key,
            chosen.number.to_string()
        )
        .into(),
        ..Plan::default()
    })
}

/// Returns a JSON patch that restores the pod template and its change cause.
fn undo(workload: &Value, revision: &Revision) -> Value {
    let mut annotations = kogge_model::labels_of(&workload["metadata"]["annotations"]);
    annotations.remove(CHANGE_CAUSE);
    annotations.extend(revision.cause.clone().map(|it| (CHANGE_CAUSE.to_owned(), it)));
    json!([
        {"op": "test", "path": "/metadata/generation", "value": workload["metadata"]["generation"]},
        {"op": "replace", "path": "/spec/template", "value": revision.template},
        {"op": "add", "path": "/metadata/annotations", "value": annotations},
    ])
}

async fn replacement(request: &Request<'_>) -> Result<String> {
    let binding = Binding::find(request.visit, request.key).await.optional()?.flatten();
    let names: Vec<&str> = binding.iter().flat_map(|it| &it.shares).map(Share::cluster).collect();
    let clusters = if names.is_empty() { "all its clusters".to_owned() } else { list(&names, 5) };
    Ok(format!(
        "The workload replaces its pods by its update strategy, at the same time on {clusters}."
    ))
}
