//! `kogge backup list`: the backups, and the sources that lack a recent one.

use std::io::Write;

use anyhow::{bail, ensure};
use jiff::Timestamp;
use kogge_backup::{
    Backup, BackupSummary, Protection, ProtectionState, Schedule, newest_first, protection,
};
use kogge_model::{terminal::printable, text::Table};

use super::{
    Output,
    access::{Catalog, FromArgs, hub::Kind},
    request,
};
use crate::{
    clock,
    kubeconfig::Target,
    selection::{self, cluster_names},
};

/// List the backups, newest first, and the sources without a recent backup
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only the backups of this cluster
    #[arg(long, value_name = "NAME", value_parser = request::cluster)]
    cluster: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    from: FromArgs,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let catalog = args.from.catalog(target).await?;
    let now = clock::now();
    let mut backups = newest_first(catalog.all().await?);
    if let Some(cluster) = &args.cluster {
        backups.retain(|it| it.source().cluster() == Some(cluster));
        // A cluster that has left the fleet may still have backups.
        if backups.is_empty() {
            check_cluster(&catalog, cluster).await?;
        }
    }
    let text = match &catalog {
        Catalog::Store(location) if backups.is_empty() => {
            format!("{location} has no complete backup.\n")
        }
        _ if backups.is_empty() => {
            "There is no backup. To take one, run: kogge backup create --to DIR\n".to_owned()
        }
        Catalog::Hub(hub) if args.cluster.is_none() => {
            // A user who may not list Clusters or Schedules still sees the backups.
            let clusters =
                selection::select(&hub.client, &["*".to_owned()]).await.unwrap_or_default();
            let managed = clusters.into_iter().filter(|it| !it.spec.is_read_only());
            let clusters: Vec<_> = managed.map(|it| it.metadata.name).collect();
            let schedules = hub.list(Kind::Schedule, "").await.unwrap_or_default();
            let schedules: Vec<_> = schedules.iter().flat_map(Schedule::from_value).collect();
            table(&backups, now)
                + &unprotected(&protection(&clusters, &backups, &schedules, now), now)
        }
        _ => table(&backups, now),
    };
    args.output.write(&backups, &text, out)
}

/// Fails for a cluster without backups, unless the fleet may have it.
async fn check_cluster(catalog: &Catalog, name: &String) -> anyhow::Result<()> {
    match catalog {
        Catalog::Store(location) => bail!("{location} has no backup of a cluster {name}"),
        Catalog::Hub(hub) => {
            let Ok(known) = cluster_names(&hub.client).await else { return Ok(()) };
            let hint = kogge_model::text::suggestion(name, known.iter().map(String::as_str));
            ensure!(
                known.contains(name),
                "the fleet has no cluster {name}{hint}; see: kubectl get clusters"
            );
            Ok(())
        }
    }
}

pub fn table(backups: &[Backup], now: Timestamp) -> String {
    with_titles(&BackupSummary::COLUMNS, backups.iter().map(|it| BackupSummary::of(it).cells(now)))
}

fn unprotected(sources: &[Protection], now: Timestamp) -> String {
    let sources = sources.iter().filter(|it| it.state != ProtectionState::Protected);
    let rows: Vec<_> = sources.map(|it| it.cells(now)).collect();
    if rows.is_empty() {
        return String::new();
    }
    format!("\nThese sources need attention:\n{}", with_titles(&Protection::COLUMNS, rows))
}

fn with_titles(titles: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table: Vec<Vec<String>> = vec![titles.iter().map(|it| it.to_uppercase()).collect()];
    table.extend(rows.into_iter().map(|row| row.iter().map(|it| printable(it)).collect()));
    Table::KUBECTL.format(&table)
}
