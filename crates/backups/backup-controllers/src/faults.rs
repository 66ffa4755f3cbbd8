//! The invalid and the unsupported fields of Velero's objects. Pure.
//!
//! Admission refuses the former and warns about the latter. A status shows both.

use kogge_api::{
    Schedule as Cron,
    velero::{self, BACKUP, LOCATION, RESTORE, SCHEDULE},
};
use kogge_backup::{Backup, FieldError, Location, Restore, Schedule};
use serde_json::Value;

#[derive(Debug, Default)]
pub(crate) struct Faults {
    pub invalid: Vec<FieldError>,
    pub unsupported: Vec<FieldError>,
}

impl Faults {
    pub fn of(kind: &str, object: &Value) -> Self {
        let both = |invalid, unsupported| Self { invalid, unsupported };
        let found = match kind {
            BACKUP => Backup::from_value(object).map(|it| both(it.validate(), it.unsupported())),
            RESTORE => Restore::from_value(object).map(|it| both(it.validate(), it.unsupported())),
            SCHEDULE => Schedule::from_value(object).map(|schedule| {
                let cron = cron(&schedule).err();
                both(schedule.validate().into_iter().chain(cron).collect(), schedule.unsupported())
            }),
            LOCATION => {
                Location::from_value(object).map(|it| both(it.validate(), it.unsupported()))
            }
            _ => Ok(Self::default()),
        };
        let mut faults = found.unwrap_or_else(|it| both(vec![it], Vec::new()));
        for field in velero::unknown_fields(kind, object) {
            faults.invalid.push(FieldError::new(field, "unknown field"));
        }
        faults
    }

    pub fn messages(&self) -> Vec<String> {
        self.invalid.iter().chain(&self.unsupported).map(ToString::to_string).collect()
    }
}

/// The times of a Schedule, without their zone.
pub(super) fn cron(schedule: &Schedule) -> Result<Cron, FieldError> {
    Cron::parse(schedule.cron()).map_err(|it| FieldError::new("spec.schedule", it.to_string()))
}
