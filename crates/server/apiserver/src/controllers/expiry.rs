//! Deletes expired objects: Events some time after their last occurrence, and finished Jobs after
//! their `ttlSecondsAfterFinished`.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::graph::StorageKey;
use crate::object;

/// Object keys, sorted by their expiry.
#[derive(Debug, Default)]
pub(super) struct Expiry {
    due: BTreeSet<(Timestamp, StorageKey)>,
    by_key: BTreeMap<StorageKey, Timestamp>,
}

impl Expiry {
    pub fn put(&mut self, key: StorageKey, due: Timestamp) {
        self.remove(&key);
        self.due.insert((due, key.clone()));
        self.by_key.insert(key, due);
    }

    pub fn remove(&mut self, key: &StorageKey) {
        if let Some(due) = self.by_key.remove(key) {
            self.due.remove(&(due, key.clone()));
        }
    }

    pub fn next(&self) -> Option<Timestamp> {
        self.due.first().map(|(due, _)| *due)
    }

    /// Removes and returns at most `max` expired keys.
    pub fn take_expired(&mut self, now: Timestamp, max: usize) -> Vec<StorageKey> {
        let mut taken = Vec::new();
        while taken.len() < max {
            let Some((due, key)) = self.due.pop_first() else { break };
            if due > now {
                self.due.insert((due, key));
                break;
            }
            self.by_key.remove(&key);
            taken.push(key);
        }
        taken
    }
}

pub(super) const JOBS: &str = "/batch/jobs/";
const EVENTS: &str = "/core/events/";

/// The expiry of an object of this kind. `None` if it has none or is being deleted already.
pub(super) fn due(
    kind: &str,
    object: &Value,
    now: Timestamp,
    event_ttl: Duration,
) -> Option<Timestamp> {
    match kind {
        _ if object::is_terminating(object) => None,
        EVENTS => Some(of_event(object, now, event_ttl)),
        JOBS => of_job(object),
        _ => None,
    }
}

/// Whether objects of a kind can expire.
pub(super) fn applies_to(kind: &str) -> bool {
    kind == JOBS || kind == EVENTS
}

/// The DeleteOptions for an expired object. A Job is deleted after its pods.
pub(super) fn options(kind: &str, uid: &str) -> Value {
    let policy = if kind == JOBS { "Foreground" } else { "Background" };
    json!({
        "apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": policy,
        "preconditions": {"uid": uid},
    })
}

/// The expiry of an Event: `ttl` after its newest timestamp, or after `now` if it has none.
fn of_event(event: &Value, now: Timestamp, ttl: Duration) -> Timestamp {
    let times = [
        &event["lastTimestamp"],
        &event["eventTime"],
        &event["series"]["lastObservedTime"],
        &event["metadata"]["creationTimestamp"],
    ];
    let newest = times.into_iter().filter_map(|it| it.as_str()?.parse().ok()).max();
    let ttl = SignedDuration::try_from(ttl).unwrap_or(SignedDuration::MAX);
    // A timestamp in the far future must not keep an Event forever.
    newest.unwrap_or(now).min(now).saturating_add(ttl).unwrap_or(Timestamp::MAX)
}

/// The expiry of a Job. It is finished when a condition reports this and no pod is active. In a
/// fleet, a Job may have failed on one cluster and still run on another.
fn of_job(job: &Value) -> Option<Timestamp> {
    let ttl = SignedDuration::from_secs(job["spec"]["ttlSecondsAfterFinished"].as_i64()?);
    let status = &job["status"];
    if status["active"].as_i64().is_some_and(|it| it > 0) {
        return None;
    }
    let ends = |it: &&Value| {
        it["status"] == "True" && matches!(it["type"].as_str(), Some("Complete" | "Failed"))
    };
    let end = status["conditions"].as_array()?.iter().find(ends)?;
    let at: Timestamp = end["lastTransitionTime"].as_str()?.parse().ok()?;
    Some(at.saturating_add(ttl).unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);
    const HOUR: Duration = Duration::from_hours(1);

    #[track_caller]
    fn check(event: &Value, seconds_after_noon: i64) {
        let want = NOON + SignedDuration::from_secs(seconds_after_noon);
        assert_eq!(due("/core/events/", event, NOON, HOUR), Some(want), "{event}");
    }

    #[test]
    fn event_expires_after_its_last_occurrence() {
        check(&json!({}), 3600);
        check(&json!({"metadata": {"creationTimestamp": "2025-06-15T14:06:40Z"}}), 0);
        check(
            &json!({
                "metadata": {"creationTimestamp": "2025-06-15T14:06:40Z"},
                "lastTimestamp": "2025-06-15T15:06:30Z", "eventTime": null,
            }),
            3590,
        );
        check(&json!({"eventTime": "2999-01-01T00:00:00.000000Z"}), 3600);
    }

    #[test]
    fn finished_job_expires_after_its_ttl() {
        let job = |active: i64, condition: &str, value: &str| {
            json!({"spec": {"ttlSecondsAfterFinished": 60}, "status": {"active": active,
                "conditions": [{"type": condition, "status": value,
                    "lastTransitionTime": "2025-06-15T15:06:40Z"}]}})
        };
        let at = |job: &Value| due(JOBS, job, NOON, HOUR);
        let over = Some(NOON + SignedDuration::from_secs(60));
        assert_eq!(at(&job(0, "Complete", "True")), over);
        assert_eq!(at(&job(0, "Failed", "True")), over);
        assert_eq!(at(&job(1, "Failed", "True")), None, "it runs elsewhere");
        assert_eq!(at(&job(0, "Complete", "False")), None);
        let mut kept = job(0, "Complete", "True");
        kept["spec"] = json!({});
        assert_eq!(at(&kept), None);
        let mut going = job(0, "Complete", "True");
        going["metadata"]["deletionTimestamp"] = "2025-06-15T15:06:40Z".into();
        assert_eq!(at(&going), None);
    }

    #[test]
    fn keys_expire_once_and_in_order() {
        let key = |name: &str| StorageKey {
            kind: "/core/events/".into(),
            namespace: "ns".into(),
            name: name.into(),
        };
        let at = |seconds| NOON + SignedDuration::from_secs(seconds);
        let mut expiry = Expiry::default();
        expiry.put(key("a"), at(2));
        expiry.put(key("b"), at(1));
        expiry.put(key("a"), at(3));
        assert_eq!(expiry.next(), Some(at(1)));
        assert_eq!(expiry.take_expired(at(2), 9), [key("b")]);
        assert_eq!(expiry.take_expired(at(2), 9), []);
        assert_eq!(expiry.take_expired(at(3), 9), [key("a")]);
        assert_eq!(expiry.next(), None);
    }
}
