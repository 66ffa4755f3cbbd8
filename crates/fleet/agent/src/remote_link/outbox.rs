//! Reports that wait to be sent. A newer report on the same key replaces an older one. A hub that
//! lost all reports receives the latest one on each key.
//!
//! A large report has a post of its own, and such posts alternate with those of the small reports. So
//! one that a proxy refuses, or that a slow link never delivers, delays the others and blocks none.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kogge_model::{ObjectKey, budget::json_bytes};

use crate::link::{
    AgentEvent, Report,
    bounds::{Bounded, MAX_EVENTS, essentials},
};

/// Most reports in one post.
const MAX_BATCH: usize = 500;

/// The bytes from which a report is large. A post of small ones ends when it has as many.
const LARGE: usize = 384 << 10;

/// After this many lost posts of a large state, its essentials travel with the small reports. The
/// heartbeats would otherwise keep a cluster ready that is not.
const MAX_LOST_STATES: usize = 2;

/// Most waiting drift reports. Each is only an event. The number of objects limits the other kinds.
const MAX_DRIFTS: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Cluster,
    Entrances,
    Held,
    Metrics,
    Notices,
    Services,
    Autoscaler(String),
    Instance(ObjectKey),
    Applied(ObjectKey),
    Status(ObjectKey),
    Removed(ObjectKey),
    Drift(ObjectKey),
}

#[derive(Default)]
pub(super) struct Outbox {
    latest: BTreeMap<Key, Report>,
    /// Keys of reports that the hub has not received.
    due: BTreeSet<Key>,
    /// The same for large reports, in the order of their turns.
    due_alone: VecDeque<Key>,
    was_last_large: bool,
    /// The failed posts of a large state of the cluster, since the last failure of a small post.
    lost_states: usize,
    drifts: usize,
}

impl Outbox {
    pub fn put(&mut self, report: Bounded) {
        self.insert(report.into_report());
    }

    fn insert(&mut self, mut report: Report) {
        let key = key(&report);
        match &key {
            Key::Removed(object) => {
                for other in [Key::Applied(object.clone()), Key::Status(object.clone())] {
                    self.latest.remove(&other);
                    self.due.remove(&other);
                }
            }
            Key::Applied(object) | Key::Status(object) => {
                let removed = Key::Removed(object.clone());
                self.latest.remove(&removed);
                self.due.remove(&removed);
            }
            Key::Drift(_) if !self.latest.contains_key(&key) => {
                if self.drifts == MAX_DRIFTS {
                    return;
                }
                self.drifts += 1;
            }
            _ => {}
        }
        if let Some(before) = self.latest.get_mut(&key) {
            add_events(take_events(before), &mut report);
        }
        self.latest.insert(key.clone(), report);
        self.due.insert(key);
    }

    /// Queues the latest reports again, because the hub may have lost them.
    pub fn resend_all(&mut self) {
        self.due = self.latest.keys().cloned().collect();
    }

    pub fn is_empty(&self) -> bool {
        self.due.is_empty() && self.due_alone.is_empty()
    }

    /// Returns the reports of the next post, also as JSON.
    ///
    /// # Errors
    /// If a report cannot be serialised, which is not known to happen.
    pub fn post(&mut self) -> serde_json::Result<(Vec<Report>, Vec<u8>)> {
        let batch = self.take();
        let body = serde_json::to_vec(&batch)?;
        Ok((batch, body))
    }

    fn take(&mut self) -> Vec<Report> {
        let turn = if self.was_last_large { None } else { self.due_alone.pop_front() };
        self.was_last_large = turn.is_some();
        if let Some(key) = turn {
            return self.take_one(&key).into_iter().collect();
        }
        let mut batch = Vec::new();
        if let Some(Report::Cluster(state)) = self.latest.get(&Key::Cluster)
            && self.lost_states >= MAX_LOST_STATES
        {
            self.lost_states = 0;
            batch.push(Report::Cluster(Box::new(essentials(state, LARGE))));
        }
        let mut bytes = 0;
        while batch.len() < MAX_BATCH
            && bytes < LARGE
            && let Some(key) = self.due.pop_first()
        {
            let size = self.latest.get(&key).map_or(0, json_bytes);
            if size < LARGE {
                bytes += size;
                batch.extend(self.take_one(&key));
            } else if !self.due_alone.contains(&key) {
                self.due_alone.push_back(key);
            }
        }
        batch
    }

    fn take_one(&mut self, key: &Key) -> Option<Report> {
        let report = self.latest.get_mut(key)?;
        self.drifts -= usize::from(matches!(key, Key::Drift(_)));
        let is_sent_once = matches!(key, Key::Removed(_) | Key::Drift(_) | Key::Metrics)
            || matches!(report, Report::Instance { report: None, .. });
        if is_sent_once {
            return self.latest.remove(key);
        }
        let sent = report.clone();
        take_events(report);
        Some(sent)
    }

    /// Queues a batch again after its post failed. Reports that were added since are newer.
    pub fn put_back(&mut self, batch: Vec<Report>) {
        match batch.first() {
            _ if !self.was_last_large => self.lost_states = 0,
            Some(Report::Cluster(_)) => self.lost_states += 1,
            _ => {}
        }
        for mut report in batch {
            let key = key(&report);
            let is_outdated = match &key {
                Key::Removed(object) => {
                    self.latest.contains_key(&Key::Applied(object.clone()))
                        || self.latest.contains_key(&Key::Status(object.clone()))
                }
                Key::Applied(_) | Key::Status(_) => !self.latest.contains_key(&key),
                _ => false,
            };
            if is_outdated {
                continue;
            }
            match self.latest.get_mut(&key) {
                Some(newer) => {
                    add_events(take_events(&mut report), newer);
                    self.due.insert(key);
                }
                None => self.insert(report),
            }
        }
    }
}

fn key(report: &Report) -> Key {
    match report {
        Report::Applied { key, .. } => Key::Applied(key.clone()),
        Report::Status { key, .. } => Key::Status(key.clone()),
        Report::Removed { key } => Key::Removed(key.clone()),
        Report::Drift(drift) => Key::Drift(drift.key.clone()),
        Report::DeletionsHeld { .. } => Key::Held,
        Report::Cluster(_) => Key::Cluster,
        Report::Entrances(_) => Key::Entrances,
        Report::Metrics(_) => Key::Metrics,
        Report::Services(_) => Key::Services,
        Report::Notices(_) => Key::Notices,
        Report::Instance { owner, .. } => Key::Instance(owner.clone()),
        Report::Autoscaler { name, .. } => Key::Autoscaler(name.clone()),
    }
}

/// Removes the events from a report, because they are sent once.
fn take_events(report: &mut Report) -> Vec<AgentEvent> {
    match report {
        Report::Autoscaler { events, .. } => std::mem::take(events),
        _ => Vec::new(),
    }
}

/// Inserts earlier events before those of a report. Drops the oldest if there are too many.
fn add_events(early: Vec<AgentEvent>, report: &mut Report) {
    if let Report::Autoscaler { events, .. } = report {
        events.splice(0..0, early);
        let too_many = events.len().saturating_sub(MAX_EVENTS);
        events.drain(..too_many);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::link::ClusterState;

    fn web() -> ObjectKey {
        ObjectKey::new("apps", "Deployment", "shop", "web")
    }

    fn status(generation: i64) -> Report {
        Report::Status { key: web(), generation, replicas: None, status: serde_json::json!({}) }
    }

    fn autoscaler(reason: &str) -> Report {
        let event = AgentEvent { warning: false, reason: reason.into(), message: String::new() };
        let status = serde_json::json!({});
        Report::Autoscaler {
            name: "a".into(),
            status,
            events: vec![event],
            decisions: std::sync::Arc::default(),
        }
    }

    #[test]
    fn the_newest_report_on_each_key_is_sent_once() {
        let mut outbox = Outbox::default();
        outbox.put(status(1).into());
        outbox.put(status(2).into());
        assert_eq!(outbox.take(), [status(2)]);
        assert!(outbox.take().is_empty() && outbox.is_empty());
    }

    #[test]
    fn a_failed_batch_is_sent_again_unless_it_is_outdated() {
        let mut outbox = Outbox::default();
        outbox.put(status(1).into());
        let batch = outbox.take();
        outbox.put_back(batch.clone());
        assert_eq!(outbox.take(), batch);
        outbox.put(Report::Removed { key: web() }.into());
        outbox.put_back(batch);
        assert_eq!(outbox.take(), [Report::Removed { key: web() }]);
        outbox.put(status(3).into());
        outbox.put_back(vec![Report::Removed { key: web() }]);
        assert_eq!(outbox.take(), [status(3)]);
    }

    #[test]
    fn events_are_sent_once_and_in_order() {
        let mut outbox = Outbox::default();
        outbox.put(autoscaler("first").into());
        let batch = outbox.take();
        outbox.put(autoscaler("second").into());
        outbox.put_back(batch);
        let sent = outbox.take();
        let Some(Report::Autoscaler { events, .. }) = sent.first() else { panic!("{sent:?}") };
        let reasons: Vec<&str> = events.iter().map(|it| it.reason.as_str()).collect();
        assert_eq!(reasons, ["first", "second"]);
        outbox.resend_all();
        let sent = outbox.take();
        assert!(matches!(&sent[..], [Report::Autoscaler { events, .. }] if events.is_empty()));
    }

    #[test]
    fn a_restarted_hub_receives_the_latest_report_on_each_object() {
        let mut outbox = Outbox::default();
        outbox.put(status(1).into());
        outbox.put(Report::Removed { key: ObjectKey::new("", "Service", "shop", "web") }.into());
        assert_eq!(outbox.take().len(), 2);
        outbox.resend_all();
        assert_eq!(outbox.take(), [status(1)]);
    }

    #[test]
    fn many_reports_are_split_into_several_posts() {
        let mut outbox = Outbox::default();
        for number in 0..40 {
            let key = ObjectKey::new("", "ConfigMap", "shop", &format!("large-{number}"));
            let status = serde_json::json!({"log": "x".repeat(200 << 10)});
            outbox.put(Report::Status { key, generation: 1, replicas: None, status }.into());
        }
        let mut posts = 0;
        let mut sent = 0;
        while !outbox.is_empty() {
            let (batch, body) = outbox.post().unwrap();
            assert!(!batch.is_empty() && body.len() <= 2 * LARGE, "{} bytes", body.len());
            posts += 1;
            sent += batch.len();
        }
        assert_eq!((sent, posts), (40, 20));
    }

    #[test]
    fn large_report_that_never_arrives_blocks_no_other() {
        let mut outbox = Outbox::default();
        let allocatable = [("example.com/a".to_owned(), "1".repeat(LARGE))].into();
        let state = ClusterState { allocatable, ready: Some(Ok(())), ..ClusterState::default() };
        outbox.put(Report::Cluster(Box::new(state)).into());
        for generation in 1..3 {
            outbox.put(status(generation).into());
            assert_eq!(outbox.take(), [status(generation)]);
            let large = outbox.take();
            assert!(matches!(large[..], [Report::Cluster(_)]));
            outbox.put_back(large);
        }
        let (batch, body) = outbox.post().unwrap();
        assert!(matches!(&batch[..], [Report::Cluster(it)] if it.ready == Some(Ok(()))));
        assert!(body.len() < LARGE);
    }
}
