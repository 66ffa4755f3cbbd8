//! All applications: a row for each, and a column for each cluster or group of clusters.

use std::collections::BTreeMap;

use kogge_api::kind;
use kogge_model::command;
use kogge_why::OnCluster;
use maud::{Markup, Render, html};

use super::versions;
use crate::{
    data::Visit,
    link,
    pages::{alarms::banners, scope},
    problem::{Problem, Result},
    rows::{
        Application, Catalog, Tone,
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
    "No Kustomization or HelmRelease is visible. Other applications are under Workloads.";

pub async fn list(visit: &Visit) -> Result<Page> {
    if !STATES.iter().any(|(state, _)| *state == visit.param("state")) {
        return Err(Problem::invalid("state: it must be failing, changing or healthy"));
    }
    let catalog = Catalog::read(visit).await?;
    let mut all = catalog.all();
    let alarms = alarms::read(visit, &catalog, &all, &catalog.all_workloads()).await?;
    let nothing = if all.is_empty() { NONE } else { "No application matches the filter." };
    all.retain(|it| is_match(visit, it));
    let ranks = alarms.iter().filter_map(|it| Some((it.subject.as_ref()?, it.rank)));
    let ranks: BTreeMap<_, _> = ranks.collect();
    let rank = |it: &Application| ranks.get(&it.key).copied().unwrap_or(Rank::Warning);
    all.sort_by(|a, b| (rank(a), order(a)).cmp(&(rank(b), order(b))));
    let rows = Paged::of(&visit.params, "applications", &all, ROWS);
    let cells = rows.items.iter().flat_map(|it| &it.clusters);
    let all_columns =
        Columns::of(visit, &catalog.clusters, cells.map(|it| (it.name.as_str(), it.state.into())));
    let columns = all_columns.page(visit);
    let fields = html! {
        (form::text(visit, "q", "Name or namespace"))
        (form::text(visit, "cluster", "Clusters, such as eu-*"))
        (form::select("state", "State", visit.param("state"), &STATES))
        (all_columns.field(visit))
    };
    let body = html! {
        (banners(&alarms))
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

fn is_match(visit: &Visit, application: &Application) -> bool {
    let key = &application.key;
    let has_state = match visit.param("state") {
        "failing" => application.tone() == Tone::Bad,
        "changing" => application.change.is_some(),
        "healthy" => application.status.tone == Tone::Good,
        _ => true,
    };
    has_state && contains_all(visit.param("q"), &[&key.name, &key.namespace, &key.kind])
}

/// A silent cluster gives many rows a warning, so changes that need a person come before those.
fn order(application: &Application) -> impl Ord {
    let change = application.change.as_ref().map_or(Tone::Good, |it| it.tone);
    let key = &application.key;
    (application.tone().rank(), change.rank(), natural(&key.namespace), natural(&key.name))
}

fn table(applications: &[Application], columns: &[Column]) -> Markup {
    let rows = html! {
        @for it in applications {
            tr {
                td {
                    a href=(link::application(&it.key)) { (it.key.name) }
                    small { (it.key.kind) " in " (it.key.namespace) }
                    @if let Some(change) = &it.change { span.narrow { (change) } }
                }
                td.wrap { (parts::health(&it.status, it.change.as_ref())) }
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
    let Some(worst) = states.iter().max_by_key(|it| application.status_on(it).tone) else {
        return Markup::default();
    };
    let status = application.status_on(worst);
    let alike = states.iter().filter(|it| application.status_on(it) == status).count();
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
