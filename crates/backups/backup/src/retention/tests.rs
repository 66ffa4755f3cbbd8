use jiff::SignedDuration;
use proptest::{prelude::*, sample::select};
use serde_json::json;

use super::*;
use crate::{
    BackupPhase::{self, Completed, Failed, InProgress, PartiallyFailed},
    BackupSpec, names,
    testing::time,
};

const NOW: &str = "2026-03-31T12:00:00Z";

fn schedule(keep: Option<&str>, cron: &str) -> Schedule {
    let metadata = json!({"name": "s", "annotations": {KEEP: keep}});
    Schedule::from_value(&json!({"metadata": metadata, "spec": {"schedule": cron}})).unwrap()
}

/// Returns a backup of the Schedule `s`, with its age in hours as its name.
fn scheduled(hours: i64, phase: BackupPhase) -> Backup {
    let mut backup = manual(hours, phase);
    backup.metadata.labels.insert(names::SCHEDULE_NAME_LABEL.into(), "s".into());
    backup
}

fn manual(hours: i64, phase: BackupPhase) -> Backup {
    let mut backup = Backup::new(hours.to_string(), BackupSpec::default());
    backup.status.start_timestamp = Some(time(NOW) - SignedDuration::from_hours(hours));
    backup.status.phase = phase;
    backup
}

fn part(parent: &Backup, phase: BackupPhase) -> Backup {
    let mut part = parent.for_cluster("eu");
    part.status = crate::BackupStatus { phase, ..parent.status.clone() };
    part
}

fn kept(backups: &[Backup], schedules: &[Schedule]) -> Vec<Backup> {
    let decisions = retention(backups, schedules, &[Cluster::named("eu")], time(NOW));
    backups
        .iter()
        .zip(decisions)
        .filter(|it| !it.1.decision.is_delete())
        .map(|it| it.0.clone())
        .collect()
}

#[track_caller]
fn check(backups: &[Backup], schedules: &[Schedule], want: &str) {
    let kept = kept(backups, schedules);
    assert_eq!(kept.iter().map(Backup::name).collect::<Vec<_>>().join(" "), want);
}

#[test]
fn a_backup_expires_after_720_hours() {
    check(&[manual(719, Completed), manual(720, Completed), manual(721, Failed)], &[], "719");
    check(&[manual(720, Completed)], &[], "");
}

#[test]
fn running_and_foreign_backups_never_expire() {
    let mut foreign = manual(900, Completed);
    foreign.metadata.annotations.insert(names::FOREIGN.into(), "true".into());
    check(&[manual(800, InProgress), foreign], &[], "800 900");
}

#[test]
fn failures_do_not_replace_the_last_good_backup() {
    let phases = [
        (1, Failed),
        (800, PartiallyFailed),
        (850, PartiallyFailed),
        (900, Completed),
        (950, Completed),
    ];
    check(&phases.map(|(hours, phase)| manual(hours, phase)), &[], "1 800 900");
}

#[test]
fn a_schedule_keeps_its_newest_backup_after_a_long_outage() {
    let backups = [scheduled(800, Completed), scheduled(824, Completed)];
    check(&backups, &[schedule(None, "@daily")], "800");
    check(&backups, &[], "");
}

#[test]
fn keep_replaces_the_time_to_live_of_completed_backups() {
    let backups: Vec<_> = (0..200).map(|it| scheduled(it * 12, Completed)).collect();
    for (keep, want) in [
        ("last=3", "0 12 24"),
        ("daily=3", "0 24 48"),
        // Today is a Tuesday, and a week ends on Sunday.
        ("weekly=3", "0 48 216"),
        ("last=2,monthly=3", "0 12 744 1416"),
        ("last=x", &backups.iter().map(Backup::name).collect::<Vec<_>>().join(" ")),
    ] {
        check(&backups, &[schedule(Some(keep), "@hourly")], want);
    }
}

#[test]
fn days_end_in_the_time_zone_of_the_schedule() {
    let backups: Vec<_> = (0..30).map(|it| scheduled(it, Completed)).collect();
    check(&backups, &[schedule(Some("daily=2"), "@hourly")], "0 13");
    check(&backups, &[schedule(Some("daily=2"), "CRON_TZ=Asia/Tokyo @hourly")], "0 22");
}

#[test]
fn a_fleet_backup_stays_for_the_last_good_backup_of_a_cluster() {
    let roots = [1, 2, 3, 4].map(|it| scheduled(it, Completed));
    let parts =
        roots.iter().zip([Failed, Failed, Completed, Completed]).map(|(it, phase)| part(it, phase));
    let backups: Vec<_> = roots.iter().cloned().chain(parts).collect();
    check(&backups, &[schedule(Some("last=1"), "@hourly")], "1 3 1.eu 3.eu");
}

#[test]
fn a_cluster_that_left_the_fleet_keeps_its_last_backup_until_it_expires() {
    for (hours, want) in [(2, "1 2.eu 2"), (720, "1")] {
        let old = scheduled(hours, Completed);
        let backups = [scheduled(1, Completed), part(&old, Completed), old];
        check(&backups, &[schedule(Some("last=1"), "@hourly")], want);
    }
}

#[test]
fn a_part_that_runs_or_was_never_created_replaces_no_backup() {
    let schedules = [schedule(Some("last=1"), "@hourly")];
    let [new, middle, old] = [1, 800, 900].map(|it| scheduled(it, Completed));
    let earlier = [part(&middle, Failed), middle, part(&old, Completed), old];
    let running = [part(&new, InProgress), new];
    check(&[&running[..], &earlier].concat(), &schedules, "1.eu 1 900.eu 900");
    let failed = [scheduled(1, Failed)];
    check(&[&failed[..], &earlier].concat(), &schedules, "1 800.eu 800 900.eu 900");
}

#[test]
fn a_restored_hub_keeps_the_last_backup_of_a_lost_cluster() {
    let mut schedule = schedule(Some("last=1"), "@hourly");
    schedule.metadata.annotations.insert(names::CLUSTERS.into(), "*".into());
    let old = scheduled(800, Completed);
    let backups = [scheduled(1, Completed), part(&old, Completed), old];
    check(&backups, &[schedule], "1 800.eu 800");
}

#[test]
fn the_backups_that_a_deleted_schedule_kept_stay() {
    let mut backups =
        [scheduled(800, Completed), scheduled(900, Failed), scheduled(1600, Completed)];
    for backup in &mut backups {
        backup.metadata.annotations.insert(KEEP.into(), "monthly=12".into());
    }
    check(&backups, &[], "800 1600");
}

#[test]
fn a_backup_from_the_future_replaces_none() {
    let backups = [-9000, 1, 2].map(|it| scheduled(it, Completed));
    check(&backups, &[schedule(Some("last=1"), "@hourly")], "-9000 1");
}

fn fleet() -> impl Strategy<Value = Vec<Backup>> {
    let phase = || select(vec![Completed, PartiallyFailed, Failed, InProgress]);
    prop::collection::btree_map(0..3000_i64, (phase(), phase()), 0..20).prop_map(|runs| {
        let runs = runs.into_iter().map(|(hours, (hub, cluster))| (scheduled(hours, hub), cluster));
        runs.flat_map(|(root, cluster)| [part(&root, cluster), root]).collect()
    })
}

fn any_schedule() -> impl Strategy<Value = [Schedule; 1]> {
    select(vec![None, Some("last=1"), Some("daily=2,monthly=2")])
        .prop_map(|it| [schedule(it, "@daily")])
}

proptest! {
    #[test]
    fn each_source_keeps_its_newest_completed_backup(backups in fleet(), schedules in any_schedule()) {
        let kept = kept(&backups, &schedules);
        for source in [Source::Hub, Source::Cluster("eu".into())] {
            let newest = backups.iter().find(|it| it.source() == source && it.is_good());
            prop_assert!(newest.is_none_or(|it| kept.contains(it)));
        }
    }

    #[test]
    fn the_next_round_finishes_the_deletions_and_adds_none(
        backups in fleet(),
        schedules in any_schedule(),
        done in 0..20_usize,
    ) {
        let want = kept(&backups, &schedules);
        let runs = backups.chunks(2).enumerate();
        let left = runs.filter(|(at, run)| *at >= done || want.contains(&run[0]));
        let mut left: Vec<_> = left.flat_map(|it| it.1.to_vec()).collect();
        left.reverse();
        let mut got = kept(&left, &schedules);
        got.reverse();
        prop_assert_eq!(got, want);
    }
}

#[test]
fn empty_backups_do_not_replace_the_last_good_one() {
    let mut backups = [scheduled(1, Completed), scheduled(2000, Completed)];
    backups[0].status.progress = Some(crate::BackupProgress::default());
    assert_eq!(kept(&backups, &[schedule(Some("last=1"), "@daily")]), backups);
}
