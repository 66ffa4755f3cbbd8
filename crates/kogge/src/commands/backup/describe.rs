//! `kogge backup describe`: the state, contents and problems of one backup.

use std::{collections::BTreeMap, io::Write};

use anyhow::Context as _;
use jiff::Timestamp;
use kogge_backup::{Backup, BackupSummary, Results, names};
use kogge_bucket::{File, Keys};
use kogge_model::{
    terminal::printable,
    text::{Table, count},
};
use serde::Serialize;

use super::{
    Output,
    access::{Catalog, FromArgs, json_of},
    list,
};
use crate::{clock, kubeconfig::Target};

/// Show the state of a backup, its objects by kind, and its errors and warnings
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the backup
    #[arg(value_parser = super::name)]
    name: String,
    /// Name each object
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    from: FromArgs,
}

#[derive(Serialize)]
struct Description {
    backup: Backup,
    parts: Vec<Backup>,
    /// The names of the objects by kind.
    objects: BTreeMap<String, Vec<String>>,
    results: Results,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let catalog = args.from.catalog(target).await?;
    let mut parts = catalog.with_parts(&args.name).await?;
    let backup = parts.remove(0);
    let mut found =
        Description { backup, parts, objects: BTreeMap::new(), results: Results::default() };
    let read = found.read_files(&catalog).await;
    args.output.write(&found, &found.text(args.details, clock::now()), out)?;
    read.context("could not read the contents of the backup")
}

impl Description {
    /// Reads the files of the backup that are not encrypted.
    async fn read_files(&mut self, catalog: &Catalog) -> anyhow::Result<()> {
        if self.backup.status.phase.is_restorable() {
            let stored = catalog.open(&self.backup, Keys::default()).await?;
            self.objects = json_of(&stored, File::ResourceList).await?;
            self.results = json_of(&stored, File::Results).await?;
        }
        Ok(())
    }

    fn text(&self, details: bool, now: Timestamp) -> String {
        let mut sections = vec![facts(&self.backup)];
        if !self.objects.is_empty() {
            sections.push(self.contents(details));
        }
        sections.push(self.results.text());
        if !self.parts.is_empty() {
            sections.push(list::table(&self.parts, now));
        }
        sections.retain(|it| !it.trim().is_empty());
        sections.join("\n")
    }

    fn contents(&self, details: bool) -> String {
        let mut rows = vec![vec!["KIND".to_owned(), "OBJECTS".to_owned()]];
        for (kind, names) in &self.objects {
            if details {
                rows.extend(names.iter().map(|it| vec![printable(kind), printable(it)]));
            } else {
                rows.push(vec![printable(kind), names.len().to_string()]);
            }
        }
        Table::KUBECTL.format(&rows)
    }
}

fn facts(backup: &Backup) -> String {
    let summary = BackupSummary::of(backup);
    let status = &backup.status;
    let time = |when: Option<Timestamp>| when.map(|it| format!("{it:.0}"));
    let annotation = |key| backup.annotation(key).map(str::to_owned);
    let source = if summary.foreign && !backup.is_of_volumes() {
        "another installation".into()
    } else {
        backup.source().to_string()
    };
    let filters = backup.spec.filters().join(", ");
    let facts = [
        ("Name", Some(backup.name().to_owned())),
        ("Source", Some(source)),
        ("Kubernetes", annotation(names::SOURCE_VERSION)),
        ("Phase", Some(status.phase.to_string())),
        ("Data", summary.volumes_with_data.map(|it| count(it, "PVC"))),
        ("Volumes", summary.lacking_data()),
        ("Problem", summary.problem),
        ("Filters", Some(filters)),
        ("Location", Some(backup.spec.storage_location.clone())),
        ("Encryption", annotation(names::ENCRYPTION).or_else(|| Some("none".to_owned()))),
        ("Schedule", backup.schedule().map(str::to_owned)),
        ("Started", time(status.start_timestamp)),
        ("Ended", time(status.completion_timestamp)),
        ("Expires", time(summary.expires)),
        ("Verified", annotation(names::VERIFIED)),
        ("Drilled", annotation(names::DRILLED)),
    ];
    let rows = facts.into_iter().filter_map(|(label, value)| {
        Some(vec![format!("{label}:"), printable(&value.filter(|it| !it.is_empty())?)])
    });
    Table::KUBECTL.format(&rows.collect::<Vec<_>>())
}
