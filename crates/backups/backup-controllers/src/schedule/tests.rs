use kogge_backup::{Backup, BackupPhase, Schedule};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::decide::{Observed, decide};
use crate::{
    effects::Effect,
    fixtures::{at, merge, object},
};

/// A Schedule and its Backups, as the hub stores them.
struct World {
    schedule: Value,
    backups: Vec<Backup>,
}

impl World {
    fn new(spec: &Value) -> Self {
        Self { schedule: object("s", &json!({"spec": spec})), backups: Vec::new() }
    }

    /// Applies up to `limit` effects of one plan. Returns the number of all its effects.
    fn step(&mut self, time: &str, limit: usize) -> usize {
        let plan = decide(&Observed {
            schedule: Schedule::from_value(&self.schedule).unwrap(),
            status: self.schedule["status"].clone(),
            backups: self.backups.clone(),
            now: at(time),
        });
        for effect in plan.effects.iter().take(limit) {
            match effect {
                Effect::Patch(_, patch) => merge(&mut self.schedule, patch),
                Effect::Create(new) => {
                    let mut backup = Backup::from_value(new).unwrap();
                    backup.metadata.creation_timestamp = Some(at(time));
                    self.backups.push(backup);
                }
                Effect::Delete(_) | Effect::Record { .. } => {}
            }
        }
        plan.effects.len()
    }

    /// Returns the names of all Backups.
    fn run(&mut self, time: &str) -> Vec<&str> {
        while self.step(time, usize::MAX) > 0 {}
        self.backups.iter().map(Backup::name).collect()
    }

    fn finish(&mut self) {
        self.backups.iter_mut().for_each(|it| it.status.phase = BackupPhase::Completed);
    }
}

#[test]
fn times_follow_the_zone() {
    let mut world = World::new(&json!({"schedule": "CRON_TZ=Europe/Berlin 0 5 * * *"}));
    assert_eq!(world.run("02:59:59"), [""; 0]);
    assert_eq!(world.schedule["status"]["nextBackup"], "2026-07-01T03:00:00Z");
    assert_eq!(world.run("03:00:00"), ["s-20260701030000"]);
}

#[test]
fn missed_times_cause_one_backup_and_none_overlaps() {
    let mut world = World::new(&json!({"schedule": "@hourly"}));
    assert_eq!(world.run("05:30:00"), ["s-20260701053000"]);
    assert_eq!(world.run("08:10:00").len(), 1);
    world.finish();
    assert_eq!(world.run("08:20:00")[1..], ["s-20260701082000"]);
}

#[test]
fn skip_immediately_omits_the_catch_up_after_a_pause() {
    let mut world = World::new(&json!({"schedule": "@hourly", "paused": true}));
    assert_eq!(world.run("05:30:00"), [""; 0]);
    assert_eq!(world.schedule["status"]["nextBackup"], Value::Null);
    merge(&mut world.schedule, &json!({"spec": {"paused": false, "skipImmediately": true}}));
    assert_eq!(world.run("05:40:00"), [""; 0]);
    assert_eq!(world.schedule["spec"]["skipImmediately"], false);
    assert_eq!(world.run("06:00:00"), ["s-20260701060000"]);
}

#[test]
fn backups_go_on_after_the_clock_is_set_back() {
    let mut world = World::new(&json!({"schedule": "@hourly"}));
    assert_eq!(world.run("20:30:00").len(), 1);
    world.finish();
    assert_eq!(world.run("02:30:00").len(), 1);
    assert_eq!(world.run("03:00:00")[1..], ["s-20260701030000"]);
}

proptest! {
    #[test]
    fn interrupted_plan_causes_no_second_backup(done in 0..4_usize, minute in 0..59) {
        let mut world = World::new(&json!({"schedule": "@hourly"}));
        world.step(&format!("01:{minute:02}:00"), done);
        world.finish();
        world.step("01:59:00", usize::MAX);
        prop_assert_eq!(world.step("01:59:00", usize::MAX), 0, "the plan settles in one round");
        prop_assert_eq!(world.backups.len(), 1);
    }
}
