//! The one policy for retries of requests to outside services. Pure.

use std::{
    hash::{DefaultHasher, Hash, Hasher as _},
    time::Duration,
};

use jiff::fmt::rfc2822::DateTimeParser;

const FIRST_WAIT: Duration = Duration::from_secs(1);
/// GitLab bans an address after 30 failed logins in three minutes.
const FIRST_LATE_WAIT: Duration = Duration::from_mins(1);
/// As in Flux.
const LONGEST_WAIT: Duration = Duration::from_mins(15);
/// The period of Docker Hub's pull limit.
const LONGEST_REQUESTED_WAIT: Duration = Duration::from_hours(6);
/// A larger number in a header is a Unix time, and a smaller one is a number of seconds.
const FIRST_UNIX_TIME: i64 = 1_000_000_000;

/// The earliest time at which a failed request may be repeated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Retry {
    #[default]
    Soon,
    /// The server counts the failed request against the client, as it does a refused login.
    Late,
    /// The server asked for this wait.
    After(Duration),
}

impl Retry {
    /// Reads a response. Times in it count from its `Date`, so the clocks need not agree.
    pub(crate) fn of<'a>(status: u16, header: impl Fn(&str) -> Option<&'a str>) -> Self {
        let time = |it: &str| Some(DateTimeParser::new().parse_timestamp(it).ok()?.as_second());
        let wait = |text: &str| {
            let seconds = match text.trim().parse().ok().or_else(|| time(text))? {
                at if at >= FIRST_UNIX_TIME => at - header("date").and_then(time)?,
                seconds => seconds,
            };
            Some(Duration::from_secs(seconds.try_into().unwrap_or(0)))
        };
        // Docker Hub writes `0;w=21600`.
        let is_spent = |prefix: &&str| {
            header(&format!("{prefix}remaining"))
                .is_some_and(|it| it.split(';').next() == Some("0"))
        };
        let spent = ["x-ratelimit-", "ratelimit-"].into_iter().find(is_spent);
        let reset = spent.and_then(|prefix| header(&format!("{prefix}reset")));
        match header("retry-after").and_then(wait).or_else(|| reset.and_then(wait)) {
            Some(wait) => Self::After(wait),
            None if status == 429 || spent.is_some() => Self::After(FIRST_LATE_WAIT),
            None if matches!(status, 401 | 403) => Self::Late,
            None => Self::Soon,
        }
    }

    /// The wait before the next attempt. It is as long as the failure has `lasted`, and so doubles
    /// each time. `seed` selects a jitter of up to a quarter. Only [`Retry::Soon`] waits no longer
    /// than the `interval` between successful requests.
    pub fn wait(self, lasted: Duration, interval: Duration, seed: impl Hash) -> Duration {
        let growing = lasted.clamp(FIRST_WAIT, LONGEST_WAIT);
        let mut hasher = DefaultHasher::new();
        seed.hash(&mut hasher);
        let share = u32::from(hasher.finish().to_le_bytes()[0]);
        let spread = |wait: Duration| wait + wait.min(LONGEST_WAIT) * share / 1024;
        match self {
            Self::Soon => spread(growing).min(interval),
            Self::Late => spread(growing.max(FIRST_LATE_WAIT)),
            Self::After(wait) => spread(wait.min(LONGEST_REQUESTED_WAIT).max(growing)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn after(seconds: u64) -> Retry {
        Retry::After(Duration::from_secs(seconds))
    }

    #[test]
    fn headers_set_the_wait() {
        // Unix time 1700000000.
        let date = ("date", "Tue, 14 Nov 2023 22:13:20 GMT");
        let reset = ("x-ratelimit-reset", "1700000300");
        for (status, headers, expected) in [
            (500, vec![], Retry::Soon),
            (401, vec![], Retry::Late),
            (429, vec![("retry-after", "never")], after(60)),
            (503, vec![("retry-after", "600")], after(600)),
            (429, vec![date, ("retry-after", "Tue, 14 Nov 2023 22:15:20 GMT")], after(120)),
            (429, vec![date, ("retry-after", "Tue, 14 Nov 2023 22:00:00 GMT")], after(0)),
            (403, vec![date, reset, ("x-ratelimit-remaining", "0")], after(300)),
            (403, vec![date, reset, ("x-ratelimit-remaining", "7")], Retry::Late),
            (403, vec![reset, ("x-ratelimit-remaining", "0")], after(60)),
            (429, vec![("ratelimit-remaining", "0;w=1"), ("ratelimit-reset", "90")], after(90)),
        ] {
            let header = |name: &str| headers.iter().find(|it| it.0 == name).map(|it| it.1);
            assert_eq!(Retry::of(status, header), expected, "{status} {headers:?}");
        }
    }

    #[test]
    fn waits_grow_and_spread() {
        for (retry, lasted, interval, shortest, longest) in [
            (Retry::Soon, 0, 600, 1, 1),
            (Retry::Soon, 100, 600, 100, 124),
            (Retry::Soon, 9000, 600, 600, 600),
            (Retry::Soon, 9000, 9000, 900, 1124),
            (Retry::Late, 0, 1, 60, 74),
            (Retry::Late, 9000, 1, 900, 1124),
            (after(3600), 0, 1, 3600, 3824),
            (after(0), 100, 1, 100, 124),
            (after(u64::MAX), 0, 1, 21600, 21824),
        ] {
            let [lasted, interval] = [lasted, interval].map(Duration::from_secs);
            let waits = (0..5000).map(|seed| retry.wait(lasted, interval, seed).as_secs());
            let waits: BTreeSet<u64> = waits.collect();
            assert_eq!((waits.first(), waits.last()), (Some(&shortest), Some(&longest)));
        }
    }
}
