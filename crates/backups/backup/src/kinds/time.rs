//! Durations and times in the formats of Go and Kubernetes.

use std::{fmt, str::FromStr, time::Duration};

use jiff::Timestamp;
use kogge_model::duration;
use serde::{Deserialize, Serialize, Serializer};

/// A duration such as `720h0m0s`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GoDuration(pub Duration);

impl FromStr for GoDuration {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("{text:?} is not a duration such as 720h or 1h30m");
        let fits_go = |parsed: &Duration| i64::try_from(parsed.as_nanos()).is_ok();
        duration::parse_go(text).filter(fits_go).map(Self).ok_or_else(invalid)
    }
}

impl fmt::Display for GoDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&duration::format_go(self.0))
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
