//! Users' text in sentences and spreadsheets.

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
pub(crate) fn clusters(names: &[impl AsRef<str>]) -> String {
    const MOST: usize = 5;
    let first = names.iter().take(MOST).map(AsRef::as_ref).collect::<Vec<_>>().join(", ");
    match names.len() {
        1 => format!("cluster {first}"),
        ..=MOST => format!("clusters {first}"),
        all => format!("clusters {first} and {} more", all - MOST),
    }
}
