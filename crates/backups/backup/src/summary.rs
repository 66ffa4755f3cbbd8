//! The rows that the command and the console show: of a Backup, and of a source's protection.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use jiff::{SignedDuration, Timestamp};
use kogge_model::{
    terminal::printable,
    text::{ago, count, size},
};
use serde::Serialize;

use crate::{Backup, BackupPhase, Schedule, Source, names, text::message_line};

/// The time for which any backup protects its source. A Schedule may have longer intervals.
const SHORTEST_INTERVAL: SignedDuration = SignedDuration::from_hours(24);

/// The time that the next backup has to finish.
const GRACE: SignedDuration = SignedDuration::from_hours(1);

const EMPTY: &str = "it has no object, so it protects nothing";

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupSummary {
    pub name: String,
    pub source: Source,
    /// Velero or another hub took it, so `source` is no part of this fleet.
    pub foreign: bool,
    pub phase: BackupPhase,
    pub schedule: Option<String>,
    pub location: String,
    pub started: Option<Timestamp>,
    pub completed: Option<Timestamp>,
    /// `None` if the fleet does not delete it by its time to live.
    pub expires: Option<Timestamp>,
    pub objects: u64,
    /// The backup has completed, and has objects.
    pub good: bool,
    pub size: Option<u64>,
    pub encrypted: bool,
    /// The backup's spec selects only a part of the source.
    pub filtered: bool,
    pub errors: u64,
    pub warnings: u64,
    /// The bound PVCs whose data the backup lacks.
    pub volumes_without_data: u64,
    /// The PVCs whose data it has. `None` unless a cluster's own Velero took it.
    pub volumes_with_data: Option<usize>,
    /// The reason why it failed or waits.
    pub problem: Option<String>,
}

impl BackupSummary {
    pub const COLUMNS: [&str; 8] =
        ["Name", "Source", "Status", "Objects", "Size", "Started", "Expires", "Location"];

    pub fn of(backup: &Backup) -> Self {
        let status = &backup.status;
        let is_counted = backup.annotation(names::KEEP).is_some() && backup.is_good();
        let location = backup.label(names::STORAGE_LOCATION_LABEL);
        let errors = if status.errors > 0 { count(status.errors, "error") } else { String::new() };
        let empty = if backup.is_empty() { EMPTY.to_owned() } else { String::new() };
        let problems = [
            &status.validation_errors.join("; "),
            &status.failure_reason,
            &status.message,
            &errors,
            &empty,
        ];
        Self {
            name: backup.name().to_owned(),
            source: backup.source(),
            foreign: backup.is_foreign() || backup.is_from_velero(),
            phase: status.phase,
            schedule: backup.schedule().map(str::to_owned),
            location: location.unwrap_or(&backup.spec.storage_location).to_owned(),
            started: backup.started(),
            completed: status.completion_timestamp,
            expires: backup
                .expiration()
                .filter(|_| !is_counted && !backup.is_foreign() || backup.is_of_volumes()),
            objects: status.progress.map_or(0, |it| it.items_backed_up),
            good: backup.is_good(),
            size: backup.size(),
            encrypted: backup.is_encrypted(),
            filtered: !backup.spec.filters().is_empty(),
            errors: status.errors,
            warnings: status.warnings,
            volumes_without_data: status.volumes_without_data,
            volumes_with_data: backup.is_of_volumes().then_some(status.volumes_with_data.len()),
            problem: problems.iter().find(|it| !it.is_empty()).map(|it| message_line(it, 600)),
        }
    }

    /// The sentence about [`Self::volumes_without_data`], if there are any.
    pub fn lacking_data(&self) -> Option<String> {
        let claims = self.volumes_without_data;
        (claims > 0).then(|| format!("it lacks the data of {}", count(claims, "bound PVC")))
    }

    /// Returns the texts for [`Self::COLUMNS`].
    pub fn cells(&self, now: Timestamp) -> Vec<String> {
        let source = match (&self.source, self.foreign) {
            (source, _) if let Some(claims) = self.volumes_with_data => {
                format!("{} (data of {})", source.name(), count(claims, "PVC"))
            }
            (Source::Hub, true) => "(foreign)".to_owned(),
            (Source::Cluster(name), true) => format!("{name} (foreign)"),
            (source, false) => source.name().to_owned(),
        };
        let cells = [
            Some(self.name.clone()),
            Some(source),
            Some(self.phase.to_string()),
            Some(self.objects.to_string()),
            self.size.map(size),
            self.started.map(|it| ago(now.max(it), it)),
            self.expires.map(|it| ago(now, it)),
            Some(self.location.clone()).filter(|it| !it.is_empty()),
        ];
        cells.into_iter().map(cell).collect()
    }
}

/// Sorts backups for a list. The parts of a fleet backup follow it.
pub fn newest_first(mut backups: Vec<Backup>) -> Vec<Backup> {
    let starts: BTreeMap<_, _> =
        backups.iter().map(|it| (it.name().to_owned(), it.started())).collect();
    backups.sort_by_cached_key(|backup| {
        let whole = backup.whole();
        let start = starts.get(whole).copied().unwrap_or(backup.started());
        (Reverse(start), whole.to_owned(), backup.name().to_owned())
    });
    backups
}

/// The backups of the hub or of one cluster, in short.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Protection {
    pub source: Source,
    pub state: ProtectionState,
    /// The newest backup that has completed with objects.
    pub last_good: Option<BackupSummary>,
    /// The newest finished backup, if it has failed or is empty.
    pub last_failed: Option<BackupSummary>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum ProtectionState {
    Protected,
    /// The last good backup is older than 25 hours, and no Schedule is on time for the source.
    Stale,
    /// A backup has failed since the last good one.
    Failing,
    /// No backup has completed with objects.
    Unprotected,
}

impl std::fmt::Display for ProtectionState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        std::fmt::Debug::fmt(self, f)
    }
}

/// Returns the protection of the hub, and then of each of `clusters`.
pub fn protection(
    clusters: &[String],
    backups: &[Backup],
    schedules: &[Schedule],
    now: Timestamp,
) -> Vec<Protection> {
    // A user may save one namespace of the fleet, which most clusters do not have. Their empty
    // parts protect nothing, but are no failures either.
    let filled: BTreeSet<_> =
        backups.iter().filter(|it| !it.is_empty()).map(Backup::whole).collect();
    let is_spare = |it: &Backup| it.is_empty() && filled.contains(it.whole());
    let finished = backups.iter().filter(|it| it.status.phase.is_finished() && !is_spare(it));
    let mut all: Vec<_> = finished.map(BackupSummary::of).filter(|it| !it.foreign).collect();
    all.sort_by(|a, b| (b.started, &b.name).cmp(&(a.started, &a.name)));
    let sources = [Source::Hub].into_iter().chain(clusters.iter().cloned().map(Source::Cluster));
    sources.map(|source| Protection::of(source, &all, schedules, now)).collect()
}

/// Whether the backup that is to replace this one is not overdue yet.
fn is_recent(backup: &BackupSummary, schedules: &[Schedule], now: Timestamp) -> bool {
    let Some(started) = backup.started else { return false };
    let is_own = |it: &&Schedule| backup.schedule == Some(names::label_value(it.name()));
    let due = schedules.iter().find(is_own).and_then(|it| {
        it.status.last_backup.filter(|last| *last > started).or(it.status.next_backup)
    });
    now.duration_since(started) <= SHORTEST_INTERVAL + GRACE
        || due.is_some_and(|it| now.duration_since(it) <= GRACE)
}

impl Protection {
    pub const COLUMNS: [&str; 5] = ["Source", "State", "Last good backup", "Taken", "Problem"];

    fn of(
        source: Source,
        newest_first: &[BackupSummary],
        schedules: &[Schedule],
        now: Timestamp,
    ) -> Self {
        let own = || newest_first.iter().filter(|it| it.source == source);
        let good = || own().filter(|it| it.good);
        let last_good = good().next().cloned();
        // The user of a command has seen its error about an empty backup.
        let is_harmless = |backup: &BackupSummary| {
            let is_empty = backup.phase == BackupPhase::Completed && !backup.good;
            is_empty && backup.schedule.is_none() && last_good.is_some()
        };
        let last_failed = own().find(|it| !is_harmless(it)).filter(|it| !it.good).cloned();
        let state = match &last_good {
            None => ProtectionState::Unprotected,
            Some(_) if last_failed.is_some() => ProtectionState::Failing,
            Some(_) if good().any(|it| is_recent(it, schedules, now)) => ProtectionState::Protected,
            Some(_) => ProtectionState::Stale,
        };
        Self { source, state, last_good, last_failed }
    }

    /// Returns the texts for [`Self::COLUMNS`].
    pub fn cells(&self, now: Timestamp) -> Vec<String> {
        let good = self.last_good.as_ref();
        let failure = |it: &BackupSummary| {
            format!("{}: {}", it.name, it.problem.clone().unwrap_or_else(|| it.phase.to_string()))
        };
        let cells = [
            Some(self.source.name().to_owned()),
            Some(self.state.to_string()),
            good.map(|it| format!("{}{}", it.name, if it.filtered { " (filtered)" } else { "" })),
            good.and_then(|it| it.started).map(|it| ago(now.max(it), it)),
            self.last_failed.as_ref().map(failure),
        ];
        cells.into_iter().map(cell).collect()
    }
}

fn cell(text: Option<String>) -> String {
    text.map_or_else(|| "-".to_owned(), |it| printable(&it))
}

#[cfg(test)]
mod tests {
    use insta::assert_snapshot;

    use super::*;
    use crate::testing::{time, yaml};

    const NOW: &str = "2026-01-10T12:00:00Z";

    fn backup(name: &str, day: u8, annotations: &str, status: &str) -> Backup {
        let text = format!(
            "{{metadata: {{name: {name}, annotations: {{{annotations}}}}}, spec: {{storageLocation: s3}},
              status: {{startTimestamp: '2026-01-{day:02}T03:00:00Z', {status}}}}}"
        );
        Backup::from_value(&yaml(&text)).unwrap()
    }

    fn backups() -> Vec<Backup> {
        let completed = "phase: Completed, progress: {itemsBackedUp: 12}";
        vec![
            backup("a", 10, "kogge.dev/size: '1600'", completed),
            backup("b", 5, "kogge.dev/cluster: eu-1, kogge.dev/keep: last=1", completed),
            backup("c", 9, "kogge.dev/cluster: eu-2", completed),
            backup(
                "d",
                10,
                "kogge.dev/cluster: eu-2",
                "phase: Failed, failureReason: \"no\\nbucket\"",
            ),
            backup("e", 10, "kogge.dev/cluster: eu-3, kogge.dev/foreign: 'true'", completed),
            backup("f", 10, "kogge.dev/cluster: eu-1", "phase: InProgress"),
        ]
    }

    #[test]
    fn a_row_shows_a_backup() {
        let row = |it: &Backup| BackupSummary::of(it).cells(time(NOW)).join(" | ");
        assert_snapshot!(backups().iter().map(row).collect::<Vec<_>>().join("\n"), @r"
        a | hub | Completed | 12 | 1.5 KiB | 9 h ago | in 29 days | s3
        b | eu-1 | Completed | 12 | - | 5 days ago | - | s3
        c | eu-2 | Completed | 12 | - | 33 h ago | in 28 days | s3
        d | eu-2 | Failed | 0 | - | 9 h ago | in 29 days | s3
        e | eu-3 (foreign) | Completed | 12 | - | 9 h ago | - | s3
        f | eu-1 | InProgress | 0 | - | 9 h ago | in 29 days | s3
        ");
    }

    #[test]
    fn a_weekly_backup_is_stale_only_after_the_next_one_was_due() {
        let mut backups = [backup("a", 5, "", "phase: Completed")];
        backups[0].metadata.labels.insert(names::SCHEDULE_NAME_LABEL.into(), "weekly".into());
        for (last, next, want) in [
            ("05T03:00", Some("12T03:00"), ProtectionState::Protected),
            ("10T11:30", Some("17T11:30"), ProtectionState::Protected),
            ("05T03:00", Some("10T03:00"), ProtectionState::Stale),
            ("09T03:00", Some("16T03:00"), ProtectionState::Stale),
            ("05T03:00", None, ProtectionState::Stale),
        ] {
            let at = |day: &str| time(&format!("2026-01-{day}:00Z"));
            let mut schedule = Schedule::new("weekly", crate::ScheduleSpec::default());
            schedule.status.last_backup = Some(at(last));
            schedule.status.next_backup = next.map(at);
            let state = protection(&[], &backups, &[schedule], time(NOW))[0].state;
            assert_eq!(state, want, "{last} {next:?}");
        }
    }

    #[test]
    fn a_backup_without_objects_protects_nothing() {
        let empty = backup("typo", 10, "", "phase: Completed, progress: {}");
        let row = |all: &[Backup]| protection(&[], all, &[], time(NOW))[0].cells(time(NOW));
        assert_snapshot!(row(std::slice::from_ref(&empty)).join(" | "), @"hub | Unprotected | - | - | typo: it has no object, so it protects nothing");
        assert_snapshot!(row(&[empty, backups().remove(0)]).join(" | "), @"hub | Protected | a | 9 h ago | -");
    }

    #[test]
    fn an_empty_part_fails_only_if_all_parts_are_empty() {
        let part = format!("kogge.dev/cluster: eu-2, {}: a", names::PARENT);
        let mut part = backup("a.eu-2", 10, &part, "phase: Completed, progress: {}");
        part.metadata.labels.insert(names::SCHEDULE_NAME_LABEL.into(), "shop".into());
        for (objects, want) in [(1, None), (0, Some("a.eu-2"))] {
            let status = format!("phase: Completed, progress: {{itemsBackedUp: {objects}}}");
            let all = [backup("a", 10, "", &status), part.clone(), backups().remove(2)];
            let found = protection(&["eu-2".into()], &all, &[], time(NOW)).remove(1);
            assert_eq!(found.last_failed.map(|it| it.name).as_deref(), want);
            assert_eq!(found.last_good.unwrap().name, "c");
        }
    }

    #[test]
    fn only_completed_backups_of_this_fleet_protect_a_source() {
        let all =
            protection(&["eu-1", "eu-2", "eu-3"].map(String::from), &backups(), &[], time(NOW));
        let rows: Vec<_> = all.iter().map(|it| it.cells(time(NOW)).join(" | ")).collect();
        assert_snapshot!(rows.join("\n"), @r"
        hub | Protected | a | 9 h ago | -
        eu-1 | Stale | b | 5 days ago | -
        eu-2 | Failing | c | 33 h ago | d: no\nbucket
        eu-3 | Unprotected | - | - | -
        ");
    }
}
