//! An event of the hub or of a cluster.

use std::{cmp::Reverse, collections::HashSet, sync::Arc};

use jiff::Timestamp;
use kogge_model::{
    ObjectKey, Resource,
    object::{self, text},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

use super::{Pod, Status, Tone, binding::reference, pod::without_cluster};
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

    /// The names of pods, and those of their owners with a dash. These also match pods that are gone.
    pub fn pod_names(pods: &[Arc<Pod>]) -> HashSet<String> {
        let names = |pod: &Arc<Pod>| {
            let (_, owner) = &pod.owner;
            [pod.name().to_owned(), format!("{owner}-")]
        };
        pods.iter().flat_map(names).collect()
    }

    /// Whether the subject is an object, an owner of its pods, or a pod of [`Self::pod_names`].
    pub fn concerns(&self, key: &ObjectKey, pods: &HashSet<String>) -> bool {
        let name = self.subject_name();
        let parent = name.rsplit_once('-').map_or("", |(parent, _)| parent);
        match (self.subject.kind.as_str(), key.kind.as_str()) {
            (kind, own) if kind == own => [name, &self.subject.name].contains(&key.name.as_str()),
            // A ReplicaSet reports why it has no pod.
            ("ReplicaSet", "Deployment") | ("Job", "CronJob") => parent == key.name,
            ("Pod", _) => pods.contains(name) || pods.contains(&format!("{parent}-")),
            _ => false,
        }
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
