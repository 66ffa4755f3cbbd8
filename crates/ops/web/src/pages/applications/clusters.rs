//! The version and the health of an application on each cluster.

use std::{collections::BTreeSet, sync::Arc};

use kogge_why::OnCluster;
use maud::{Markup, html};

use super::subject::Subject;
use crate::{
    data::Visit,
    kinds, link,
    pages::git,
    problem::Result,
    rows::{Pod, Tone, Workload, short_revision},
    text::shorten,
    ui::{Paged, parts},
};

const ROWS: usize = 12;
const MOST_IMAGES: usize = 3;

pub(super) async fn card(visit: &Visit, subject: &Subject<'_>) -> Result<Markup> {
    let all = subject.clusters(visit);
    if all.is_empty() {
        return Ok(parts::card(
            "Clusters",
            "",
            parts::empty("No cluster has a workload of it.", ""),
        ));
    }
    let page = Paged::of(&visit.params, "clusters", &all, ROWS);
    let unversioned = page.items.iter().filter(|it| it.revision.is_empty());
    let unversioned: Vec<&str> = unversioned.map(|it| it.name.as_str()).collect();
    let pods =
        if unversioned.is_empty() { Vec::new() } else { subject.pods(visit, &unversioned).await? };
    let mut rows = Vec::new();
    for it in page.items {
        rows.push(row(visit, subject, it, &pods).await?);
    }
    let rows = html! { @for it in rows { (it) } };
    let table = parts::table(["Cluster", "Health", "Version", "Ready pods", "Actions"], rows);
    Ok(parts::card("Clusters", &page, html! { div.on-clusters { (table) } }))
}

async fn row(
    visit: &Visit,
    subject: &Subject<'_>,
    state: &OnCluster,
    pods: &[Arc<Pod>],
) -> Result<Markup> {
    let application = &subject.application;
    let instance = application.instance_on(&state.name).and_then(|it| subject.row(it));
    let buttons = match instance.filter(|_| kinds::is_owner(&application.key)) {
        Some(it) => git::buttons(visit, it).await?,
        None => Markup::default(),
    };
    let stage = subject.stage_of(&state.name);
    let status = application.status_on(state);
    let shares = subject.workloads.iter().filter_map(|it| it.on(&state.name));
    let counted: Vec<_> = shares.filter(|it| it.desired.is_some()).collect();
    let desired: i64 = counted.iter().filter_map(|it| it.desired).sum();
    let ready: i64 = counted.iter().filter_map(|it| it.report.ready).sum();
    let is_unknown = counted.iter().any(|it| !it.has_counts());
    Ok(html! {
        tr {
            td {
                @if let Some(it) = instance { a href=(link::to(&it.key)) { (state.name) } }
                @else { (state.name) }
                @if let Some(it) = stage { small { (it) } }
            }
            td.wrap {
                (status)
                @if status.tone != Tone::Idle && !state.message.is_empty() {
                    small.message { (shorten(&state.message, 400)) }
                }
            }
            td.wrap {
                code { (short_revision(&state.revision)) }
                @if let Some(it) = subject.title(&state.revision) { small { (it) } }
                @for it in running_images(subject, &state.name, pods) { small { (it) } }
            }
            td {
                @if is_unknown { "?/" (desired) }
                @else if !counted.is_empty() { (ready) "/" (desired) }
            }
            td { div.buttons { (buttons) } }
        }
    })
}

/// Without a rollout, the hub records no commit for an earlier version of a template. So a cluster that
/// lacks the newest one shows the images of the workloads that are behind or not healthy.
fn running_images(subject: &Subject<'_>, cluster: &str, pods: &[Arc<Pod>]) -> Vec<String> {
    let is_behind = |workload: &&Workload| {
        workload.on(cluster).is_some_and(|it| it.is_behind || it.tone() != Tone::Good)
    };
    let behind: Vec<&Workload> = subject.workloads.iter().filter(is_behind).collect();
    let own = pods
        .iter()
        .filter(|pod| pod.cluster == cluster && behind.iter().any(|it| pod.belongs_to(it.key())));
    let images: BTreeSet<String> =
        own.filter_map(|it| it.images.first()).map(|it| parts::short_image(it)).collect();
    images.into_iter().take(MOST_IMAGES).collect()
}
