//! All applications: a row for each, and a column for each cluster or group of clusters.

use std::collections::BTreeMap;

use kogge_model::text::{count, list as list_of};
use kogge_why::{OnCluster, State};
use maud::{Markup, Render, html};

use super::{cluster_status, versions};
use crate::{
    data::Visit,
    link,
    problem::Result,
    rows::{Application, Catalog, Tone},
    text::{contains_all, shorten},
    ui::{Column, Columns, Page, Paged, Section, form, parts},
};

const ROWS: usize = 25;
const MOST_PROBLEMS: usize = 10;
const MOST_NAMED: usize = 3;

const NONE: &str =
    "No Kustomization or HelmRelease is visible. Other applications are under Workloads.";

pub async fn list(visit: &Visit) -> Result<Page> {
    let catalog = Catalog::read(visit).await?;
    let mut all = catalog.all();
    let nothing = if all.is_empty() { NONE } else { "No application matches the filter." };
    all.retain(|it| {
        contains_all(visit.param("q"), &[&it.key.name, &it.key.namespace, &it.key.kind])
    });
    all.sort_by_key(|it| it.status.tone.rank());
    let rows = Paged::of(&visit.params, "applications", &all, ROWS);
    let cells = rows.items.iter().flat_map(|it| &it.clusters);
    let all_columns =
        Columns::of(visit, &catalog.clusters, cells.map(|it| (it.name.as_str(), it.state.into())));
    let columns = all_columns.page(visit);
    let fields = html! {
        (form::text(visit, "q", "Name or namespace"))
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        (all_columns.field(visit))
    };
    let body = html! {
        (problems(rows.items))
        section.card {
            header {
                (form::filter(visit, &[], fields))
                div { (columns) }
            }
            @if all.is_empty() { (parts::empty(nothing, "")) } @else { (table(rows.items, columns.items)) }
            footer { (rows) }
        }
    };
    Ok(Page {
        lead: html! { "Kustomizations and HelmReleases, with their health and version on each cluster" },
        ..Page::of_section(
            Section::APPLICATIONS,
            "kubectl get helmreleases,kustomizations -A",
            body,
        )
    })
}

fn table(applications: &[Application], columns: &[Column]) -> Markup {
    let rows = html! {
        @for it in applications {
            tr {
                td {
                    a href=(link::application(&it.key)) { (it.key.name) }
                    small { (it.key.kind) " in " (it.key.namespace) }
                }
                td.wrap { (it.status) }
                @for column in columns {
                    td.share { (cell(it, column)) }
                }
            }
        }
    };
    let headings = ["Name", "Status"].map(Render::render);
    let headings = headings.into_iter().chain(columns.iter().map(Render::render));
    html! { div.matrix.applications { (parts::table(headings, rows)) } }
}

fn cell(application: &Application, column: &Column) -> Markup {
    let states = application.clusters.iter().filter(|it| column.clusters.contains(&it.name));
    let states: Vec<&OnCluster> = states.collect();
    let Some(worst) = states.iter().max_by_key(|it| cluster_status(it).tone) else {
        return Markup::default();
    };
    let status = cluster_status(worst);
    let alike = states.iter().filter(|it| cluster_status(it) == status).count();
    let link = column.group.clone().unwrap_or_else(|| {
        link::application(&application.key) + &link::query(&[("cluster", &worst.name)])
    });
    let title = format!("{}: {}", worst.name, shorten(&worst.text(), 300));
    html! {
        a.(status.tone.class()) href=(link) title=(title) {
            span.status {
                (status.text)
                @if alike < states.len() { " on " (alike) }
            }
            @for it in versions(&states) { small { (it) } }
        }
    }
}

/// The faults of applications. Clusters with the same message share a line.
fn problems(applications: &[Application]) -> Markup {
    let mut lines = Vec::new();
    for Application { key, clusters, fault, .. } in applications {
        let mut failed = BTreeMap::<&str, Vec<&str>>::new();
        for it in clusters.iter().filter(|it| it.state == State::Unhealthy) {
            failed.entry(&it.message).or_default().push(&it.name);
        }
        lines.extend(failed.into_iter().map(|(message, names)| {
            (Tone::Bad, format!("{} on {}: {message}", key.name, list_of(names, MOST_NAMED)))
        }));
        let fault = fault.iter().filter(|it| it.tone.is_problem());
        lines.extend(fault.map(|it| (it.tone, format!("{}: {}", key.name, it.text))));
    }
    html! {
        @for (tone, text) in lines.iter().take(MOST_PROBLEMS) {
            (parts::notice(*tone, shorten(text, 400)))
        }
        @if lines.len() > MOST_PROBLEMS {
            p.muted { "and " (count(lines.len() - MOST_PROBLEMS, "other problem")) }
        }
    }
}
