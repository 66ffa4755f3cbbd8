//! Decides which backups to delete.
//!
//! A *run* is a Backup with its parts, which share one decision. A *series* is the backups of one
//! source and one Schedule, or of one source without a Schedule. A run stays as long as one of its
//! series needs it.

#[cfg(test)]
mod tests;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use kogge_api::fleet::Cluster;

use crate::{
    Backup, Keep, Schedule, Source,
    names::{KEEP, label_value},
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retained {
    pub name: String,
    pub decision: Retention,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retention {
    Keep(KeepReason),
    Delete(DeleteReason),
}

/// If several reasons apply, the first one is given.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeepReason {
    Foreign,
    Unfinished,
    Future,
    InvalidSchedule,
    MissingSchedule,
    Last,
    Daily,
    Weekly,
    Monthly,
    NotExpired,
    LastGood,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeleteReason {
    Expired,
    Superseded,
}

impl Retention {
    pub fn is_delete(self) -> bool {
        matches!(self, Self::Delete(_))
    }
}

impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Keep(KeepReason::Foreign) => "Velero or another hub owns it",
            Self::Keep(KeepReason::Unfinished) => "it has not finished",
            Self::Keep(KeepReason::Future) => "its start is in the future",
            Self::Keep(KeepReason::InvalidSchedule) => "its Schedule is invalid",
            Self::Keep(KeepReason::MissingSchedule) => "the Schedule that kept it is missing",
            Self::Keep(KeepReason::Last) => "it is one of the newest backups",
            Self::Keep(KeepReason::Daily) => "it is the newest backup of its day",
            Self::Keep(KeepReason::Weekly) => "it is the newest backup of its week",
            Self::Keep(KeepReason::Monthly) => "it is the newest backup of its month",
            Self::Keep(KeepReason::NotExpired) => "it has not expired",
            Self::Keep(KeepReason::LastGood) => "no newer backup of its source has completed",
            Self::Delete(DeleteReason::Expired) => "it has expired",
            Self::Delete(DeleteReason::Superseded) => "its Schedule keeps newer backups instead",
        })
    }
}

/// Returns a decision for each backup, in their order. `clusters` are those of the fleet.
pub fn retention(
    backups: &[Backup],
    schedules: &[Schedule],
    clusters: &[Cluster],
    now: Timestamp,
) -> Vec<Retained> {
    let mut runs = Runs::new(backups, now);
    let mut by_schedule = BTreeMap::<Option<&str>, Vec<&Backup>>::new();
    for backup in backups {
        if backup.is_foreign() {
            runs.keep(backup, KeepReason::Foreign);
            continue;
        }
        // A wrong clock has dated it. It must not count as newer than the backups since then.
        if Some(now) < runs.root(backup).started() {
            runs.keep(backup, KeepReason::Future);
            continue;
        }
        if !backup.status.phase.is_finished() {
            runs.keep(backup, KeepReason::Unfinished);
        }
        by_schedule.entry(backup.schedule()).or_default().push(backup);
    }
    for (name, mut backups) in by_schedule {
        backups.sort_by_key(|it| Reverse((runs.root(it).started(), runs.root(it).name())));
        let schedule = schedules.iter().find(|it| Some(&*label_value(it.name())) == name);
        if schedule.is_none() {
            runs.keep_orphans(&backups);
        }
        runs.decide_schedule(&backups, schedule, clusters);
    }
    let retained = |it: &Backup| Retained { name: it.name().to_owned(), decision: runs.decide(it) };
    backups.iter().map(retained).collect()
}

struct Runs<'a> {
    now: Timestamp,
    by_name: BTreeMap<&'a str, &'a Backup>,
    kept: BTreeMap<&'a str, KeepReason>,
    /// The runs to which a [`Keep`] applies instead of their time to live.
    counted: BTreeSet<&'a str>,
}

impl<'a> Runs<'a> {
    fn new(backups: &'a [Backup], now: Timestamp) -> Self {
        let by_name = backups.iter().map(|it| (it.name(), it)).collect();
        Self { now, by_name, kept: BTreeMap::new(), counted: BTreeSet::new() }
    }

    /// Returns the fleet backup of a part. Any other backup is a run of its own.
    fn root(&self, backup: &'a Backup) -> &'a Backup {
        backup.parent().and_then(|it| self.by_name.get(it).copied()).unwrap_or(backup)
    }

    fn keep(&mut self, backup: &'a Backup, reason: KeepReason) {
        let kept = self.kept.entry(self.root(backup).name()).or_insert(reason);
        *kept = reason.min(*kept);
    }

    /// Keeps the backups of a missing Schedule with a [`Keep`]. Most of them have long expired.
    fn keep_orphans(&mut self, backups: &[&'a Backup]) {
        for backup in backups.iter().filter(|it| it.schedule().is_some() && it.is_good()) {
            if self.root(backup).annotation(KEEP).is_some() {
                self.keep(backup, KeepReason::MissingSchedule);
            }
        }
    }

    /// `backups` are those of one Schedule, newest first.
    fn decide_schedule(
        &mut self,
        backups: &[&'a Backup],
        schedule: Option<&Schedule>,
        clusters: &[Cluster],
    ) {
        let rule = schedule.map(|it| it.keep().and_then(|keep| Ok((keep, it.time_zone()?))));
        let Ok(rule) = rule.transpose() else {
            return backups.iter().for_each(|it| self.keep(it, KeepReason::InvalidSchedule));
        };
        let mut by_source = BTreeMap::<Source, Vec<&Backup>>::new();
        for backup in backups.iter().filter(|it| it.status.phase.is_finished()) {
            by_source.entry(backup.source()).or_default().push(backup);
        }
        let mut current = self.current_sources(backups);
        // A failed part has no files, so a restored hub has no recent Backup of a lost cluster.
        let selected = clusters
            .iter()
            .filter(|cluster| schedule.is_some_and(|it| it.selects_cluster(cluster)));
        current.extend(selected.map(|it| Source::Cluster(it.metadata.name.clone())));
        for (source, series) in by_source {
            let is_current = current.contains(&source);
            self.keep_last_good(&series, is_current && schedule.is_some());
            if !is_current {
                // The last backup of a cluster that has left the fleet stays until it expires.
                let last = series.iter().find(|it| it.is_good());
                if let Some(last) = last.filter(|it| self.is_alive(it)) {
                    self.keep(last, KeepReason::NotExpired);
                }
            } else if let Some((Some(keep), zone)) = &rule {
                self.keep_counted(&series, *keep, zone);
            }
        }
    }

    /// Returns the sources that a Schedule still saves: those of its last good run, and of later
    /// ones. A run that has failed or just begun may lack its parts.
    fn current_sources(&self, newest_first: &[&'a Backup]) -> BTreeSet<Source> {
        let mut roots = newest_first.iter().map(|it| self.root(it));
        let since = roots.find(|it| it.status.phase.is_restorable()).and_then(Backup::started);
        let recent = newest_first.iter().filter(|it| self.root(it).started() >= since);
        recent.map(|it| it.source()).collect()
    }

    /// Keeps the newest complete backup after a failure. A partial one is kept beside it.
    fn keep_last_good(&mut self, series: &[&'a Backup], is_scheduled: bool) {
        let complete = series.iter().position(|it| it.is_good());
        let restorable = series.iter().position(|it| it.status.phase.is_restorable());
        // A Schedule keeps its newest backup too, since the hub may have been down for long.
        for at in [complete, restorable].into_iter().flatten().filter(|at| *at > 0 || is_scheduled)
        {
            self.keep(series[at], KeepReason::LastGood);
        }
    }

    fn keep_counted(&mut self, series: &[&'a Backup], keep: Keep, zone: &TimeZone) {
        let complete: Vec<&Backup> = series.iter().copied().filter(|it| it.is_good()).collect();
        for (at, backup) in (0..).zip(&complete) {
            self.counted.insert(self.root(backup).name());
            if at < keep.last {
                self.keep(backup, KeepReason::Last);
            }
        }
        type Period = fn(Date) -> (i16, i16);
        let periods: [(u32, KeepReason, Period); 3] = [
            (keep.daily, KeepReason::Daily, |it| (it.year(), it.day_of_year())),
            (keep.weekly, KeepReason::Weekly, |it| {
                (it.iso_week_date().year(), it.iso_week_date().week().into())
            }),
            (keep.monthly, KeepReason::Monthly, |it| (it.year(), it.month().into())),
        ];
        for (count, reason, period) in periods {
            let mut seen = BTreeSet::new();
            for backup in &complete {
                let day = zone.to_datetime(self.root(backup).started().unwrap_or_default()).date();
                if seen.len() < count as usize && seen.insert(period(day)) {
                    self.keep(backup, reason);
                }
            }
        }
    }

    fn is_alive(&self, backup: &'a Backup) -> bool {
        self.root(backup).expiration().is_none_or(|it| self.now < it)
    }

    fn decide(&self, backup: &'a Backup) -> Retention {
        let root = self.root(backup);
        let is_counted = self.counted.contains(root.name());
        let is_alive = !is_counted && self.is_alive(root);
        let reasons = self.kept.get(root.name()).copied().into_iter();
        match reasons.chain(is_alive.then_some(KeepReason::NotExpired)).min() {
            Some(reason) => Retention::Keep(reason),
            None if is_counted => Retention::Delete(DeleteReason::Superseded),
            None => Retention::Delete(DeleteReason::Expired),
        }
    }
}
