//! The undo of a staged rollout, as `kogge rollout undo` does it.

use kogge_api::{
    read,
    rollout::{RolloutRequest, StagedRollout},
};
use kogge_model::{command, object};
use kogge_plan::Approval;
use maud::Markup;
use serde_json::json;

use super::plan::{Plan, Request, Write, on_clusters};
use crate::problem::Result;

const SUMMARY: &str = "All stages return to the revision from before, at once. The rollout's condition RolledBack shows when the clusters run it.";
const STAYS: &str = "The hub and Git keep the change, and the next revision includes it until you revert or correct it.";

pub(super) async fn plan(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let status = read::<StagedRollout>(object)?.status;
    if let Some(why) = RolloutRequest::Undo.refusal(&status) {
        return Ok(Plan::nothing(Markup::default(), format!("Nothing can be undone: {why}.")));
    }
    let annotation = RolloutRequest::Undo.annotation();
    let value = RolloutRequest::Undo.value(&status);
    let metadata = json!({"resourceVersion": object::resource_version(object),
        "annotations": {annotation: value}});
    let command = command!("kubectl annotate {} --overwrite {}={}", key, annotation, value).into();
    let undo = Approval { objects: vec![(*key).clone()], annotation: annotation.to_owned(), value };
    Ok(Plan {
        summary: SUMMARY.to_owned(),
        warnings: vec![STAYS.to_owned()],
        effects: on_clusters(visit, &kogge_plan::Request::Approval(undo)).await,
        writes: vec![Write::merge(key, json!({"metadata": metadata}))],
        is_request: true,
        command,
        ..Plan::default()
    })
}
