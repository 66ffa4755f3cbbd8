//! Conditions and times of objects, and the parts that all health rules share.

use jiff::{SignedDuration, Timestamp};
use kogge_model::{json::text, object::condition, well_known::MANAGED_LABEL};
pub use kogge_sync::fault::{PROVISION, SETTLE, START, excerpt};
use serde_json::Value;

use crate::{Cluster, Command, Finding, Fix, Group, Object, Rule, Severity, Target};

/// A fault that has passed is reported for this long.
pub const RECENT: SignedDuration = SignedDuration::from_hours(1);

/// The defaults of a health rule.
pub const BASE: Rule = Rule {
    id: "",
    group: Group::Health,
    title: "",
    severity: Severity::Error,
    targets: &[Target::Cluster],
    needs: &[],
    uses: &[],
    check: |_, _| Vec::new(),
};

pub fn time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}

/// Whether a time lies at least `span` back. A missing time does not.
pub fn has_passed(since: &Value, span: SignedDuration, now: Timestamp) -> bool {
    time(since).is_some_and(|it| span <= now.duration_since(it))
}

/// Whether a time lies less than `span` back. A missing time does not.
pub fn is_within(since: &Value, span: SignedDuration, now: Timestamp) -> bool {
    time(since).is_some_and(|it| now.duration_since(it) < span)
}

/// Whether an object is at least `span` old, and is not being deleted.
pub fn is_settled(object: &Value, span: SignedDuration, now: Timestamp) -> bool {
    !is_deleted(object) && has_passed(&object["metadata"]["creationTimestamp"], span, now)
}

pub fn is_deleted(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Returns a condition if it has this status.
pub fn condition_is<'a>(object: &'a Value, kind: &str, status: &str) -> Option<&'a Value> {
    condition(object, kind).filter(|it| it["status"] == status)
}

/// Whether a condition has had its status for `span`.
pub fn has_lasted(condition: &Value, span: SignedDuration, now: Timestamp) -> bool {
    has_passed(&condition["lastTransitionTime"], span, now)
}

/// Returns the excerpt of a condition's or an Event's message, or else of its reason.
pub fn explanation(condition: &Value) -> String {
    let message = text(&condition["message"]);
    excerpt(if message.is_empty() { text(&condition["reason"]) } else { message })
}

/// Returns the text between the first `start` and the next `end`.
pub fn between<'a>(message: &'a str, start: &str, end: char) -> Option<&'a str> {
    let (_, rest) = message.split_once(start)?;
    rest.split(end).next()
}

/// Returns a finding that `kubectl describe` shows.
pub fn described(object: &Object, message: impl Into<String>) -> Finding {
    Finding::new(object, message).show(Command::on("describe", &object.key(), &[]))
}

/// Returns the kubectl command that creates an object for `user`. It runs on the hub if kogge
/// manages `user` and the reader has a hub, so that it fixes all clusters.
pub fn create_for(cluster: &Cluster, user: Option<&Object>, arguments: &[&str]) -> Fix {
    let user = user.filter(|_| cluster.own_context().is_none());
    let words = ["kubectl", "create"].iter().chain(arguments);
    Fix::Run(if user.is_some_and(|it| it.label(MANAGED_LABEL) == Some("true")) {
        Command::line(words)
    } else {
        Command::kubectl(words.skip(1))
    })
}
