//! A report as text, JSON and CSV. The console uses the same cells and sentences.

use kogge_model::text::Table;

use crate::{
    By, Cents, Cost, PARTS, Report, Row, Saving, Subject,
    words::{clusters, csv_cell},
};

/// The text shows this many savings.
const MOST_SAVINGS: usize = 10;

impl Subject {
    pub fn label(&self) -> String {
        match self {
            Self::Cluster { cluster: name } | Self::Namespace { namespace: name } => name.clone(),
            Self::Workload { namespace, workload } => format!("{namespace}/{workload}"),
            Self::OtherNamespaces => "(other namespaces)".to_owned(),
            Self::Idle => "(idle)".to_owned(),
            Self::ControlPlane => "(control plane)".to_owned(),
            Self::Unread { cluster } => format!("(cluster {cluster})"),
        }
    }
}

impl Saving {
    pub fn title(&self) -> String {
        let Self { namespace, workload, container, .. } = self;
        format!("{namespace}/{workload}, container {container}, on {}", clusters(&self.clusters))
    }

    pub fn evidence(&self) -> String {
        let sentences = self.changes.iter().map(|change| {
            let name = if change.resource == "cpu" { "CPU" } else { "Memory" };
            format!("{name}: {} requested, {} at the peak.", change.request, change.peak)
        });
        sentences.collect::<Vec<_>>().join(" ")
    }
}

impl Report {
    /// Returns the indexes of the [`PARTS`] that cost anything.
    pub fn columns(&self) -> Vec<usize> {
        (0..PARTS.len()).filter(|it| self.total.0[*it].0 > 0).collect()
    }

    /// Returns a cell for each of the columns, and one for the total.
    pub fn cells(&self, cost: Option<&Cost>) -> Vec<String> {
        let part = |at: usize| cost.map(|it| it.0[at]).filter(|it| it.0 > 0);
        let parts = self.columns().into_iter().map(part);
        let parts = parts.map(|part| part.map_or("-".to_owned(), |it| it.to_string()));
        parts.chain([cost.map_or("unknown".to_owned(), |it| it.total().to_string())]).collect()
    }

    pub fn total_label(&self) -> &'static str {
        if self.complete { "Total" } else { "Total (incomplete)" }
    }

    pub fn total_saving(&self) -> Cents {
        Cents(self.savings.iter().map(|it| it.cents.0).sum())
    }

    /// Returns the table, the notes and the largest savings, without the warnings.
    pub fn text(&self) -> String {
        let mut text = format!("{}\n{}\n", self.table(), self.notes.join("\n"));
        if self.savings.is_empty() {
            return text;
        }
        let currency = &self.currency;
        let per = self.per.name();
        let all = self.total_saving();
        text += &format!("\nLower requests could save up to {all} {currency} per {per}:\n");
        for it in self.savings.iter().take(MOST_SAVINGS) {
            text += &format!("\n{} {currency}: {}\n", it.cents, it.title());
            text += &format!("  {}\n  {}\n", it.evidence(), it.instruction);
            text.extend(it.command.iter().map(|it| format!("    {it}\n")));
        }
        if let Some(more @ 1..) = self.savings.len().checked_sub(MOST_SAVINGS) {
            text += &format!("\n-o json lists {more} more.\n");
        }
        format!("{text}\n{}\n", self.saving_notes.join("\n"))
    }

    fn table(&self) -> String {
        let titles =
            self.columns().into_iter().map(|it| PARTS[it]).map(|(_, title)| title).chain(["Total"]);
        let titles = titles.map(|it| it.to_uppercase().replace(' ', "-")).collect();
        let row = |label: String, cells: Vec<String>| [vec![label], cells].concat();
        let mut rows = vec![row(self.by.name().to_uppercase(), titles)];
        rows.extend(
            self.rows.iter().map(|it| row(it.subject.label(), self.cells(it.cost.as_ref()))),
        );
        rows.push(row(self.total_label().to_owned(), self.cells(Some(&self.total))));
        Table { widest: 80, has_numbers: true, ..Table::KUBECTL }.format(&rows)
    }

    pub fn json(&self) -> String {
        serde_json::to_string_pretty(self).expect("all keys are strings") + "\n"
    }

    /// Returns the rows without the total, so that each column adds up to it.
    pub fn csv(&self) -> String {
        let names = if self.by == By::Workload { "namespace,workload" } else { self.by.name() };
        let parts = PARTS.map(|(name, _)| name).join(",");
        let mut text = format!("{names},{parts},total,currency,per\n");
        for Row { subject, cost } in &self.rows {
            let names = match subject {
                Subject::Workload { namespace, workload } => {
                    format!("{},{}", csv_cell(namespace), csv_cell(workload))
                }
                _ if self.by == By::Workload => csv_cell(&subject.label()) + ",",
                _ => csv_cell(&subject.label()),
            };
            let parts =
                cost.map_or_else(Default::default, |known| known.0.map(|it| it.to_string()));
            let total = cost.map_or("unknown".to_owned(), |it| it.total().to_string());
            let currency = &self.currency;
            let per = self.per.name();
            text += &format!("{names},{},{total},{currency},{per}\n", parts.join(","));
        }
        text
    }
}
