//! Durations and times in the formats of Go and Kubernetes.

use std::{fmt, str::FromStr, time::Duration};

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize, Serializer};

/// A duration such as `720h0m0s`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GoDuration(pub Duration);

/// Parses a duration in Go's units, largest first. Returns `None` if it is negative or too long.
pub fn parse_duration(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    // jiff also reads words, spaces and ISO 8601, which Velero would refuse.
    let mut units = text.split(|it: char| it.is_ascii_digit() || it == '.');
    if !units.all(|it| ["", "h", "m", "s", "ms", "us", "µs", "ns"].contains(&it)) {
        return None;
    }
    let duration: SignedDuration = text.parse().ok()?;
    i64::try_from(duration.as_nanos()).ok()?;
    duration.try_into().ok()
}

impl FromStr for GoDuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("{text:?} is not a duration such as 720h or 1h30m");
        parse_duration(text).map(Self).ok_or_else(invalid)
    }
}

impl fmt::Display for GoDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.0.as_secs();
        if seconds >= 3600 {
            write!(f, "{}h", seconds / 3600)?;
        }
        if seconds >= 60 {
            write!(f, "{}m", seconds / 60 % 60)?;
        }
        let fraction = format!(".{:09}", self.0.subsec_nanos());
        write!(f, "{}{}s", seconds % 60, fraction.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl TryFrom<String> for GoDuration {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<GoDuration> for String {
    fn from(duration: GoDuration) -> Self {
        duration.to_string()
    }
}

/// Writes a time in whole seconds, as Kubernetes does.
#[expect(clippy::ref_option, reason = "serde passes a reference to the field")]
pub(super) fn seconds<S: Serializer>(time: &Option<Timestamp>, to: S) -> Result<S::Ok, S::Error> {
    time.map(|it| format!("{it:.0}")).serialize(to)
}
