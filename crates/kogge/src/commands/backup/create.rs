//! `kogge backup create`: takes a backup, and waits for each of its sources.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use kogge_backup::{Backup, BackupPhase, BackupSummary, names};
use kogge_model::{command, terminal::printable, text::count};

use super::{
    Output,
    access::hub::{Hub, Kind},
    list,
    request::Request,
};
use crate::{
    clock,
    commands::follow::{ProgressLine, interruptible, until_done},
    kubeconfig::Target,
};

/// Back up the hub and all clusters, or a part of them
///
/// Each source gets a backup of its own: NAME for the hub, and NAME.CLUSTER for a cluster. The
/// command waits for all of them. The exit status is 1 unless all are completed, and
/// one of them has an object.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the backup [default: the source and the time, such as fleet-20260131120000]
    #[arg(value_parser = super::name)]
    name: Option<String>,
    /// Return as soon as the hub has accepted the backup
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    request: Request,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = Hub::connect(target).await?;
    let mut backup = Backup::new("", args.request.spec()?);
    backup.metadata.annotations = args.request.annotations(&hub);
    backup.metadata.name = args.name.clone().unwrap_or_else(|| default_name(&backup));
    if let Some(error) = backup.validate().first() {
        bail!("{error}");
    }
    backup.spec.storage_location = args.request.prepare(&hub).await?;
    let name = backup.name();
    match hub.create(Kind::Backup, &backup.to_value()).await {
        Err(error) if error.is_conflict() => bail!("backup {name} exists; choose another name"),
        created => created.with_context(|| format!("could not create backup {name}"))?,
    };
    let to_look =
        format!("to see its state, run: {run}", run = command!("kogge backup describe {}", name));
    if args.no_wait {
        let text = format!("The hub takes backup {name}; {to_look}\n");
        return args.output.write(&[&backup], &text, out);
    }
    let mut progress = ProgressLine::start();
    let interrupted = format!("the hub goes on with the backup; {to_look}");
    let parts = until_done(async || {
        let parts = with_parts(&hub, name).await?;
        progress.show(&progress_of(&parts));
        Ok(parts.iter().all(|it| it.status.phase.is_finished()).then_some(parts))
    });
    let parts = interruptible(&interrupted, parts).await?;
    progress.erase();
    args.output.write(&parts, &result(&parts), out)?;
    let incomplete = parts.iter().filter(|it| it.status.phase != BackupPhase::Completed).count();
    ensure!(incomplete == 0, "{incomplete} of {} backups did not complete", parts.len());
    ensure!(parts.iter().any(Backup::is_good), "backup {name} has no object; check its filters");
    Ok(())
}

fn default_name(backup: &Backup) -> String {
    let source = backup.source();
    let source = if backup.is_fleet() { "fleet" } else { source.name() };
    names::stamped(source, clock::now())
}

/// The hub creates the parts before the Backup leaves its first phase, so they are read after it.
async fn with_parts(hub: &Hub, name: &str) -> anyhow::Result<Vec<Backup>> {
    let mut all = vec![hub.backup(name).await?];
    if all[0].is_fleet() {
        all.extend(hub.backups(&format!("{}={}", names::PARENT, names::label_value(name))).await?);
    }
    Ok(all)
}

fn progress_of(parts: &[Backup]) -> String {
    let (done, running): (Vec<_>, Vec<_>) =
        parts.iter().partition(|it| it.status.phase.is_finished());
    let objects = parts.iter().filter_map(|it| it.status.progress).map(|it| it.items_backed_up);
    let objects = count(objects.sum::<u64>(), "object");
    let waits = running.iter().map(|it| &it.status.message).find(|it| !it.is_empty());
    let waits = waits.map(|it| format!("; {it}")).unwrap_or_default();
    format!("{} of {} done, {objects}{waits}", done.len(), parts.len())
}

fn result(parts: &[Backup]) -> String {
    let mut text = list::table(parts, clock::now());
    let notes: String = parts.iter().filter_map(note).collect();
    if !notes.is_empty() {
        text += &format!("\n{notes}");
    }
    let is_complete = parts.iter().all(|it| it.status.phase == BackupPhase::Completed);
    if is_complete && parts.iter().any(Backup::is_good) {
        text += &format!(
            "\nTo test it: {run}\n",
            run = command!("kogge backup drill {}", parts[0].name())
        );
    }
    text
}

/// A mistyped filter causes only a warning, so warnings are named too.
fn note(backup: &Backup) -> Option<String> {
    let name = backup.name();
    let warnings = backup.status.warnings;
    let warned = || {
        format!(
            "{}; see: {run}",
            count(warnings, "warning"),
            run = command!("kogge backup describe {}", name)
        )
    };
    let summary = BackupSummary::of(backup);
    let lacking = summary.lacking_data();
    let problem = summary.problem;
    let warned = (warnings > 0 && (problem.is_none() || backup.is_empty())).then(warned);
    let note =
        problem.into_iter().chain(lacking).chain(warned).reduce(|a, b| format!("{a}; {b}"))?;
    Some(format!("{name}: {}\n", printable(&note)))
}
