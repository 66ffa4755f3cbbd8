//! The node counts of each ClusterAutoscaler over the last day. The hub keeps them in memory only.

use std::{collections::BTreeMap, sync::Mutex};

use jiff::Timestamp;
use kogge_api::nodes::{ClusterAutoscaler, ClusterNodeCounts};
use kogge_model::locks;
use serde::{Serialize, Serializer};

const WINDOW_SECONDS: i64 = 24 * 60 * 60;
/// The largest number of samples for one cluster of one autoscaler.
const MAX_SAMPLES: usize = 500;

/// The node counts of a cluster at one time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Sample {
    /// The Unix time in seconds.
    time: i64,
    current: u32,
    added: u32,
    removed: u32,
    new: u32,
}

/// Clients read a sample as an array.
impl Serialize for Sample {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.time, self.current, self.added, self.removed, self.new).serialize(serializer)
    }
}

#[derive(Debug, Serialize)]
pub struct NodeHistory {
    /// The Unix time in seconds at which the record began.
    since: i64,
    /// The samples of each cluster, oldest first.
    clusters: BTreeMap<String, Vec<Sample>>,
}

/// Histories by the uid of their autoscaler, so that a new one of the same name starts empty.
#[derive(Default)]
pub struct NodeHistories(Mutex<BTreeMap<String, NodeHistory>>);

impl NodeHistories {
    /// Adds the counts that changed, and drops clusters that the autoscaler no longer `covers`.
    pub fn record(
        &self,
        uid: &str,
        counts: &[ClusterNodeCounts],
        covers: impl Fn(&str) -> bool,
        now: Timestamp,
    ) {
        let mut all = locks::lock(&self.0);
        let history = all.entry(uid.to_owned()).or_insert_with(|| empty(now));
        history.clusters.retain(|name, _| covers(name));
        for it in counts {
            add(history.clusters.entry(it.name.clone()).or_default(), it, now.as_second());
        }
    }

    /// Drops the histories of all other autoscalers.
    pub fn retain(&self, autoscalers: &[ClusterAutoscaler]) {
        locks::lock(&self.0).retain(|uid, _| autoscalers.iter().any(|it| it.metadata.uid == *uid));
    }

    /// Returns the history of the `wanted` clusters.
    pub fn get(&self, uid: &str, wanted: impl Fn(&str) -> bool, now: Timestamp) -> NodeHistory {
        let all = locks::lock(&self.0);
        let Some(history) = all.get(uid) else { return empty(now) };
        let recent = |samples: &[Sample]| samples[expired(samples, now.as_second())..].to_vec();
        let clusters = history.clusters.iter().filter(|(name, _)| wanted(name));
        let clusters = clusters.map(|(name, samples)| (name.clone(), recent(samples))).collect();
        NodeHistory { since: history.since, clusters }
    }
}

fn empty(now: Timestamp) -> NodeHistory {
    NodeHistory { since: now.as_second(), clusters: BTreeMap::new() }
}

fn add(samples: &mut Vec<Sample>, counts: &ClusterNodeCounts, now: i64) {
    let at = |time| Sample {
        time,
        current: counts.current_node_count,
        added: counts.desired_scale_up_count,
        removed: counts.desired_scale_down_count,
        new: counts.new_node_count,
    };
    if samples.last().is_some_and(|last| *last == at(last.time)) {
        return;
    }
    // The samples stay sorted if the clock is set back.
    samples.push(at(samples.last().map_or(now, |last| last.time.max(now))));
    samples.drain(..expired(samples, now));
    if samples.len() > MAX_SAMPLES {
        // The sample with the closest neighbours matters least. The first and the last one stay.
        let gap = |index: &usize| samples[index + 1].time - samples[index - 1].time;
        if let Some(index) = (1..samples.len() - 1).min_by_key(gap) {
            samples.remove(index);
        }
    }
}

/// The number of samples before the window, except the last one: it has the counts at the start.
fn expired(samples: &[Sample], now: i64) -> usize {
    samples.partition_point(|it| it.time <= now - WINDOW_SECONDS).saturating_sub(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn recorded(counts: impl IntoIterator<Item = (u32, u32)>) -> NodeHistories {
        let all = NodeHistories::default();
        for (time, nodes) in counts {
            all.record(
                "a",
                &[ClusterNodeCounts::new("eu", nodes, 0, 0)],
                |_| true,
                at(time.into()),
            );
        }
        all
    }

    fn times(all: &NodeHistories, now: i64) -> Vec<i64> {
        all.get("a", |_| true, at(now)).clusters.values().flatten().map(|it| it.time).collect()
    }

    #[test]
    fn history_has_the_changes_of_a_day_and_the_last_one_before() {
        let all = recorded([(0, 1), (10, 2), (20, 2), (30, 3)]);
        assert_eq!(times(&all, 40), [0, 10, 30]);
        assert_eq!(times(&all, WINDOW_SECONDS + 25), [10, 30]);
        assert_eq!(times(&all, 2 * WINDOW_SECONDS), [30]);
    }

    #[test]
    fn burst_of_changes_does_not_displace_earlier_hours() {
        let all = recorded([0, 3_600].into_iter().chain(7_200..9_000).zip(0..));
        let times = times(&all, 9_000);
        assert_eq!(times[..3], [0, 3_600, 7_200]);
        assert_eq!(times[MAX_SAMPLES - 1..], [8_999]);
    }

    #[test]
    fn history_is_dropped_with_its_cluster_or_autoscaler() {
        let left = recorded([(0, 1)]);
        let deleted = recorded([(0, 1)]);
        left.record("a", &[], |_| true, at(1));
        assert_eq!(times(&left, 1), [0], "a silent cluster keeps its history");
        left.record("a", &[], |_| false, at(1));
        deleted.retain(&[]);
        assert!(times(&left, 1).is_empty() && times(&deleted, 1).is_empty());
    }
}
