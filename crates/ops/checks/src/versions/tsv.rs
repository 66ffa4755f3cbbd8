//! Reads tables with tabs between their cells. Lines that start with `#` are comments, and the
//! first other line names the columns.

use std::rc::Rc;

use jiff::civil::Date;

use super::Minor;

#[derive(Debug, thiserror::Error)]
pub enum TableError {
    #[error("the table has no rows")]
    Empty,
    #[error("line {line}: the header has no column {column}; separate the columns with tabs")]
    Header { line: usize, column: &'static str },
    #[error("line {line}: the row has more cells than the header")]
    Width { line: usize },
    #[error("line {line}, column {column}: {reason}")]
    Cell { line: usize, column: &'static str, reason: String },
}

pub(super) struct Row<'a> {
    line: usize,
    header: Rc<[&'a str]>,
    cells: Vec<&'a str>,
}

/// Fails unless the header has all `columns`. Their order is free.
pub(super) fn rows<'a>(
    text: &'a str,
    columns: &[&'static str],
) -> Result<Vec<Row<'a>>, TableError> {
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines());
    let mut lines = lines
        .filter(|(_, it)| !it.trim().is_empty() && !it.starts_with('#'))
        .map(|(line, it)| (line, it.trim_end().split('\t').map(str::trim).collect::<Vec<_>>()));
    let (line, header) = lines.next().ok_or(TableError::Empty)?;
    if let Some(column) = columns.iter().find(|it| !header.contains(it)) {
        return Err(TableError::Header { line, column });
    }
    let header: Rc<[&str]> = header.into();
    let rows: Vec<_> =
        lines.map(|(line, cells)| Row { line, header: Rc::clone(&header), cells }).collect();
    match rows.iter().find(|it| it.cells.len() > header.len()) {
        Some(row) => Err(TableError::Width { line: row.line }),
        None if rows.is_empty() => Err(TableError::Empty),
        None => Ok(rows),
    }
}

impl Row<'_> {
    /// Cells that are missing at the end of a row count as empty, since editors trim lines.
    pub fn text(&self, column: &str) -> &str {
        let at = self.header.iter().position(|it| *it == column);
        at.and_then(|at| self.cells.get(at)).copied().unwrap_or_default()
    }

    pub fn minor(&self, column: &'static str) -> Result<Option<Minor>, TableError> {
        let text = Some(self.text(column)).filter(|it| !it.is_empty());
        text.map(str::parse::<Minor>).transpose().map_err(|it| self.error(column, &it.to_string()))
    }

    pub fn date(&self, column: &'static str) -> Result<Option<Date>, TableError> {
        let text = self.text(column);
        let error = |_| self.error(column, &format!("{text:?} is not a date, such as 2027-06-28"));
        (!text.is_empty()).then(|| text.parse().map_err(error)).transpose()
    }

    pub fn required<T>(&self, column: &'static str, value: Option<T>) -> Result<T, TableError> {
        value.ok_or_else(|| self.error(column, "the cell is empty"))
    }

    pub fn error(&self, column: &'static str, reason: &str) -> TableError {
        TableError::Cell { line: self.line, column, reason: reason.to_owned() }
    }
}
