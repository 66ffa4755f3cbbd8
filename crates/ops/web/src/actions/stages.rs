//! The requests to a staged rollout, as `kogge rollout` sends them.

use kogge_api::{
    read,
    rollout::{Phase, RolloutRequest, RolloutStatus, StagedRollout},
};
use kogge_model::{ObjectKey, command, object};
use kogge_plan::Approval;
use kogge_sync::gate::rollout_command;
use maud::{Markup, html};
use serde_json::json;

use super::plan::{Plan, Request, Write, on_clusters};
use crate::problem::Result;

const STAYS: &str = "The hub and Git keep the change, and the next revision includes it until you revert or correct it.";

pub(super) async fn plan(request: &Request<'_>, asked: RolloutRequest) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let status = read::<StagedRollout>(object)?.status;
    if let Some(why) = asked.refusal(&status) {
        return Ok(Plan::nothing(Markup::default(), format!("Nothing can be done: {why}.")));
    }
    // The value and the resource version keep the request from applying to a later revision.
    let approval = approval(key, asked, &status);
    let metadata = json!({"resourceVersion": object::resource_version(object),
        "annotations": {asked.annotation(): approval.value}});
    let on_clusters = on_clusters(visit, &kogge_plan::Request::Approval(approval)).await;
    Ok(Plan {
        summary: summary(asked, &status),
        warnings: Vec::from_iter((asked == RolloutRequest::Undo).then(|| STAYS.to_owned())),
        effects: html! { (on_clusters) (changes(&status)) },
        writes: vec![Write::merge(key, json!({"metadata": metadata}))],
        is_request: true,
        command: command!(
            "{} --revision {}",
            rollout_command(&format!("{asked:?}").to_lowercase(), key),
            status.revision.to_string()
        )
        .into(),
        ..Plan::default()
    })
}

/// The request for the newest revision, from which the hub makes a plan.
pub fn approval(key: &ObjectKey, asked: RolloutRequest, status: &RolloutStatus) -> Approval {
    let annotation = asked.annotation().to_owned();
    Approval { objects: vec![key.clone()], annotation, value: asked.value(status) }
}

/// The objects of the newest revision. A plan leaves out those that its user may not read.
pub fn changes(status: &RolloutStatus) -> Markup {
    html! {
        @if !status.changes.is_empty() {
            div.part.muted { "Revision " (status.revision) ": " (status.changes.join("; ")) }
        }
    }
}

fn summary(asked: RolloutRequest, status: &RolloutStatus) -> String {
    let commit = status.commit_of(status.revision).map(|it| format!(" ({it})"));
    let revision = format!("revision {}{}", status.revision, commit.unwrap_or_default());
    let stage = status.current_stage().and_then(|it| status.stages.get(it));
    let stage = stage.map_or("", |it| &it.name);
    match asked {
        RolloutRequest::Approve => format!("The clusters of stage {stage} get {revision}."),
        RolloutRequest::Promote => format!(
            "Stage {stage} passes {revision} without its health gate, its checks and its soak time."
        ),
        RolloutRequest::Retry => format!("The first stage gets {revision} again."),
        RolloutRequest::Undo if status.phase == Phase::Undone => {
            format!(
                "The hub has undone {revision} already. The objects that it had added are deleted."
            )
        }
        RolloutRequest::Undo => {
            format!("All stages return to the revision from before {revision}, at once.")
        }
    }
}
