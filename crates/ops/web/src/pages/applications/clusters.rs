//! The version and the health of an application on each cluster.

use kogge_why::OnCluster;
use maud::{Markup, html};

use super::{cluster_status, subject::Subject};
use crate::{
    data::Visit,
    kinds, link,
    pages::git,
    problem::Result,
    rows::{Tone, short_revision},
    text::shorten,
    ui::{Paged, parts},
};

const ROWS: usize = 12;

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
    let mut rows = Vec::new();
    for it in page.items {
        rows.push(row(visit, subject, it).await?);
    }
    let rows = html! { @for it in rows { (it) } };
    let table = parts::table(["Cluster", "Health", "Version", "Ready", "Actions"], rows);
    Ok(parts::card("Clusters", &page, html! { div.on-clusters { (table) } }))
}

async fn row(visit: &Visit, subject: &Subject<'_>, state: &OnCluster) -> Result<Markup> {
    let application = &subject.application;
    let instance = application.instance_on(&state.name).and_then(|it| subject.row(it));
    let buttons = match instance.filter(|_| kinds::is_owner(&application.key)) {
        Some(it) => git::buttons(visit, it).await?,
        None => Markup::default(),
    };
    let stage = subject.rollout.as_ref().and_then(|it| it.stages.get(&state.name));
    let status = cluster_status(state);
    let shares = subject.workloads.iter().filter_map(|it| it.on(&state.name));
    let counted: Vec<_> = shares.filter(|it| it.desired.is_some()).collect();
    let desired: i64 = counted.iter().filter_map(|it| it.desired).sum();
    let ready: i64 = counted.iter().filter_map(|it| it.report.ready).sum();
    let is_unknown = counted.iter().any(|it| it.is_unknown);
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
                @if let Some(it) = subject.commit(&state.revision) { small { (it.subject) } }
            }
            td {
                @if is_unknown { "?/" (desired) }
                @else if !counted.is_empty() { (ready) "/" (desired) }
            }
            td { div.buttons { (buttons) } }
        }
    })
}
