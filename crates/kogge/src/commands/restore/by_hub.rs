//! A restore that the hub runs: creates a Restore or finds the running one, and follows it.

use std::io::Write;

use anyhow::{Context as _, bail, ensure};
use kogge_backup::{Mode, Report, Restore, RestorePhase, RestoreStatus, Results, Source, names};
use kogge_bucket::{File, read_restore_file};
use kogge_model::{text::count, well_known};
use serde_json::json;

use crate::{
    commands::backup::{
        Output,
        access::hub::{Hub, Kind},
    },
    commands::follow::{ProgressLine, until_done},
};

pub const INTERRUPTED: &str =
    "the hub goes on with the restore; to follow it, run the same command again";

pub async fn run(
    hub: &Hub,
    mut wanted: Restore,
    target: &Source,
    output: Output,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let key = if *target == Source::Hub { names::TARGET } else { well_known::CLUSTER_LABEL };
    wanted.metadata.annotations.insert(key.to_owned(), target.name().to_owned());
    let name = start(hub, wanted).await?;
    let mut line = ProgressLine::start();
    let done = until_done(async || {
        let object = hub.get(Kind::Restore, &name).await?;
        let object = object.with_context(|| format!("restore {name} was deleted"))?;
        let restore = Restore::from_value(&object)?;
        line.show(&progress(&restore));
        Ok(restore.status.phase.is_finished().then_some((restore.status, object)))
    });
    let (status, object) = done.await?;
    line.erase();
    let failure = match status.phase {
        RestorePhase::FailedValidation => Some(status.validation_errors.join("; ")),
        RestorePhase::Failed => Some(status.failure_reason.clone()),
        _ => None,
    };
    if let Some(reason) = failure {
        output.write(&json!({"restore": object}), "", out)?;
        bail!("restore {name} has failed: {reason}");
    }
    let results = results(hub, &name, &status).await;
    let mut report = Report::default();
    report.counts = serde_json::from_value(object["status"]["counts"].clone()).unwrap_or_default();
    let phase = status.phase;
    let counts = report.summary(Mode::Restore);
    let text = format!("{}Restore {name} is {phase}. {counts}\n", results.text());
    output.write(&json!({"restore": object, "results": results}), &text, out)?;
    ensure!(phase == RestorePhase::Completed, "the restore had {}", count(status.errors, "error"));
    Ok(())
}

/// Returns the name of a running Restore with the same spec and target, or of a new one.
async fn start(hub: &Hub, mut wanted: Restore) -> anyhow::Result<String> {
    let all = hub.list(Kind::Restore, "").await?;
    let all: Vec<_> = all.iter().filter_map(|it| Restore::from_value(it).ok()).collect();
    let is_same = |other: &Restore| {
        other.spec == wanted.spec
            && other.source() == wanted.source()
            && [names::IMPORT_RIGHTS, names::REBIND_VOLUMES]
                .iter()
                .all(|mark| other.annotation(mark) == wanted.annotation(mark))
    };
    if let Some(running) = all.iter().find(|it| is_same(it) && !it.status.phase.is_finished()) {
        eprintln!("Following restore {}, which is still running.", running.name());
        return Ok(running.name().to_owned());
    }
    // Restores of the same second have the same name.
    let earlier = all.iter().filter(|it| it.name().starts_with(wanted.name())).count();
    if earlier > 0 {
        wanted.metadata.name += &format!("-{}", earlier + 1);
    }
    hub.create(Kind::Restore, &wanted.to_value()).await.context("could not start the restore")?;
    Ok(wanted.metadata.name)
}

fn progress(restore: &Restore) -> String {
    let message = &restore.status.message;
    let progress = restore.status.progress.unwrap_or_default();
    if !message.is_empty() {
        return message.clone();
    }
    format!("{} of {}", progress.items_restored, count(progress.total_items, "object"))
}

/// A read-only location has no file of results, and the caller may lack the right to read it. The
/// status has the first errors.
async fn results(hub: &Hub, name: &str, status: &RestoreStatus) -> Results {
    let read = read_restore_file(&hub.files(Kind::Restore, name), name, File::Results).await;
    let stored = read.ok().flatten().and_then(|it| serde_json::from_slice(&it).ok());
    stored.unwrap_or_else(|| {
        let mut results = Results::default();
        results.errors.velero.extend((status.errors > 0).then(|| status.message.clone()));
        let warnings = format!("{}, whose text cannot be read", count(status.warnings, "warning"));
        results.warnings.velero.extend((status.warnings > 0).then_some(warnings));
        results
    })
}
