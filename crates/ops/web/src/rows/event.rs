//! An event of the hub or of a cluster.

use std::cmp::Reverse;

use jiff::Timestamp;
use kogge_model::{
    ObjectKey, Resource,
    object::{self, text},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::{Status, Tone, binding::reference, pod::without_cluster};
use crate::{
    data::{Query, Row, Rows, Visit},
    problem::Result,
    text::shorten,
};

#[derive(Debug, PartialEq)]
pub struct Event {
    pub subject: ObjectKey,
    /// Empty for the hub.
    pub cluster: String,
    pub reason: Status,
    pub message: String,
    pub time: Timestamp,
    /// Orders the events of one second.
    version: u64,
}

impl Event {
    /// Returns the events that the user may list, the newest first.
    pub async fn newest(visit: &Visit, select: impl FnOnce(Query) -> Query) -> Result<Rows<Self>> {
        let mut events: Rows<Self> = visit.visible(select(Query::all(Resource::events()))).await?;
        Self::sort(&mut events);
        Ok(events)
    }

    /// Puts the newest first.
    pub fn sort(events: &mut Rows<Self>) {
        events.sort_by_cached_key(|it| Reverse((it.time, it.version)));
    }

    /// The name of the subject on its cluster.
    pub fn subject_name(&self) -> &str {
        if self.cluster.is_empty() {
            &self.subject.name
        } else {
            without_cluster(&self.subject.name)
        }
    }
}

impl Row for Event {
    fn of(event: &Value) -> Self {
        let times = [
            "/series/lastObservedTime",
            "/lastTimestamp",
            "/eventTime",
            "/metadata/creationTimestamp",
        ];
        let tone = if event["type"] == "Warning" { Tone::Warn } else { Tone::Idle };
        Self {
            subject: reference(&event["involvedObject"]),
            cluster: object::label(event, CLUSTER_LABEL).unwrap_or_default().to_owned(),
            reason: Status::new(tone, text(event, "/reason")),
            message: shorten(text(event, "/message"), 400),
            time: times.iter().find_map(|it| text(event, it).parse().ok()).unwrap_or_default(),
            version: object::resource_version(event).parse().unwrap_or(0),
        }
    }
}
