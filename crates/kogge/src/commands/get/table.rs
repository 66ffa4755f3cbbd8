//! Joins the tables of several clusters. Pure.
//!
//! Columns are matched by name. A cluster that lacks a column has `<none>` in it.

use std::collections::BTreeMap;

use kogge_model::{object::text, terminal::printable, text::Table};
use serde_json::Value;

use super::fetch::Listing;

#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    /// Whether columns of low priority are shown.
    pub wide: bool,
    pub namespaces: bool,
}

/// A column's title, and the number of earlier columns with that title.
type Column = (String, usize);

/// Returns a table for each kind. A short name may mean different kinds on different clusters.
pub(super) fn tables(listings: &[Listing], layout: Layout) -> String {
    let mut kinds: BTreeMap<String, Vec<&Listing>> = BTreeMap::new();
    for it in listings.iter().filter(|it| !it.items.is_empty()) {
        kinds.entry(format!("{}.{}", it.resource.plural, it.resource.group)).or_default().push(it);
    }
    let tables = kinds.iter().map(|(kind, listings)| {
        let kind = printable(kind.trim_end_matches('.'));
        let table = Table::KUBECTL.format(&rows(listings, layout));
        if kinds.len() == 1 { table } else { format!("{kind}:\n{table}") }
    });
    tables.collect::<Vec<_>>().join("\n")
}

/// Returns the titles, and then a row for each object.
fn rows(listings: &[&Listing], layout: Layout) -> Vec<Vec<String>> {
    let all = joined_columns(listings, layout.wide);
    let has_namespaces = layout.namespaces && listings.iter().any(|it| it.resource.namespaced);
    let mut titles = vec!["CLUSTER".to_owned()];
    titles.extend(has_namespaces.then(|| "NAMESPACE".to_owned()));
    titles.extend(all.iter().map(|(title, _)| title.clone()));
    let mut rows = vec![titles];
    for listing in listings {
        let own = columns(listing);
        let places: Vec<_> = all.iter().map(|it| own.iter().position(|own| own == it)).collect();
        for item in &listing.items {
            let mut row = vec![listing.cluster.clone()];
            row.extend(has_namespaces.then(|| cell(item.pointer("/object/metadata/namespace"))));
            row.extend(places.iter().map(|it| cell(it.and_then(|place| item["cells"].get(place)))));
            rows.push(row);
        }
    }
    rows
}

fn joined_columns(listings: &[&Listing], wide: bool) -> Vec<Column> {
    let mut all = Vec::new();
    for listing in listings {
        for (column, definition) in columns(listing).into_iter().zip(&listing.columns) {
            let is_shown = wide || definition["priority"].as_i64().unwrap_or(0) == 0;
            if is_shown && !all.contains(&column) {
                all.push(column);
            }
        }
    }
    all
}

fn columns(listing: &Listing) -> Vec<Column> {
    let mut columns: Vec<Column> = Vec::new();
    for definition in &listing.columns {
        let title = printable(&text(definition, "/name").to_uppercase());
        let earlier = columns.iter().filter(|(other, _)| *other == title).count();
        columns.push((title, earlier));
    }
    columns
}

fn cell(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => "<none>".to_owned(),
        Some(Value::String(text)) => printable(text),
        Some(other) => printable(&other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use kogge_model::Resource;
    use serde_json::json;

    use super::*;

    #[test]
    fn different_kinds_of_one_name_get_a_table_each() {
        let listing = |cluster: &str, group: &str| Listing {
            cluster: cluster.into(),
            resource: Resource::new(group, "v1", "Queue", "queues", false),
            columns: ["Name", "Size", "Size"].map(|it| json!({"name": it})).into(),
            items: vec![json!({"cells": ["mail", 1, 2]})],
        };
        let listings = [listing("eu", "a.io"), listing("us", "b.io")];
        insta::assert_snapshot!(tables(&listings, Layout { wide: false, namespaces: true }), @"
        queues.a.io:
        CLUSTER   NAME   SIZE   SIZE
        eu        mail   1      2

        queues.b.io:
        CLUSTER   NAME   SIZE   SIZE
        us        mail   1      2
        ");
    }
}
