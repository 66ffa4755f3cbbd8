//! All applications: a row for each, and a column for each cluster or group of clusters.

use std::collections::BTreeMap;

use kogge_api::kind;
use kogge_model::command;
use kogge_why::{OnCluster, foreign::Tool};
use maud::{Markup, Render, html};

use super::{line::Line, versions};
use crate::{
    data::Visit,
    link,
    pages::{alarms::banners, scope},
    problem::{Problem, Result},
    rows::{
        Catalog, Foreign, Reach, Tone,
        alarms::{self, Rank},
    },
    text::{contains_all, natural, shorten},
    ui::{Column, Columns, Page, Paged, form, parts, tabs::View},
};

const ROWS: usize = 25;

const STATES: [(&str, &str); 4] = [
    ("", "Any state"),
    ("failing", "Failing"),
    ("changing", "With a change"),
    ("healthy", "Healthy"),
];

const NONE: &str =
    "No application of kogge, Argo CD or Flux is visible. Others are under Workloads.";

pub async fn list(visit: &Visit) -> Result<Page> {
    if !STATES.iter().any(|(state, _)| *state == visit.param("state")) {
        return Err(Problem::invalid("state: it must be failing, changing or healthy"));
    }
    let (catalog, foreign) = tokio::try_join!(
        Box::pin(Catalog::read(visit)),
        Box::pin(Foreign::read(visit, Reach::Destinations))
    )?;
    let own = catalog.all();
    let mut alarms = alarms::read(visit, &catalog, &own, &catalog.all_workloads()).await?;
    alarms::add_foreign(&mut alarms, &foreign, &[], visit.now);
    let mut all: Vec<Line> = own.iter().map(Line::of).collect();
    for (key, mut runs) in foreign.applications() {
        // The hub's own row stands for the copies that it has placed for Flux on the clusters.
        runs.retain(|it| !it.application.is_template || catalog.owner(key).is_none());
        all.extend((!runs.is_empty()).then(|| Line::of_runs(key, &runs, visit.now)));
    }
    let nothing = if all.is_empty() { NONE } else { "No application matches the filter." };
    all.retain(|it| is_match(visit, it));
    let ranks =
        alarms.iter().filter_map(|it| Some(((it.subject.as_ref()?, it.is_foreign), it.rank)));
    let ranks: BTreeMap<_, _> = ranks.collect();
    let rank =
        |it: &Line| ranks.get(&(&it.key, it.tool.is_some())).copied().unwrap_or(Rank::Warning);
    all.sort_by(|a, b| (rank(a), order(a)).cmp(&(rank(b), order(b))));
    let rows = Paged::of(&visit.params, "applications", &all, ROWS);
    let cells = rows.items.iter().flat_map(|it| &it.cells);
    let cells = cells.map(|(cluster, status)| (cluster.name.as_str(), status.tone));
    let all_columns = Columns::of(visit, &catalog.clusters, cells);
    let columns = all_columns.page(visit);
    let fields = html! {
        (form::text(visit, "q", "Name or namespace"))
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        (form::select("state", "State", visit.param("state"), &STATES))
        (all_columns.field(visit))
    };
    let body = html! {
        (banners(&alarms))
        (parts::notices(&foreign.notices()))
        section.card {
            header {
                (form::filter(visit, &[], fields))
                div { (columns) }
            }
            @if all.is_empty() { (parts::empty(nothing, "")) } @else { (table(rows.items, columns.items)) }
            footer { (rows) }
        }
    };
    let scope = scope(visit, kind::KUSTOMIZATION).await?;
    let command = command!("kubectl get helmreleases,kustomizations {}", scope);
    Ok(View::All.page(visit, command.into(), &body))
}

fn is_match(visit: &Visit, application: &Line) -> bool {
    let key = &application.key;
    let has_state = match visit.param("state") {
        "failing" => application.tone() == Tone::Bad,
        "changing" => application.is_changing,
        "healthy" => application.status.tone == Tone::Good,
        _ => true,
    };
    let tool = application.tool.map_or("", Tool::text);
    has_state && contains_all(visit.param("q"), &[&key.name, &key.namespace, &key.kind, tool])
}

/// A silent cluster gives many rows a warning, so changes that need a person come before those.
fn order(application: &Line) -> impl Ord {
    let change = application.remark.as_ref().map_or(Tone::Good, |it| it.tone);
    let key = &application.key;
    (application.tone().rank(), change.rank(), natural(&key.namespace), natural(&key.name))
}

fn table(applications: &[Line], columns: &[Column]) -> Markup {
    let rows = html! {
        @for it in applications {
            tr {
                td {
                    a href=(it.link()) { (it.key.name) }
                    small { (it.key.kind) " in " (it.key.namespace) }
                    @if let Some(tool) = it.tool { small { "run by " (tool.text()) } }
                    @if let Some(remark) = &it.remark { span.narrow { (remark) } }
                }
                td.wrap { (parts::health(&it.status, it.remark.as_ref())) }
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

fn cell(application: &Line, column: &Column) -> Markup {
    let cells = application.cells.iter().filter(|(state, _)| column.clusters.contains(&state.name));
    let Some((worst, status)) = cells.clone().max_by_key(|(_, status)| status.tone) else {
        return Markup::default();
    };
    let alike = cells.clone().filter(|(_, other)| other == status).count();
    let states: Vec<&OnCluster> = cells.map(|(state, _)| state).collect();
    let link = column
        .group
        .clone()
        .unwrap_or_else(|| application.link() + &link::query(&[("cluster", &worst.name)]));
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
