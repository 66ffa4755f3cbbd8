//! Pods and their samples, as one cluster reports them. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_api::condition;
use kogge_model::{
    Labels, duration, labels_of,
    object::{self, items, text},
};
use serde_json::Value;

use super::metric::{Metric, milli};

/// The time after a pod's start in which its CPU usage may be that of the start. As in Karmada.
const CPU_INITIALIZATION: SignedDuration = SignedDuration::from_mins(5);

/// A pod that is unready since this soon after its start has never been ready.
const INITIAL_READINESS: SignedDuration = SignedDuration::from_secs(30);

/// Samples by the name of their pod or object.
pub(super) type Samples = BTreeMap<String, Sample>;

#[derive(Clone)]
pub(super) struct Reading {
    pub pods: Vec<Pod>,
    /// The result for each metric of the spec.
    pub metrics: Vec<Result<Samples, String>>,
}

#[derive(Clone, Copy)]
pub(super) struct Sample {
    pub value: i128,
    /// The start of the measurement.
    pub since: Option<Timestamp>,
}

#[derive(Clone)]
pub(super) struct Pod {
    pub name: String,
    pub labels: Labels,
    pub is_pending: bool,
    pub is_ready: bool,
    started: Option<Timestamp>,
    readiness_changed: Option<Timestamp>,
    /// The name and the requests of each container.
    containers: Vec<(String, Value)>,
}

impl Pod {
    /// `None` for a pod that has failed or is being deleted.
    pub fn of(pod: &Value) -> Option<Self> {
        let phase = text(pod, "/status/phase");
        let ready = object::condition(pod, condition::READY).unwrap_or(&Value::Null);
        let container =
            |it: &Value| (text(it, "/name").to_owned(), it["resources"]["requests"].clone());
        (phase != "Failed" && !object::is_deleting(pod)).then(|| Self {
            name: object::name(pod).to_owned(),
            labels: labels_of(&pod["metadata"]["labels"]),
            is_pending: phase == "Pending",
            is_ready: ready["status"] == "True",
            started: text(pod, "/status/startTime").parse().ok(),
            readiness_changed: text(ready, "/lastTransitionTime").parse().ok(),
            containers: items(pod, "/spec/containers").iter().map(container).collect(),
        })
    }

    /// Whether the pod is ready, and old enough to expect samples of it.
    pub fn is_established(&self, now: Timestamp) -> bool {
        self.is_ready && self.started.is_some_and(|it| now.duration_since(it) >= CPU_INITIALIZATION)
    }

    /// Whether a sample of CPU usage may include the pod's start.
    pub fn is_starting(&self, sample: Sample, now: Timestamp) -> bool {
        let Some((started, changed)) = self.started.zip(self.readiness_changed) else {
            return true;
        };
        if now.duration_since(started) < CPU_INITIALIZATION {
            return !self.is_ready || sample.since.is_none_or(|it| it < changed);
        }
        !self.is_ready && changed.duration_since(started) < INITIAL_READINESS
    }

    /// The sum of the requests that a utilization refers to.
    pub fn request(&self, metric: Metric<'_>) -> Result<i128, String> {
        let resource = metric.name();
        let request = |(name, requests): &(String, Value)| {
            milli(&requests[resource]).ok_or_else(|| {
                format!("container {name} has no resources.requests.{resource}; set it")
            })
        };
        self.containers.iter().filter(|it| metric.covers(&it.0)).map(request).sum()
    }
}

/// Reads a PodMetrics, or a value of a custom metric. `None` if it lacks the metric.
pub(super) fn sample(metric: Metric<'_>, item: &Value) -> Option<(String, Sample)> {
    if !metric.is_resource() {
        let sample = Sample { value: milli(&item["value"])?, since: None };
        return Some((text(item, "/describedObject/name").to_owned(), sample));
    }
    let covered = items(item, "/containers").iter().filter(|it| metric.covers(text(it, "/name")));
    let values: Option<Vec<i128>> = covered.map(|it| milli(&it["usage"][metric.name()])).collect();
    let value = values.filter(|it| !it.is_empty())?.iter().sum();
    let window = duration::parse_go(text(item, "/window")).unwrap_or(Duration::ZERO);
    let end = text(item, "/timestamp").parse::<Timestamp>();
    let since = end.and_then(|it| it.checked_sub(window)).ok();
    Some((object::name(item).to_owned(), Sample { value, since }))
}
