//! The warnings among a cluster's Events. They explain a fault that an object's status shows.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kogge_model::json::text;

use super::status::time;
use crate::{Cluster, Object, kinds::EVENT};

/// Controllers retry at least every 1,000 seconds, so an older Event is about a past fault.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(20);

/// The kubelet's normal Events that explain a fault, and so count as warnings.
const EXPLAINING: [&str; 3] = ["Killing", "Pulling", "Pulled"];

/// The recent warnings by the kind, namespace and name of their object.
pub struct Warnings<'a>(BTreeMap<[&'a str; 3], Vec<&'a Object>>);

impl<'a> Warnings<'a> {
    pub fn of(cluster: &'a Cluster, now: Timestamp) -> Self {
        let is_recent = |event| last_seen(event).is_some_and(|it| now.duration_since(it) < MAX_AGE);
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for event in cluster.all(EVENT) {
            let counts = event["type"] == "Warning" || EXPLAINING.contains(&text(&event["reason"]));
            if counts && is_recent(event) {
                let key =
                    ["kind", "namespace", "name"].map(|it| text(&event["involvedObject"][it]));
                all.entry(key).or_default().push(event);
            }
        }
        Self(all)
    }

    /// Returns the newest warning about an object that passes a test.
    pub fn newest(&self, object: &'a Object, test: impl Fn(&Object) -> bool) -> Option<&'a Object> {
        let events = self.0.get(&[object.kind(), object.namespace(), object.name()])?;
        // A StatefulSet's pod has the name of its predecessor.
        let is_about = |event: &Object| {
            let uid = &event["involvedObject"]["uid"];
            uid.is_null() || *uid == object["metadata"]["uid"]
        };
        events.iter().copied().filter(|it| is_about(it) && test(it)).max_by_key(|it| last_seen(it))
    }
}

fn last_seen(event: &Object) -> Option<Timestamp> {
    let times =
        [&event["series"]["lastObservedTime"], &event["lastTimestamp"], &event["eventTime"]];
    times.into_iter().find_map(time)
}
