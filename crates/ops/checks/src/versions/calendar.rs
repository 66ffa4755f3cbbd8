//! The dates on which each minor version was released and reaches its end of life.

use std::collections::BTreeMap;

use jiff::{ToSpan as _, civil::Date};

use super::{
    Minor,
    tsv::{self, TableError},
};

/// A version is close to its end of life for this many days.
const CLOSE_DAYS: i32 = 90;
/// Kubernetes releases a minor version about every four months.
const OLD_DAYS: i32 = 120;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Calendar(BTreeMap<Minor, Release>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Release {
    date: Date,
    end_of_life: Option<Date>,
    /// The date of the newest patch.
    patched: Option<Date>,
}

/// The state of a version on one day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// The calendar has no row for the version.
    Unlisted,
    /// The release date is in the future.
    Planned(Date),
    /// The row has no end of life, and the year that Kubernetes promises has 90 days left.
    AtLeast(Date),
    /// The row has no end of life, and that year is nearly over.
    Undated,
    Until(Date),
    EndsSoon(Date),
    Ended(Date),
}

impl Calendar {
    pub fn parse(text: &str) -> Result<Self, TableError> {
        let mut releases = BTreeMap::new();
        for row in tsv::rows(text, &["cycle", "release", "eol"])? {
            let minor = row.required("cycle", row.minor("cycle")?)?;
            let date = row.required("release", row.date("release")?)?;
            let end_of_life = row.date("eol")?;
            if end_of_life.is_some_and(|it| it < date) {
                return Err(row.error("eol", "the date is before the release"));
            }
            let release = Release { date, end_of_life, patched: row.date("latestDate")? };
            if releases.insert(minor, release).is_some() {
                return Err(row.error("cycle", &format!("{minor} has a row already")));
            }
        }
        Ok(Self(releases))
    }

    pub fn support(&self, minor: Minor, today: Date) -> Support {
        let Some(release) = self.0.get(&minor) else {
            // No version outlives a later one.
            let later = self.0.range(minor..).filter_map(|(_, release)| release.end_of_life).min();
            let is_older = self.0.keys().all(|it| minor < *it);
            return later
                .filter(|it| is_older && *it < today)
                .map_or(Support::Unlisted, Support::Ended);
        };
        let promised = release.date.saturating_add(1.year());
        match release.end_of_life {
            _ if today < release.date => Support::Planned(release.date),
            None if (promised - today).get_days() > CLOSE_DAYS => Support::AtLeast(promised),
            None => Support::Undated,
            Some(end) if end < today => Support::Ended(end),
            Some(end) if (end - today).get_days() <= CLOSE_DAYS => Support::EndsSoon(end),
            Some(end) => Support::Until(end),
        }
    }

    /// The released versions, newest first.
    pub fn released(&self, today: Date) -> impl Iterator<Item = Minor> {
        self.0
            .iter()
            .rev()
            .filter(move |(_, release)| release.date <= today)
            .map(|(minor, _)| *minor)
    }

    /// Refuses a target that cannot be released within a year. Kubernetes has three releases in one.
    pub fn check_target(&self, target: Minor, today: Date) -> Result<(), String> {
        let Some((last, release)) = self.0.last_key_value() else { return Ok(()) };
        let years = i32::from(today.year() - release.date.year()).max(0) + 1;
        if i32::from(target.0) <= i32::from(last.0) + 3 * years {
            return Ok(());
        }
        Err(format!(
            "there is no Kubernetes {target}; the calendar ends at {last}, and --calendar replaces it"
        ))
    }

    /// Returns a sentence if newer versions than the calendar's are likely.
    pub fn age_warning(&self, today: Date) -> Option<String> {
        let dates = self.0.values().flat_map(|it| [Some(it.date), it.patched]).flatten();
        let newest = dates.max()?;
        let last = self.0.keys().next_back()?;
        ((today - newest).get_days() > OLD_DAYS).then(|| {
            format!(
                "The calendar's newest release is from {newest}, so versions after {last} may \
                 exist. --calendar replaces it."
            )
        })
    }
}

impl Support {
    /// Whether the version is released, and has more than 90 days of support left.
    pub fn lasts(self) -> bool {
        matches!(self, Self::AtLeast(_) | Self::Until(_))
    }

    pub fn sentence(self, minor: Minor) -> String {
        match self {
            Self::Unlisted => format!("The calendar lacks {minor}, so its support is unknown."),
            Self::Planned(date) => format!("The release of {minor} is planned for {date}."),
            Self::AtLeast(date) => format!("{minor} gets patches at least until {date}."),
            Self::Undated => format!("The calendar has no end of life for {minor}."),
            Self::Until(date) => format!("{minor} gets patches until {date}."),
            Self::EndsSoon(date) => format!("{minor} gets patches only until {date}."),
            Self::Ended(date) => format!("{minor} has had no support since {date}."),
        }
    }
}
