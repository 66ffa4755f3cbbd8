//! Durations as text. Fields of objects have Go's format. Flags also take days, weeks and words.

use std::time::Duration;

use jiff::{SignedDuration, Span, SpanRelativeTo};

const UNITS: [(&str, u64); 8] = [
    ("h", 3_600_000_000_000),
    ("m", 60_000_000_000),
    ("s", 1_000_000_000),
    ("ms", 1_000_000),
    ("µs", 1_000),
    ("μs", 1_000),
    ("us", 1_000),
    ("ns", 1),
];

/// Parses a duration of Go, such as `1h30m`. Returns `None` if it is negative or invalid in Go.
pub fn parse_go(text: &str) -> Option<Duration> {
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    if matches!(rest, "" | "0") {
        return (rest == "0").then_some(Duration::ZERO);
    }
    let is_number = |letter: char| letter == '.' || letter.is_ascii_digit();
    let mut total = Duration::ZERO;
    while !rest.is_empty() {
        let (number, tail) = rest.split_at(rest.find(|letter| !is_number(letter))?);
        let (unit, tail) = tail.split_at(tail.find(is_number).unwrap_or(tail.len()));
        let (_, nanos) = UNITS.iter().find(|(name, _)| *name == unit)?;
        total = total.checked_add(times(number, *nanos)?)?;
        rest = tail;
    }
    Some(total)
}

/// Multiplies a unit by a decimal number. The result is exact to the nanosecond.
fn times(number: &str, unit_nanos: u64) -> Option<Duration> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') {
        return None;
    }
    let fraction = &fraction[..fraction.len().min(15)];
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.pow(fraction.len().try_into().ok()?);
    let nanos = digits.checked_mul(unit_nanos.into())? / divisor;
    (nanos <= Duration::MAX.as_nanos()).then(|| Duration::from_nanos_u128(nanos))
}

/// Parses a duration that a person typed: `90s`, `1d`, `2w`, `1 hour` or `PT1H`. A day has 24 hours.
/// The error is the message for a flag.
pub fn parse_flag(text: &str) -> Result<Duration, String> {
    let with_days =
        || text.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok();
    let duration = text.parse::<SignedDuration>().ok().or_else(with_days);
    match duration.or_else(|| parse_go(text)?.try_into().ok()) {
        Some(duration) if duration.is_positive() => Ok(duration.unsigned_abs()),
        _ => Err("it must be a duration above 0, such as 30m, 12h or 30d".to_owned()),
    }
}

/// Formats a duration as Go does: `1h0m0s`, `1.5s`, `500ms`, `0s`.
pub fn format_go(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let nanos = u64::from(duration.subsec_nanos());
    let decimal = |nanos: u64, unit: u64| {
        let fraction = (unit + nanos % unit).to_string();
        let number = format!("{}.{}", nanos / unit, &fraction[1..]);
        number.trim_end_matches('0').trim_end_matches('.').to_owned()
    };
    if seconds == 0
        && let Some((name, unit)) = UNITS.iter().find(|(_, unit)| *unit <= nanos)
    {
        return decimal(nanos, *unit) + name;
    }
    let last = decimal(seconds % 60 * 1_000_000_000 + nanos, 1_000_000_000);
    match (seconds / 3600, seconds / 60 % 60) {
        (0, 0) => format!("{last}s"),
        (0, minutes) => format!("{minutes}m{last}s"),
        (hours, minutes) => format!("{hours}h{minutes}m{last}s"),
    }
}

/// Like [`format_go`], in whole milliseconds.
pub fn format_millis(duration: Duration) -> String {
    format_go(Duration::new(duration.as_secs(), duration.subsec_millis() * 1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, want: Option<&str>) {
        assert_eq!(parse_go(text).map(format_go).as_deref(), want, "{text}");
    }

    #[test]
    fn durations_have_gos_format() {
        check("10s", Some("10s"));
        check("1m", Some("1m0s"));
        check("1h30m", Some("1h30m0s"));
        check("+1s1h", Some("1h0m1s"));
        check("90s", Some("1m30s"));
        check("500ms", Some("500ms"));
        check("1500ns", Some("1.5µs"));
        check("1.5s", Some("1.5s"));
        check(".5h1.s", Some("30m1s"));
        check("0", Some("0s"));
        check("0s", Some("0s"));
        for text in ["10", "", "+", "s", ".s", "-5s", "1d", "1..5s", "1 s", &("9".repeat(40) + "h")]
        {
            check(text, None);
        }
    }

    #[test]
    fn flags_take_days_weeks_and_words() {
        for text in ["1d", "24h", "1 day", "P1D", "PT24H", "60m23h", "86400s"] {
            assert_eq!(parse_flag(text), Ok(Duration::from_hours(24)), "{text}");
        }
        assert_eq!(parse_flag("2w"), Ok(Duration::from_hours(14 * 24)));
        for text in ["", "0s", "-1d", "1", "1mo"] {
            assert!(parse_flag(text).is_err(), "{text}");
        }
    }
}
