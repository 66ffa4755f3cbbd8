//! The effect of an action on each cluster. The hub's own placement computes it.

use std::collections::BTreeMap;

use kogge_api::{
    read,
    work::{ResourceBinding, TargetCluster},
};
use kogge_model::{
    Resource, object,
    text::{count, list},
};
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;

use super::plan::Request;
use crate::{
    data::{Query, api},
    problem::{Optional as _, Result},
    rows::{Binding, Tone},
    text::{natural, shorten},
    ui::parts,
};

/// The placement that the hub would choose.
#[derive(Deserialize)]
pub(super) struct Decision {
    scheduled: bool,
    pub message: String,
    clusters: Vec<TargetCluster>,
}

/// Returns the workload's binding. It is empty if there is none, or the user may not read it.
pub(super) async fn binding(request: &Request<'_>) -> Result<ResourceBinding> {
    let found = match Binding::find(request.visit, request.key).await.optional()?.flatten() {
        Some(row) => request.visit.get(&row.key).await.optional()?,
        None => None,
    };
    Ok(found.as_ref().map(read).transpose()?.unwrap_or_default())
}

pub(super) async fn decide(request: &Request<'_>, input: Value) -> Result<Decision> {
    api::post(request.visit.client(), "/kogge/v1/placement", &input).await
}

pub(super) fn failure(decision: &Decision) -> Option<String> {
    (!decision.scheduled).then(|| shorten(&decision.message, 600))
}

/// A table of the replicas before and after. Clusters with the same change share a row.
pub(super) fn effects(binding: &ResourceBinding, decision: &Decision) -> Markup {
    let mut clusters = BTreeMap::<_, [Option<String>; 2]>::new();
    for (side, targets) in [&binding.spec.clusters, &decision.clusters].into_iter().enumerate() {
        for target in targets {
            clusters.entry(natural(&target.name)).or_default()[side] =
                Some(target.replicas.map_or("placed".into(), |it| count(it, "replica")));
        }
    }
    let mut changes = BTreeMap::<_, Vec<&str>>::new();
    for ((.., name), sides) in clusters {
        changes.entry(sides).or_default().push(name);
    }
    let rows = html! {
        @for (sides, names) in &changes {
            @let (tone, verb) = match sides {
                [None, _] => (Tone::Good, "created"),
                [_, None] => (Tone::Bad, "deleted"),
                [before, after] if before == after => (Tone::Idle, "unchanged"),
                _ => (Tone::Busy, "scaled"),
            };
            tr {
                td {
                    span.verb.(tone.class()) { (verb) }
                }
                td.message title=(names.join(", ")) { (list(names, 8)) }
                @for it in sides {
                    td { (it.as_deref().unwrap_or("–")) }
                }
            }
        }
    };
    html! {
        @if !changes.is_empty() { (parts::table(["Change", "Clusters", "Now", "After"], rows)) }
    }
}

/// Returns the name of the workload's HorizontalPodAutoscaler.
pub(super) async fn autoscaler(request: &Request<'_>) -> Result<Option<String>> {
    let Request { visit, key, .. } = request;
    let kind = "HorizontalPodAutoscaler";
    let plural = "horizontalpodautoscalers";
    let query = Query::all(Resource::new("autoscaling", "v2", kind, plural, true));
    let all = visit.visible::<Value>(query.namespace(&key.namespace)).await?;
    let is_target = |it: &Value| it["kind"] == key.kind && it["name"] == key.name;
    let found = all.iter().find(|it| is_target(&it["spec"]["scaleTargetRef"]));
    Ok(found.map(|it| format!("{kind} {}", object::name(it))))
}
