//! The series of backups, restores and their locations. Pure.
//!
//! No series names a Backup. They describe the newest ones of each Schedule and source, and end
//! with that Schedule or cluster.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::velero::{BACKUP, LOCATION, RESTORE, SCHEDULE};
use kogge_backup::{Backup, BackupPhase, names};
use kogge_model::{ObjectKey, object};
use serde_json::Value;

use super::series::{Family, Limited, Series};

pub(super) const KINDS: [&str; 4] = [BACKUP, LOCATION, RESTORE, SCHEDULE];

const BACKUPS: Family = ("kogge_backups", "Backups by phase.");
const RESTORES: Family = ("kogge_restores", "Restores by phase.");
const AVAILABLE: Family =
    ("kogge_backup_location_available", "Whether the last check of a location has passed.");
const NEXT: Family =
    ("kogge_backup_next_timestamp_seconds", "The time at which a Schedule's next backup is due.");
const FAILED: Family = (
    "kogge_backup_last_failed",
    "Whether the last backup has failed in whole or in part, has no object in any part, or its Schedule is invalid.",
);
const SUCCESS: Family =
    ("kogge_backup_last_success_timestamp_seconds", "The end of the last completed backup.");
const DURATION: Family =
    ("kogge_backup_last_duration_seconds", "The duration of the last completed backup.");
const OBJECTS: Family = ("kogge_backup_last_objects", "The objects in the last completed backup.");
const SIZE: Family =
    ("kogge_backup_last_size_bytes", "The size of the tarball of the last completed backup.");

pub(super) struct BackupSummary {
    kind: String,
    name: String,
    phase: String,
    /// The next time of a Schedule.
    next: Option<Timestamp>,
    /// The name of its fleet backup, unless this Backup is empty.
    fills: Option<String>,
    /// Set for a finished Backup of this hub.
    run: Option<Run>,
}

struct Run {
    /// The Schedule and the cluster. Each may be empty.
    line: (String, String),
    started: Option<Timestamp>,
    /// The name of its fleet backup.
    whole: String,
    /// The values of a completed backup.
    completed: Option<[(Family, Option<f64>); 4]>,
}

impl BackupSummary {
    pub fn of(key: &ObjectKey, object: &Value) -> Self {
        let phase = Some(object::text(object, "/status/phase")).filter(|it| !it.is_empty());
        let backup = Backup::from_value(object).ok();
        let filled = backup.as_ref().filter(|it| key.kind == BACKUP && !it.is_empty());
        let fills = filled.map(|it| it.whole().to_owned());
        let backup = backup.filter(|it| it.status.phase.is_finished() && !it.is_foreign());
        Self {
            kind: key.kind.clone(),
            name: key.name.clone(),
            phase: phase.unwrap_or("New").to_owned(),
            next: object::text(object, "/status/nextBackup").parse().ok(),
            fills,
            run: backup.map(|it| Run::of(&it)),
        }
    }
}

impl Run {
    #[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
    fn of(backup: &Backup) -> Self {
        let status = &backup.status;
        let started = backup.started();
        let end = status.completion_timestamp;
        let source = backup.source();
        let values = [
            (SUCCESS, end.map(seconds)),
            (DURATION, end.zip(started).map(|(end, start)| seconds(end) - seconds(start))),
            (OBJECTS, status.progress.as_ref().map(|it| it.items_backed_up as f64)),
            (SIZE, backup.size().map(|it| it as f64)),
        ];
        let [schedule, cluster] =
            [backup.schedule(), source.cluster()].map(|it| it.unwrap_or_default().to_owned());
        let completed = (status.phase == BackupPhase::Completed).then_some(values);
        Self { line: (schedule, cluster), started, whole: backup.whole().to_owned(), completed }
    }
}

fn seconds(time: Timestamp) -> f64 {
    time.as_duration().as_secs_f64()
}

/// The series of one location, or of one Schedule and source.
struct Group {
    is_healthy: bool,
    series: Series,
}

impl Limited for Group {
    fn is_healthy(&self) -> bool {
        self.is_healthy
    }

    fn count(&self) -> usize {
        self.series.len()
    }

    fn add_to(&self, series: &mut Series) {
        series.merge(&self.series);
    }
}

pub(super) fn add(series: &mut Series, all: &[&BackupSummary], clusters: &[&str], limit: usize) {
    if all.is_empty() {
        return;
    }
    let mut groups = Vec::new();
    let mut schedules = BTreeSet::from([String::new()]);
    let mut add_group = |is_healthy, family, label: (&'static str, &str), value: f64| {
        let mut series = Series::default();
        series.add(family, &[label], value);
        groups.push(Group { is_healthy, series });
    };
    for it in all {
        let schedule = names::label_value(&it.name);
        match (it.kind.as_str(), it.phase.as_str()) {
            (BACKUP, phase) => series.add(BACKUPS, &[("phase", phase)], 1),
            (RESTORE, phase) => series.add(RESTORES, &[("phase", phase)], 1),
            (LOCATION, "New") => {}
            (LOCATION, phase) => {
                let is_available = phase == "Available";
                add_group(is_available, AVAILABLE, ("location", &it.name), is_available.into());
            }
            (_, "FailedValidation") => add_group(false, FAILED, ("schedule", &schedule), 1.0),
            _ => {
                if let Some(next) = it.next {
                    add_group(true, NEXT, ("schedule", &schedule), seconds(next));
                }
                schedules.insert(schedule);
            }
        }
    }
    let mut lines: BTreeMap<&(String, String), Vec<&Run>> = BTreeMap::new();
    for run in all.iter().filter_map(|it| it.run.as_ref()) {
        let (schedule, cluster) = &run.line;
        if schedules.contains(schedule) && (cluster.is_empty() || clusters.contains(&&**cluster)) {
            lines.entry(&run.line).or_default().push(run);
        }
    }
    let filled = all.iter().filter_map(|it| it.fills.as_deref()).collect();
    groups.extend(
        lines
            .into_iter()
            .map(|((schedule, cluster), runs)| group(schedule, cluster, runs, &filled)),
    );
    series.add_limited("backups", groups, limit);
}

/// `filled` has the fleet backups with objects. Their empty parts are no failures, since a Schedule
/// may save a namespace that only some clusters have.
fn group(schedule: &str, cluster: &str, mut runs: Vec<&Run>, filled: &BTreeSet<&str>) -> Group {
    let good = |it: &&Run| it.completed.filter(|_| filled.contains(it.whole.as_str()));
    runs.sort_by_key(|it| it.started);
    // The hub's own backups need a label, since a family cannot mix series with and without any.
    let source = if cluster.is_empty() { "hub" } else { "cluster" };
    let labels = [("schedule", schedule), ("source", source), ("cluster", cluster)];
    let is_healthy = runs.last().and_then(good).is_some();
    let mut series = Series::default();
    series.add(FAILED, &labels, !is_healthy);
    for (family, value) in runs.iter().rev().find_map(good).into_iter().flatten() {
        if let Some(value) = value {
            series.add(family, &labels, value);
        }
    }
    Group { is_healthy, series }
}

#[cfg(test)]
mod tests {
    use kogge_model::well_known;
    use serde_json::json;

    use super::*;

    fn backup(schedule: &str, cluster: &str, minute: u32, phase: &str) -> Value {
        json!({"kind": BACKUP,
            "metadata": {"labels": {names::SCHEDULE_NAME_LABEL: schedule},
                "annotations": {well_known::CLUSTER_LABEL: cluster, names::SIZE: "900"}},
            "status": {"phase": phase, "progress": {"itemsBackedUp": 7},
                "startTimestamp": format!("1970-01-01T00:0{minute}:00Z"),
                "completionTimestamp": format!("1970-01-01T00:0{minute}:05Z")}})
    }

    #[test]
    fn empty_part_has_failed_only_if_all_parts_are_empty() {
        for (objects, want) in [(7, "cluster=eu} 0"), (0, "cluster=eu} 1")] {
            let parts = [("eu", 0), ("us", objects)].map(|(cluster, objects)| {
                let mut part = backup("", cluster, 1, "Completed");
                part["metadata"]["annotations"][names::PARENT] = "shop".into();
                part["status"]["progress"]["itemsBackedUp"] = objects.into();
                BackupSummary::of(&ObjectKey::of(&part), &part)
            });
            let mut series = Series::default();
            add(&mut series, &parts.each_ref(), &["eu", "us"], 100);
            let text = series.text("kogge_backup_last_failed");
            assert!(text.contains(want), "{text}");
        }
    }

    #[test]
    fn series_describe_the_newest_backups_of_existing_schedules_and_clusters() {
        let objects = [
            json!({"kind": SCHEDULE, "metadata": {"name": "daily"},
                "status": {"phase": "Enabled", "nextBackup": "1970-01-01T01:00:00Z"}}),
            json!({"kind": LOCATION, "metadata": {"name": "s3"},
                "status": {"phase": "Unavailable"}}),
            backup("daily", "eu", 3, "Failed"),
            backup("daily", "eu", 2, "Completed"),
            backup("daily", "eu", 1, "Completed"),
            backup("daily", "left", 1, "Failed"),
            backup("deleted", "eu", 1, "Failed"),
        ];
        let all = objects.map(|it| BackupSummary::of(&ObjectKey::of(&it), &it));
        let mut series = Series::default();
        add(&mut series, &all.each_ref(), &["eu"], 100);
        insta::assert_snapshot!(series.text("kogge_backup"), @r"
        kogge_backup_last_duration_seconds{schedule=daily,source=cluster,cluster=eu} 5
        kogge_backup_last_failed{schedule=daily,source=cluster,cluster=eu} 1
        kogge_backup_last_objects{schedule=daily,source=cluster,cluster=eu} 7
        kogge_backup_last_size_bytes{schedule=daily,source=cluster,cluster=eu} 900
        kogge_backup_last_success_timestamp_seconds{schedule=daily,source=cluster,cluster=eu} 125
        kogge_backup_location_available{location=s3} 0
        kogge_backup_next_timestamp_seconds{schedule=daily} 3600
        kogge_backups{phase=Completed} 2
        kogge_backups{phase=Failed} 3
        ");
    }
}
