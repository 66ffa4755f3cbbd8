//! Prints the Table of an API server as kubectl does.

use kogge_model::{json, object};
use serde_json::Value;

/// The spaces between two columns.
const GAP: usize = 3;

pub(super) struct Layout {
    pub is_wide: bool,
    pub has_labels: bool,
    pub has_namespaces: bool,
    /// The text before each name, such as `deployment.apps/`.
    pub name_prefix: String,
}

/// `tables` have the same columns. Without rows the result is empty.
pub(super) fn render(tables: &[Value], layout: &Layout) -> String {
    let Some(first) = tables.first() else { return String::new() };
    let columns = object::items(first, "/columnDefinitions").iter().enumerate();
    let columns: Vec<_> = columns.filter(|(_, it)| layout.is_wide || it["priority"] == 0).collect();
    let mut heading = Vec::from_iter(layout.has_namespaces.then(|| "NAMESPACE".to_owned()));
    heading.extend(columns.iter().map(|(_, it)| object::text(it, "/name").to_uppercase()));
    heading.extend(layout.has_labels.then(|| "LABELS".to_owned()));
    let mut lines = vec![heading];
    for row in tables.iter().flat_map(|it| object::items(it, "/rows")) {
        let namespace = || object::namespace(&row["object"]).to_owned();
        let mut line = Vec::from_iter(layout.has_namespaces.then(namespace));
        for (index, column) in &columns {
            let prefix = if column["format"] == "name" { layout.name_prefix.as_str() } else { "" };
            let cell = &row["cells"][index];
            let text = if cell.is_null() { String::new() } else { json::unquoted(cell) };
            line.push(format!("{prefix}{text}"));
        }
        line.extend(layout.has_labels.then(|| labels(&row["object"])));
        lines.push(line);
    }
    if lines.len() == 1 { String::new() } else { aligned(&lines) }
}

fn labels(object: &Value) -> String {
    let pair = |(key, value)| format!("{key}={}", json::text(value));
    let all: Vec<String> = json::entries(&object["metadata"]["labels"]).map(pair).collect();
    if all.is_empty() { "<none>".to_owned() } else { all.join(",") }
}

fn aligned(lines: &[Vec<String>]) -> String {
    let width =
        |column: usize| lines.iter().map(|it| it[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..lines[0].len()).map(|column| width(column) + GAP).collect();
    let mut out = String::new();
    for line in lines {
        let Some((last, others)) = line.split_last() else { continue };
        for (cell, width) in others.iter().zip(&widths) {
            out.push_str(&format!("{cell:width$}"));
        }
        out.push_str(last);
        out.push('\n');
    }
    out
}
