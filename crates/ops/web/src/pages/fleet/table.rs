//! The table of clusters, with its filter and its order in the URL.

use std::cmp::Ordering;

use maud::{Markup, html};

use super::Cell;
use crate::{
    data::Visit,
    link,
    problem::{Problem, Result},
    text::{contains_all, natural},
    ui::{Paged, form, parts},
};

type Order = fn(&Cell<'_>, &Cell<'_>) -> Ordering;

/// Numbers have the largest first.
const COLUMNS: [(&str, Order); 9] = [
    ("Name", |a, b| natural(&a.cluster.name).cmp(&natural(&b.cluster.name))),
    ("Status", |a, b| a.status.tone.rank().cmp(&b.status.tone.rank())),
    ("Region", |a, b| a.cluster.region.cmp(&b.cluster.region)),
    ("Version", |a, b| natural(&a.cluster.version).cmp(&natural(&b.cluster.version))),
    ("Nodes", |a, b| b.cluster.nodes.total.cmp(&a.cluster.nodes.total)),
    ("CPU", |a, b| b.cluster.milli_cpu.percent().cmp(&a.cluster.milli_cpu.percent())),
    ("Memory", |a, b| b.cluster.memory_bytes.percent().cmp(&a.cluster.memory_bytes.percent())),
    ("Pods", |a, b| b.cluster.pods.used.cmp(&a.cluster.pods.used)),
    ("Workloads", |a, b| b.workloads.len().cmp(&a.workloads.len())),
];

pub(super) fn table(visit: &Visit, cells: &[Cell<'_>]) -> Result<Markup> {
    let sort = Some(visit.param("sort")).filter(|it| !it.is_empty()).unwrap_or("status");
    let column = COLUMNS.iter().find(|(title, _)| title.eq_ignore_ascii_case(sort));
    let (sorted_by, order) =
        column.ok_or_else(|| Problem::invalid(format!("sort: there is no column {sort:?}")))?;
    let is_match = |Cell { cluster, status, .. }: &&Cell<'_>| {
        contains_all(
            visit.param("q"),
            &[
                &cluster.name,
                &cluster.region,
                &cluster.provider,
                &cluster.version,
                &cluster.status.text,
                &status.text,
            ],
        )
    };
    let mut cells: Vec<&Cell<'_>> = cells.iter().filter(is_match).collect();
    cells.sort_by(|a, b| order(a, b));
    let page = Paged::of(&visit.params, "clusters", &cells, 20);
    let headings = COLUMNS.map(|(name, _)| {
        let link = visit.params.with(&[("sort", &name.to_lowercase()), ("clusters", "")]);
        html! {
            a href=(link) {
                (name)
                @if name == *sorted_by { " ↓" }
            }
        }
    });
    let aside = html! {
        (form::filter(visit, &["sort"], form::text(visit, "q", "Filter clusters")))
        (page)
    };
    let body = html! {
        @if cells.is_empty() { (parts::empty("No cluster matches the filter.", "")) } @else {
            (parts::table(
                headings,
                html! {
                    @ for it in page.items { (row(it)) }
                },
            ))
        }
    };
    let is_used = ["q", "sort", "clusters"].iter().any(|it| !visit.param(it).is_empty());
    Ok(html! {
        details open[is_used] {
            summary { "As a table" }
            div.part { (aside) }
            (body)
        }
    })
}

fn row(Cell { cluster, workloads, status }: &Cell<'_>) -> Markup {
    html! {
        tr {
            td {
                a href=(link::cluster(&cluster.name)) { (cluster.name) }
            }
            td { (status) }
            td { (cluster.region) }
            td { (cluster.version) }
            td { (cluster.nodes.used) "/" (cluster.nodes.total) }
            td { (parts::gauge(cluster.milli_cpu)) }
            td { (parts::gauge(cluster.memory_bytes)) }
            td { (cluster.pods.used) }
            td { (workloads.len()) }
        }
    }
}
