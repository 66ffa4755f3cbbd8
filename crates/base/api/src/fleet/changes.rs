//! The times at which a cluster, or a stage of a rollout, takes changes.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp, civil, tz::TimeZone};
use kogge_model::{
    duration,
    well_known::{OPEN_UNTIL, PAUSED_NAMESPACES},
};
use serde::{Deserialize, Serialize};

use crate::{
    meta::ObjectMeta,
    schedule::Schedule,
    schema::{HasSchema, Schema},
};

/// Times at which changes arrive. Repair, scaling and failover go on at all times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct ChangeTimes {
    /// Time zone of the windows and freezes, such as Europe/Berlin. By default UTC.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub time_zone: String,
    /// Changes arrive only within one of these windows. By default at any time.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<Window>,
    /// No change arrives during a freeze, not even within a window.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub freezes: Vec<Freeze>,
}

/// A window that opens again and again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
#[schema(required(&["schedule", "duration"]))]
pub struct Window {
    /// Times at which it opens, in the format of cron, such as "0 9 * * Mon-Thu".
    pub schedule: String,
    /// Time for which it stays open, such as 8h.
    pub duration: String,
}

/// A period without changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(default)]
pub struct Freeze {
    /// Start, such as 2026-12-20, 2026-12-20T18:00 or 2026-12-20T18:00:00Z. By default at once.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub from: String,
    /// End, in the same forms. A date stands for its first moment. By default never.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub until: String,
    /// Reason, for messages.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// The effect of [`ChangeTimes`] at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeState {
    pub is_closed: bool,
    /// For the condition `Frozen`.
    pub reason: &'static str,
    pub message: String,
    /// The end of the freeze or the start of the next window, if the cluster is closed. Another freeze may follow.
    pub closed_until: Option<Timestamp>,
    /// The state is the same until then.
    pub next_check: Option<Timestamp>,
}

impl ChangeState {
    /// Whether a freeze closes the cluster, and not only its windows.
    pub fn is_frozen(&self) -> bool {
        self.is_closed && self.reason != OUTSIDE_WINDOW
    }
}

const OUTSIDE_WINDOW: &str = "OutsideWindow";

/// The namespaces of a cluster whose data is being restored.
pub fn paused_namespaces(cluster: &ObjectMeta) -> BTreeSet<String> {
    let names = cluster.annotations.get(PAUSED_NAMESPACES).into_iter().flat_map(|it| it.split(','));
    names.map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

/// The times of a cluster for its agent, which reads them by its own clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AgentTimes {
    changes: ChangeTimes,
    open_until: Option<String>,
    /// See [`paused_namespaces`]. Older agents skip them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub paused: BTreeSet<String>,
    /// The namespaces in which the cluster is ahead of a restored hub. The empty name stands for the
    /// objects without a namespace. Older agents skip them, so the hub holds their whole cluster.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub ahead: BTreeSet<String>,
}

impl AgentTimes {
    #[must_use]
    pub fn with_ahead(self, ahead: BTreeSet<String>) -> Self {
        Self { ahead, ..self }
    }

    pub fn of(changes: &ChangeTimes, cluster: &ObjectMeta) -> Self {
        Self {
            changes: changes.clone(),
            open_until: cluster.annotations.get(OPEN_UNTIL).cloned(),
            paused: paused_namespaces(cluster),
            ahead: BTreeSet::new(),
        }
    }

    pub fn state(&self, now: Timestamp) -> ChangeState {
        let opening = self.open_until.iter().map(|it| (OPEN_UNTIL.to_owned(), it.clone()));
        let cluster = ObjectMeta { annotations: opening.collect(), ..ObjectMeta::default() };
        self.changes.state(&cluster, now)
    }
}

/// A field below `changes`, and the reason why it is wrong.
type Fault = (String, String);

struct Parsed<'a> {
    zone: TimeZone,
    windows: Vec<(Schedule, SignedDuration)>,
    freezes: Vec<([Option<Timestamp>; 2], &'a Freeze)>,
}

impl ChangeTimes {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the first field that cannot be read, with the reason.
    pub fn fault(&self) -> Option<Fault> {
        self.parse().err()
    }

    /// `owner` may have the annotation that opens it. Rules that cannot be read are closed.
    pub fn state(&self, owner: &ObjectMeta, now: Timestamp) -> ChangeState {
        let open_until = owner.annotations.get(OPEN_UNTIL).and_then(|it| it.parse().ok());
        if let Some(until) = open_until.filter(|it: &Timestamp| now < *it) {
            let message = format!("no window and no freeze applies until {until:.0}");
            return ChangeState {
                is_closed: false,
                reason: "Overridden",
                message,
                closed_until: None,
                next_check: Some(until),
            };
        }
        self.parse().map_or_else(
            |(field, why)| ChangeState {
                is_closed: true,
                reason: "InvalidTimes",
                message: format!("changes.{field}: {why}"),
                closed_until: None,
                next_check: None,
            },
            |it| it.state(now),
        )
    }

    /// The freezes that have not begun yet.
    pub fn future_freezes(&self, now: Timestamp) -> Vec<Freeze> {
        let all = self.parse().map(|it| it.freezes).unwrap_or_default().into_iter();
        all.filter(|([from, _], _)| from.is_some_and(|it| now < it))
            .map(|(_, freeze)| freeze.clone())
            .collect()
    }

    fn parse(&self) -> Result<Parsed<'_>, Fault> {
        let zone = match self.time_zone.as_str() {
            "" => TimeZone::UTC,
            name => TimeZone::get(name).map_err(|_| {
                ("timeZone".to_owned(), format!("{name:?} is no time zone such as Europe/Berlin"))
            })?,
        };
        let below = |list: &str, at: usize, (field, why): (&str, String)| {
            (format!("{list}[{at}].{field}"), why)
        };
        let windows = self.windows.iter().enumerate();
        let windows = windows.map(|(at, it)| it.parse().map_err(|it| below("windows", at, it)));
        let freezes = self.freezes.iter().enumerate().map(|(at, freeze)| {
            Ok((freeze.parse(&zone).map_err(|it| below("freezes", at, it))?, freeze))
        });
        let freezes = freezes.collect::<Result<_, Fault>>()?;
        Ok(Parsed { windows: windows.collect::<Result<_, _>>()?, freezes, zone })
    }
}

impl Window {
    fn parse(&self) -> Result<(Schedule, SignedDuration), (&'static str, String)> {
        let schedule = match Schedule::parse(&self.schedule) {
            Ok(Schedule::Every(_)) => Err("@every has no fixed times".to_owned()),
            parsed => parsed.map_err(|it| it.to_string()),
        };
        let length = duration::parse_flag(&self.duration).ok().and_then(|it| it.try_into().ok());
        let length = length.filter(|it| (SignedDuration::from_mins(1)..=YEAR).contains(it));
        let wrong = || ("duration", "must be between a minute and a year, such as 8h".to_owned());
        Ok((schedule.map_err(|it| ("schedule", it))?, length.ok_or_else(wrong)?))
    }
}

const YEAR: SignedDuration = SignedDuration::from_hours(366 * 24);

impl Freeze {
    fn parse(&self, zone: &TimeZone) -> Result<[Option<Timestamp>; 2], (&'static str, String)> {
        let read = |field, text: &str| {
            let local = || zone.to_timestamp(text.parse::<civil::DateTime>().ok()?).ok();
            let wrong = || (field, format!("{text:?} is no time such as 2026-12-20T18:00"));
            (!text.is_empty())
                .then(|| text.parse().ok().or_else(local).ok_or_else(wrong))
                .transpose()
        };
        match [read("from", &self.from)?, read("until", &self.until)?] {
            [Some(from), Some(until)] if until <= from => {
                Err(("until", "must be after from".into()))
            }
            times => Ok(times),
        }
    }
}

impl Parsed<'_> {
    fn state(&self, now: Timestamp) -> ChangeState {
        let show =
            |time: Timestamp| time.to_zoned(self.zone.clone()).strftime("%F %R %Z").to_string();
        let end = |(schedule, length): &(Schedule, SignedDuration)| {
            let first = schedule.next(now.checked_sub(*length).ok()?, &self.zone)?;
            (first <= now).then(|| schedule.latest(first, now, &self.zone) + *length)
        };
        let closes = self.windows.iter().filter_map(end).max();
        let opens = self.windows.iter().filter_map(|it| it.0.next(now, &self.zone)).min();
        let bounds =
            self.freezes.iter().flat_map(|(bounds, _)| *bounds).flatten().filter(|it| now < *it);
        let next_check = bounds.chain(closes.or(opens)).min();
        let frozen = self.freezes.iter().find(|([from, until], _)| {
            from.is_none_or(|it| it <= now) && until.is_none_or(|it| now < it)
        });
        let until = |time: Option<Timestamp>| {
            time.map(|it| format!(" until {}", show(it))).unwrap_or_default()
        };
        let (is_closed, reason, message) = match frozen {
            Some(([_, end], Freeze { reason, .. })) => {
                let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
                (true, "Freeze", format!("changes are frozen{}{why}", until(*end)))
            }
            None if closes.is_none() && !self.windows.is_empty() => {
                (true, OUTSIDE_WINDOW, format!("no window is open{}", until(opens)))
            }
            None if closes.is_none() => (false, "Open", "no freeze applies".to_owned()),
            None => (false, "InWindow", format!("a window is open{}", until(closes))),
        };
        let closed_until = frozen.map_or(opens, |([_, end], _)| *end).filter(|_| is_closed);
        ChangeState { is_closed, reason, message, closed_until, next_check }
    }
}

pub(crate) fn changes_schema(about: &str) -> Schema {
    ChangeTimes::schema().about(about)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn office() -> Value {
        json!({"timeZone": "Europe/Berlin",
            "windows": [{"schedule": "0 9 * * Mon-Thu", "duration": "8h"}],
            "freezes": [{"from": "2026-12-22", "until": "2027-01-04", "reason": "holidays"}]})
    }

    #[track_caller]
    fn check(now: &str, owner: &ObjectMeta, is_closed: bool, message: &str, next: &str) {
        let times: ChangeTimes = serde_json::from_value(office()).unwrap();
        let state = times.state(owner, now.parse().unwrap());
        assert_eq!((state.is_closed, &*state.message), (is_closed, message));
        assert_eq!(state.next_check, next.parse().ok());
    }

    #[test]
    fn windows_and_freezes_follow_the_clocks_of_their_zone() {
        let plain = &ObjectMeta::default();
        let open = "a window is open until 2026-07-02 17:00 CEST";
        check("2026-07-02T07:00:00Z", plain, false, open, "2026-07-02T15:00:00Z");
        let weekend = "no window is open until 2026-07-06 09:00 CEST";
        check("2026-07-02T15:00:00Z", plain, true, weekend, "2026-07-06T07:00:00Z");
        let frozen = "changes are frozen until 2027-01-04 00:00 CET: holidays";
        check("2026-12-22T10:00:00Z", plain, true, frozen, "2026-12-22T16:00:00Z");
    }

    #[test]
    fn closed_cluster_has_the_time_that_its_message_names() {
        let times: ChangeTimes = serde_json::from_value(office()).unwrap();
        let end = |now: &str| {
            let state = times.state(&ObjectMeta::default(), now.parse().unwrap());
            state.closed_until.map(|time| time.to_string())
        };
        assert_eq!(end("2026-07-02T07:00:00Z"), None);
        assert_eq!(end("2026-07-02T15:00:00Z").unwrap(), "2026-07-06T07:00:00Z");
        assert_eq!(end("2026-12-22T10:00:00Z").unwrap(), "2027-01-03T23:00:00Z");
    }

    #[test]
    fn annotation_opens_until_its_time() {
        let mut owner = ObjectMeta::default();
        let until = "2026-12-22T11:00:00Z";
        owner.annotations.insert(OPEN_UNTIL.to_owned(), until.to_owned());
        let open = "no window and no freeze applies until 2026-12-22T11:00:00Z";
        check("2026-12-22T10:00:00Z", &owner, false, open, until);
        let frozen = "changes are frozen until 2027-01-04 00:00 CET: holidays";
        check(until, &owner, true, frozen, "2026-12-22T16:00:00Z");
    }

    #[test]
    fn wrong_fields_are_named_and_close() {
        for (path, value, field) in [
            ("/timeZone", "Berlin", "timeZone"),
            ("/windows/0/schedule", "@every 1h", "windows[0].schedule"),
            ("/windows/0/duration", "0s", "windows[0].duration"),
            ("/freezes/0/from", "soon", "freezes[0].from"),
            ("/freezes/0/until", "2026-12-01", "freezes[0].until"),
        ] {
            let mut times = office();
            *times.pointer_mut(path).unwrap() = value.into();
            let times: ChangeTimes = serde_json::from_value(times).unwrap();
            assert_eq!(times.fault().unwrap().0, field);
            assert!(times.state(&ObjectMeta::default(), Timestamp::UNIX_EPOCH).is_closed);
        }
    }
}
