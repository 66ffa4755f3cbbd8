//! Cordons or drains a cluster, and ends both.

use kogge_api::{fleet::Cluster, read, whole_seconds};
use kogge_model::command;
use kogge_plan::maintenance::Step;
use maud::Markup;
use serde_json::json;

use super::plan::{Plan, Request, Write, on_clusters};
use crate::problem::Result;

pub(super) fn cordon(request: &Request<'_>) -> Result<Plan> {
    let Some(write) = write(request, Step::Cordon)? else {
        return Ok(Plan::nothing(Markup::default(), "The cluster is cordoned already."));
    };
    Ok(Plan {
        summary: "The cluster gets no further workloads. Those that it has keep running."
            .to_owned(),
        writes: vec![write],
        command: command!("kogge cordon {}", request.key.name).into(),
        ..Plan::default()
    })
}

pub(super) async fn drain(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, .. } = request;
    let Some(write) = write(request, Step::Drain { is_forced: false })? else {
        return Ok(Plan::nothing(
            Markup::default(),
            "The drain has begun already. The cluster's page shows its state.",
        ));
    };
    Ok(Plan {
        summary: "Replicas start on other clusters. When all are ready, the old ones are deleted. Uncordon brings them back, except for Jobs and workloads with data.".to_owned(),
        forecast: on_clusters(visit, &kogge_plan::Request::Drain(vec![key.name.clone()])).await,
        writes: vec![write],
        command: command!("kogge drain {}", key.name).into(),
        ..Plan::default()
    })
}

pub(super) fn uncordon(request: &Request<'_>) -> Result<Plan> {
    let Some(write) = write(request, Step::Uncordon)? else {
        return Ok(Plan::nothing(Markup::default(), "The cluster is not cordoned."));
    };
    Ok(Plan {
        summary: "The cluster takes pods again. Workloads that a drain has moved start on it before they stop elsewhere.".to_owned(),
        writes: vec![write],
        command: command!("kogge uncordon {}", request.key.name).into(),
        ..Plan::default()
    })
}

/// `None` if the step changes nothing. The write fails if the hub has changed the taints meanwhile.
fn write(request: &Request<'_>, step: Step) -> Result<Option<Write>> {
    let before = read::<Cluster>(&request.object)?.spec.taints;
    let mut after = step.taints(before.clone());
    if after == before {
        return Ok(None);
    }
    // The hub would set its own time, and no write would equal its preview.
    let time = Some(whole_seconds(request.time));
    for it in after.iter_mut().filter(|it| !before.contains(it)) {
        it.time_added = it.time_added.or(time);
    }
    let test = request
        .object
        .pointer("/spec/taints")
        .map(|it| json!({"op": "test", "path": "/spec/taints", "value": it}));
    let steps =
        test.into_iter().chain([json!({"op": "add", "path": "/spec/taints", "value": after})]);
    Ok(Some(Write::json_patch(request.key, steps.collect())))
}
