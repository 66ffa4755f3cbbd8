//! The kind Schedule.

use std::{fmt, str::FromStr};

use jiff::{Timestamp, tz::TimeZone};
use kogge_model::well_known;
use serde::{Deserialize, Serialize};

use super::{Backup, BackupSpec, Kind, Object, time::seconds};
use crate::{FieldError, names};

pub type Schedule = Object<ScheduleSpec, ScheduleStatus>;

impl Kind for ScheduleSpec {
    const KIND: &'static str = "Schedule";
}

go_struct! {
    pub struct ScheduleSpec {
        pub template: BackupSpec,
        /// A cron expression. It may begin with `CRON_TZ=Europe/Berlin`.
        pub schedule: String,
        pub use_owner_references_in_backup: Option<bool>,
        pub paused: bool,
        pub skip_immediately: Option<bool>,
    }
}

go_struct! {
    pub struct ScheduleStatus {
        pub phase: SchedulePhase,
        #[serde(serialize_with = "seconds")]
        pub last_backup: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub last_skipped: Option<Timestamp>,
        /// Velero does not have this field.
        #[serde(serialize_with = "seconds")]
        pub next_backup: Option<Timestamp>,
        pub validation_errors: Vec<String>,
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SchedulePhase {
    #[default]
    #[serde(alias = "")]
    New,
    Enabled,
    FailedValidation,
}

impl Schedule {
    /// Returns the cron expression without its time zone.
    pub fn cron(&self) -> &str {
        let (_, cron) = self.zone_and_cron();
        cron
    }

    /// Returns the time zone of the cron expression, or UTC.
    pub fn time_zone(&self) -> Result<TimeZone, FieldError> {
        let (Some(name), _) = self.zone_and_cron() else { return Ok(TimeZone::UTC) };
        TimeZone::get(name).map_err(|_| {
            let reason = format!("{name:?} is not a time zone such as Europe/Berlin");
            FieldError::new("spec.schedule", reason)
        })
    }

    fn zone_and_cron(&self) -> (Option<&str>, &str) {
        let text = self.spec.schedule.trim();
        let Some(rest) = text.strip_prefix("CRON_TZ=").or_else(|| text.strip_prefix("TZ=")) else {
            return (None, text);
        };
        let (zone, cron) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        (Some(zone), cron.trim_start())
    }

    /// Reads the annotation [`names::KEEP`].
    pub fn keep(&self) -> Result<Option<Keep>, FieldError> {
        let keep = self.annotation(names::KEEP).map(str::parse::<Keep>).transpose();
        keep.map_err(|it| FieldError::new(format!("metadata.annotations[{}]", names::KEEP), it))
    }

    /// Returns the Backup for a time, with Velero's name, labels and annotations.
    pub fn backup_at(&self, time: Timestamp) -> Backup {
        let name = names::stamped(self.name(), time);
        let mut backup = Backup::new(name, self.spec.template.clone());
        let labels = &self.spec.template.metadata.labels;
        let metadata = &mut backup.metadata;
        metadata.labels.clone_from(if labels.is_empty() { &self.metadata.labels } else { labels });
        metadata.labels.insert(names::SCHEDULE_NAME_LABEL.into(), names::label_value(self.name()));
        metadata.annotations.clone_from(&self.metadata.annotations);
        metadata.annotations.remove(well_known::LAST_APPLIED);
        metadata.annotations.retain(|name, _| kogge_api::hub_annotations::may_copy(name));
        backup
    }
}

/// The backups of a Schedule to keep: the newest ones, and the newest of each day, week or month.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Keep {
    pub last: u32,
    pub daily: u32,
    pub weekly: u32,
    pub monthly: u32,
}

impl FromStr for Keep {
    type Err = String;

    /// Reads `last=3,daily=7,weekly=4,monthly=12`, or a part of it.
    fn from_str(text: &str) -> Result<Self, String> {
        let mut keep = Self::default();
        for term in text.split(',').map(str::trim) {
            let (name, count) = term.split_once('=').unwrap_or((term, ""));
            let field = match name {
                "last" => &mut keep.last,
                "daily" => &mut keep.daily,
                "weekly" => &mut keep.weekly,
                "monthly" => &mut keep.monthly,
                _ => return Err(format!("{name:?} is not last, daily, weekly or monthly")),
            };
            *field = count.parse().map_err(|_| format!("{name} needs a count, as in {name}=7"))?;
        }
        if keep == Self::default() { Err("must keep at least one backup".into()) } else { Ok(keep) }
    }
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { last, daily, weekly, monthly } = *self;
        let terms = [("last", last), ("daily", daily), ("weekly", weekly), ("monthly", monthly)];
        let terms =
            terms.iter().filter(|(_, count)| *count > 0).map(|(name, n)| format!("{name}={n}"));
        f.write_str(&terms.collect::<Vec<_>>().join(","))
    }
}
