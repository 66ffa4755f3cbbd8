//! Users' text in sentences and spreadsheets.

use std::fmt::Display;

use kogge_model::text::list;

/// Quotes as in RFC 4180. An apostrophe keeps spreadsheets from reading the cell as a formula.
pub(crate) fn csv_cell(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    if text.contains([',', '"']) {
        format!("\"{guard}{}\"", text.replace('"', "\"\""))
    } else {
        format!("{guard}{text}")
    }
}

/// Returns `cluster a`, `clusters a, b`, or the first five and the number of the others.
pub(crate) fn clusters(names: &[impl Display]) -> String {
    format!("{} {}", if names.len() == 1 { "cluster" } else { "clusters" }, list(names, 5))
}
