//! The tables of backups and of restores, newest first.

use std::cmp::Reverse;

use jiff::Timestamp;
use kogge_backup::{
    Backup, BackupPhase, BackupSummary, Restore, RestorePhase, names, newest_first,
};
use kogge_model::{
    command,
    shell::Command,
    text::{ago, count},
    well_known,
};
use maud::{Markup, html};

use super::{key, link, matches, table_card};
use crate::{
    actions::Action,
    data::Visit,
    rows::Tone,
    text::shorten,
    ui::{Paged, parts},
};

pub fn backups(visit: &Visit, all: Vec<Backup>, may_restore: bool) -> Markup {
    let mut all = newest_first(all);
    all.retain(|it| matches(visit, &BackupSummary::of(it).cells(visit.now)));
    let page = Paged::of(&visit.params, "backups", &all, 20);
    let rows = html! { @for it in page.items { (backup(it, may_restore, visit.now)) } };
    let headings = BackupSummary::COLUMNS.into_iter().chain(["Verified", "Drilled"]);
    let tested = page.items.iter().find(|it| it.is_good());
    let commands = tested.iter().flat_map(|backup| {
        let verbs = [&["backup", "verify"][..], &["backup", "drill"], &["restore", "--dry-run"]];
        verbs.map(|verb| String::from(command!("kogge {} {}", Command::of(verb), backup.name())))
    });
    table_card("Backups", &page, headings, &rows, &commands.collect::<Vec<_>>())
}

fn backup(backup: &Backup, may_restore: bool, now: Timestamp) -> Markup {
    let it = BackupSummary::of(backup);
    let cells = it.cells(now);
    let tone = match it.phase {
        _ if it.good => Tone::Good,
        BackupPhase::Completed | BackupPhase::PartiallyFailed => Tone::Warn,
        BackupPhase::Failed | BackupPhase::FailedValidation => Tone::Bad,
        _ => Tone::Busy,
    };
    html! {
        tr {
            td {
                (link(backup))
                @if it.encrypted { small { "encrypted" } }
                @if may_restore && it.phase.is_restorable() {
                    a.button.compact href=(crate::link::action(&Action::Restore.name(), &key(backup))) { "Restore" }
                }
            }
            td { (cells[1]) }
            td {
                (parts::status(tone, &cells[2]))
                @if let Some(problem) = &it.problem { small.message { (problem) } }
                @if let Some(lacking) = it.lacking_data() { small.message { (lacking) } }
            }
            @for cell in &cells[3..] { td { (cell) } }
            @for key in [names::VERIFIED, names::DRILLED] {
                td { (last_test(backup.annotation(key), now)) }
            }
        }
    }
}

/// Shows an annotation such as `Passed at 2026-01-31T12:00:00Z`.
fn last_test(annotation: Option<&str>, now: Timestamp) -> Markup {
    let parts = annotation.and_then(|it| it.split_once(" at "));
    let Some((result, Ok(time))) = parts.map(|(result, time)| (result, time.parse::<Timestamp>()))
    else {
        return html! { span.muted { "never" } };
    };
    let tone = match result {
        "Passed" => Tone::Good,
        "Failed" => Tone::Bad,
        _ => Tone::Warn,
    };
    html! {
        (parts::status(tone, shorten(result, 20)))
        small { (ago(now.max(time), time)) }
    }
}

pub fn restores(visit: &Visit, all: &[Restore]) -> Markup {
    let mut all: Vec<_> = all.iter().map(|it| (it, restore_cells(it, visit.now))).collect();
    all.retain(|(_, cells)| matches(visit, cells));
    all.sort_by_key(|(restore, _)| Reverse(restore.metadata.creation_timestamp));
    let page = Paged::of(&visit.params, "restores", &all, 10);
    let rows = html! {
        @for (it, [_, backup, target, phase, objects, started]) in page.items {
            tr {
                td { (link(it)) }
                td { (backup) }
                td { (target) }
                td {
                    (parts::status(restore_tone(it.status.phase), phase))
                    small.message { (shorten(&problem(it), 600)) }
                }
                td { (objects) }
                td { (started) }
            }
        }
    };
    let headings = ["Name", "Backup", "Target", "Status", "Objects", "Started"];
    let command = command!("kubectl get restores -n {}", well_known::SYSTEM_NAMESPACE).to_string();
    table_card("Restores", &page, headings, &rows, &[command])
}

fn restore_cells(restore: &Restore, now: Timestamp) -> [String; 6] {
    let spec = &restore.spec;
    let status = &restore.status;
    let target =
        restore.annotation(well_known::CLUSTER_LABEL).or(restore.annotation(names::TARGET));
    let progress = status.progress.unwrap_or_default();
    [
        restore.name().to_owned(),
        if spec.backup_name.is_empty() { &spec.schedule_name } else { &spec.backup_name }.clone(),
        target.unwrap_or("-").to_owned(),
        status.phase.to_string(),
        format!("{} of {}", progress.items_restored, progress.total_items),
        status.start_timestamp.map_or("-".to_owned(), |it| ago(now.max(it), it)),
    ]
}

fn problem(restore: &Restore) -> String {
    let status = &restore.status;
    let warnings = usize::try_from(status.warnings).ok().filter(|it| *it > 0);
    let texts = [
        status.validation_errors.join("; "),
        status.failure_reason.clone(),
        status.message.clone(),
        warnings.map(|it| count(it, "warning")).unwrap_or_default(),
    ];
    texts.into_iter().find(|it| !it.is_empty()).unwrap_or_default()
}

fn restore_tone(phase: RestorePhase) -> Tone {
    match phase {
        RestorePhase::Completed => Tone::Good,
        RestorePhase::PartiallyFailed => Tone::Warn,
        RestorePhase::Failed | RestorePhase::FailedValidation => Tone::Bad,
        _ => Tone::Busy,
    }
}
