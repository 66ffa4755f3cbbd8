//! Limits the reports of agents, so that a hostile one can fill neither the hub's memory nor its
//! store.
//!
//! The hub accepts reports about objects that it placed on the cluster, and about existing
//! autoscalers. It limits the number of events that each cluster may cause. The sizes have their
//! [bounds](kogge_agent::link::bounds), which also hold for the agents that the hub runs.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
};

use jiff::{SignedDuration, Timestamp};
use kogge_agent::link::{
    ENTRANCES, Outcome, Report,
    bounds::{MAX_EVENTS, is_too_large, unknown_instead_of},
};
use kogge_api::kind::AUTOSCALER;
use kogge_model::{ObjectKey, budget::ALL_SHARES, locks, secrets::without_values};
use kogge_state::{context::Context, reports::Reports};
use serde::{
    Deserializer as _,
    de::{SeqAccess, Visitor},
};
use serde_json::value::RawValue;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The largest body of a request with reports, in bytes. An agent sends 8 MiB at most.
pub const LARGEST_POST: usize = 12 << 20;

/// The number of reports in one request. An agent sends 500 at most.
const MAX_REPORTS: usize = 2_000;

/// The number of requests of one cluster that are read at a time. An agent sends one, and repeats
/// it if it gets no answer.
const CONCURRENT_POSTS: usize = 4;

/// The number of events that a cluster may cause at once, and the time until it may cause one more.
const EVENTS: i32 = 500;
const NEXT_EVENT: SignedDuration = SignedDuration::from_secs(2);

/// The number of gossip keys that a cluster may use at once, and the time until it may use one
/// more. Each new key is sent to the whole fleet.
const KEYS: i32 = 10;
const NEXT_KEY: SignedDuration = SignedDuration::from_mins(6);

/// A rate limit that refills with time. It holds the time at which it is full again.
#[derive(Clone, Copy, Debug, Default)]
struct RateLimit(Option<Timestamp>);

impl RateLimit {
    /// Returns whether one more is allowed now. `burst` are allowed at once, and then one each
    /// `interval`.
    fn allows(&mut self, burst: i32, interval: SignedDuration, now: Timestamp) -> bool {
        let full = self.0.map_or(now, |it| it.max(now));
        let is_allowed = full.duration_since(now) + interval <= interval * burst;
        if is_allowed {
            self.0 = full.checked_add(interval).ok();
        }
        is_allowed
    }
}

/// The limits of one cluster.
struct Limits {
    posts: Arc<Semaphore>,
    events: RateLimit,
    keys: RateLimit,
    /// The last gossip key.
    key: Option<[u8; 32]>,
}

impl Default for Limits {
    fn default() -> Self {
        let posts = Arc::new(Semaphore::new(CONCURRENT_POSTS));
        Self { posts, events: RateLimit::default(), keys: RateLimit::default(), key: None }
    }
}

/// Cheap to clone. All clones share their state.
#[derive(Clone, Default)]
pub struct Intake(Arc<Mutex<BTreeMap<String, Limits>>>);

impl Intake {
    /// Returns a permit for reading one request. `None` if too many are being read.
    pub fn begin_post(&self, cluster: &str) -> Option<OwnedSemaphorePermit> {
        let mut clusters = locks::lock(&self.0);
        let posts = clusters.entry(cluster.to_owned()).or_default().posts.clone();
        posts.try_acquire_owned().ok()
    }

    /// Whether a cluster may use this gossip key now.
    pub fn allows_key(&self, cluster: &str, key: &[u8; 32], now: Timestamp) -> bool {
        let mut clusters = locks::lock(&self.0);
        let limits = clusters.entry(cluster.to_owned()).or_default();
        if limits.key.as_ref() == Some(key) {
            return true;
        }
        let is_allowed = limits.keys.allows(KEYS, NEXT_KEY, now);
        if is_allowed {
            limits.key = Some(*key);
        }
        is_allowed
    }

    fn allows_event(&self, cluster: &str, now: Timestamp) -> bool {
        let mut clusters = locks::lock(&self.0);
        clusters.entry(cluster.to_owned()).or_default().events.allows(EVENTS, NEXT_EVENT, now)
    }

    /// Records the reports of a request, one by one.
    pub fn record(
        &self,
        hub: &Context,
        reports: &Reports,
        cluster: &str,
        post: &[u8],
    ) -> serde_json::Result<()> {
        let each = Each(|raw: &RawValue| {
            if is_too_large(raw.get()) {
                return record_too_large(reports, cluster, raw.get().as_bytes(), raw.get().len());
            }
            match serde_json::from_str(raw.get()) {
                Ok(report) => {
                    if let Some(report) = self.accept(hub, cluster, report) {
                        reports.record(cluster, report);
                    }
                }
                // A newer agent may send unknown reports. They must not block the others.
                Err(error) => {
                    tracing::warn!(target: "kogge_hub::pull::intake", cluster, %error, "could not read a report");
                }
            }
        });
        serde_json::Deserializer::from_slice(post).deserialize_seq(each)
    }

    /// `None` if the report is about an unknown object, or would cause too many events.
    fn accept(&self, hub: &Context, cluster: &str, mut report: Report) -> Option<Report> {
        let now = (hub.now)();
        let is_placed = |key: &ObjectKey| hub.works.hash(cluster, key).is_some();
        let is_autoscaler = |name: &str| hub.cache.get(&AUTOSCALER.key("", name)).is_some();
        let is_accepted = match &mut report {
            Report::Applied { key, outcome, .. } => {
                // Agents of older releases include values of a Secret in the API server's error.
                if let Outcome::Conflict(why) | Outcome::Failed(why) = outcome {
                    *why = without_values(key, std::mem::take(why));
                }
                is_placed(key)
            }
            Report::Status { key, .. } => is_placed(key),
            Report::Drift(drift) => {
                let is_known = is_placed(&drift.key) || hub.has_instance(cluster, &drift.key);
                is_known && self.allows_event(cluster, now)
            }
            Report::Cluster(state) => {
                if let Some(workloads) = &mut state.workloads {
                    workloads.retain(|it| is_placed(&it.key));
                }
                true
            }
            Report::Metrics(sample) => {
                sample.limit(is_autoscaler);
                true
            }
            Report::Autoscaler { name, .. } if !is_autoscaler(name) => false,
            Report::Autoscaler { events, .. } => {
                // The bounds keep only these, so the others must not use up the cluster's rate.
                events.drain(..events.len().saturating_sub(MAX_EVENTS));
                events.retain(|_| self.allows_event(cluster, now));
                true
            }
            Report::Instance { owner, .. } => hub.has_instance(cluster, owner),
            Report::Entrances(all) => {
                // Agents of older releases end a longer list there, and do not report that.
                if all.cut().is_empty() && all.entries().len() >= ENTRANCES.entries {
                    *all = all.clone().with_cut(&[ALL_SHARES.to_owned()]);
                }
                true
            }
            Report::Services(_)
            | Report::Notices(_)
            | Report::Removed { .. }
            | Report::DeletionsHeld { .. } => true,
        };
        is_accepted.then_some(report)
    }
}

/// Counts the content of a report as unknown, since the hub does not read it. `json` is its start.
pub fn record_too_large(reports: &Reports, cluster: &str, json: &[u8], bytes: usize) {
    tracing::warn!(target: "kogge_hub::pull::intake", cluster, bytes, "a report is too large");
    if let Some(unknown) = unknown_instead_of(json) {
        reports.record(cluster, unknown);
    }
}

/// Calls a function for each element of a JSON array, without storing the array.
struct Each<F>(F);

impl<'de, F: FnMut(&RawValue)> Visitor<'de> for Each<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an array of at most {MAX_REPORTS} reports")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut all: A) -> Result<(), A::Error> {
        let mut count = 0;
        while let Some(raw) = all.next_element::<&RawValue>()? {
            count += 1;
            if count > MAX_REPORTS {
                return Err(serde::de::Error::invalid_length(count, &self));
            }
            (self.0)(raw);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_refills_with_time() {
        let at = |second| Timestamp::from_second(second).expect("small");
        let interval = SignedDuration::from_secs(10);
        let mut limit = RateLimit::default();
        let mut allows = |second| limit.allows(3, interval, at(second));
        assert!(allows(0) && allows(0) && allows(0) && !allows(0) && !allows(9));
        assert!(allows(10) && !allows(10));
        assert!(allows(1000) && allows(1000) && allows(1000) && !allows(1000));
    }

    #[test]
    fn requests_and_keys_of_a_cluster_are_limited() {
        let intake = Intake::default();
        let open: Vec<_> = (0..CONCURRENT_POSTS).map(|_| intake.begin_post("eu")).collect();
        assert!(open.iter().all(Option::is_some));
        assert!(intake.begin_post("eu").is_none() && intake.begin_post("us").is_some());
        drop(open);
        assert!(intake.begin_post("eu").is_some());
        let now = Timestamp::UNIX_EPOCH;
        let allowed = (0..100).filter(|it| intake.allows_key("eu", &[*it; 32], now)).count();
        assert_eq!(allowed, 10);
        assert!(intake.allows_key("eu", &[9; 32], now), "the last key again");
    }

    #[test]
    fn number_of_reports_in_a_request_is_limited() {
        let read = |post: &str| {
            let mut count = 0;
            let all = serde_json::Deserializer::from_str(post)
                .deserialize_seq(Each(|_: &RawValue| count += 1));
            (all.is_ok(), count)
        };
        assert_eq!(read(r#"[{"a": 1}, 2]"#), (true, 2));
        assert_eq!(read(r#"[{"a": 1}, 2"#), (false, 2));
        let many = format!("[{}0]", "0,".repeat(MAX_REPORTS));
        assert_eq!(read(&many), (false, MAX_REPORTS));
    }
}
