//! Computes the replicas that one metric needs, with Kubernetes' formula. Pure.
//!
//! `replicas = ceil(value / target * pods / pods per replica)`. One replica of a divided template
//! is one pod. One of a duplicated template is a pod on each cluster. Clusters without metrics are
//! left out of both counts, unless their pods are starting. The arithmetic uses floats, so that it
//! rounds as Karmada does.

use jiff::Timestamp;
use kogge_api::{
    RawQuantity,
    scaling::{Behavior, HpaMetric, MetricValue},
};

use super::{
    metric::{Metric, TargetKind, quantity},
    pods::{Pod, Reading, Sample, Samples},
};

const DEFAULT_TOLERANCE: f64 = 0.1;

/// The part of the target on one cluster.
#[derive(Clone)]
pub(super) struct Share {
    /// The replicas that the cluster should run, after overrides.
    pub replicas: u32,
    pub reading: Result<Reading, String>,
}

/// The target on all its clusters.
#[derive(Clone)]
pub(super) struct Workload {
    /// The replicas of the template.
    pub replicas: u32,
    /// The replicas of the template from which the shares were computed.
    pub placed: u32,
    pub shares: Vec<Share>,
}

pub(super) struct Proposal {
    pub replicas: u32,
    pub status: HpaMetric,
    pub description: String,
}

/// The usage and the request of a pod. The usage of a starting or silent pod is unknown.
struct Usage {
    value: Option<i128>,
    request: i128,
    is_starting: bool,
}

struct Formula<'a> {
    metric: Metric<'a>,
    kind: TargetKind,
    target: i128,
    current: u32,
    pods_per_replica: f64,
    behavior: Option<&'a Behavior>,
}

/// `index` is the position of the metric in the spec.
pub(super) fn propose(
    index: usize,
    metric: Metric<'_>,
    workload: &Workload,
    behavior: Option<&Behavior>,
    now: Timestamp,
) -> Result<Proposal, String> {
    let (kind, target) = metric.target().ok_or("the target has no value of its type")?;
    let mut pods = Vec::new();
    let mut all_samples = Vec::<&Samples>::new();
    let mut replicas = 0.0;
    for share in &workload.shares {
        let Ok(reading) = &share.reading else { continue };
        let samples = reading.metrics[index].as_ref().ok();
        // Replicas that do not serve yet must count, or each round would add them again.
        let is_starting = !reading.pods.iter().any(|it| it.is_established(now));
        // The object of a metric may exist on only some of the clusters.
        if samples.is_some() || is_starting || metric.is_object() {
            pods.extend(
                reading.pods.iter().map(|it| (it, samples.and_then(|all| all.get(&it.name)))),
            );
            all_samples.extend(samples);
            replicas += f64::from(share.replicas);
        }
    }
    if all_samples.is_empty() {
        return Err("no cluster reports it".to_owned());
    }
    let pods_per_replica = replicas / f64::from(workload.placed.max(1));
    let current = workload.replicas;
    let formula = Formula { metric, kind, target, current, pods_per_replica, behavior };
    if metric.is_object() {
        let sum = all_samples.iter().flat_map(|it| it.values()).map(|it| it.value).sum();
        let ready = pods.iter().filter(|it| it.0.is_ready).count();
        return formula.by_object(sum, ready as i128, pods.len() as i128);
    }
    let usages = pods.into_iter().map(|(pod, sample)| formula.usage(pod, sample.copied(), now));
    formula.by_pods(&usages.collect::<Result<Vec<_>, _>>()?)
}

impl Formula<'_> {
    fn by_object(&self, sum: i128, ready: i128, all: i128) -> Result<Proposal, String> {
        let ratio = float(sum) / float(self.target);
        if self.kind == TargetKind::Value {
            if ready == 0 {
                return Err("no pod is ready".to_owned());
            }
            let replicas = self.replicas(ratio, ratio * float(ready));
            let value = Some(RawQuantity::Text(quantity(sum)));
            let current = MetricValue { value, ..MetricValue::default() };
            return Ok(self.proposal(replicas, sum, current));
        }
        let average = (sum + all - 1) / all.max(1);
        let replicas = self.replicas(ratio / float(all), ratio);
        Ok(self.proposal(replicas, average, average_value(average)))
    }

    fn usage(&self, pod: &Pod, sample: Option<Sample>, now: Timestamp) -> Result<Usage, String> {
        let is_cpu = self.metric.is_resource() && self.metric.name() == "cpu";
        let is_starting =
            pod.is_pending || is_cpu && sample.is_some_and(|it| pod.is_starting(it, now));
        let request =
            if self.kind == TargetKind::Utilization { pod.request(self.metric)? } else { 0 };
        Ok(Usage {
            value: sample.filter(|_| !is_starting).map(|it| it.value),
            request,
            is_starting,
        })
    }

    fn by_pods(&self, usages: &[Usage]) -> Result<Proposal, String> {
        let (value, pods) = self.level(usages, |_| None)?;
        let is_high = self.target < value;
        // Unknown usage counts against the change: as none before an increase, as full before a
        // decrease.
        let (cautious, counted) = self.level(usages, |pod| match self.kind {
            _ if is_high => Some(0),
            _ if pod.is_starting || value == self.target => None,
            TargetKind::Utilization => Some(pod.request * self.target.max(100) / 100),
            _ => Some(self.target),
        })?;
        let ratio = float(cautious) / float(self.target);
        let mut replicas = self.replicas(ratio, ratio * float(counted));
        let is_reversed = is_high != (ratio > 1.0) || is_high != (self.current < replicas);
        if pods < counted && is_reversed {
            replicas = self.current;
        }
        let sum: i128 = usages.iter().filter_map(|it| it.value).sum();
        let mut current = average_value(sum / pods);
        if self.kind == TargetKind::Utilization {
            current.average_utilization = Some(i32::try_from(value).unwrap_or(i32::MAX).into());
        }
        Ok(self.proposal(replicas, value, current))
    }

    /// The value in the unit of the target, and the number of its pods. `assume` replaces an
    /// unknown usage, or leaves the pod out.
    fn level(
        &self,
        usages: &[Usage],
        assume: impl Fn(&Usage) -> Option<i128>,
    ) -> Result<(i128, i128), &'static str> {
        let mut sum = 0;
        let mut requests = 0;
        let mut pods = 0;
        for usage in usages {
            if let Some(value) = usage.value.or_else(|| assume(usage)) {
                sum += value;
                requests += usage.request;
                pods += 1;
            }
        }
        match self.kind {
            _ if pods == 0 => Err("no ready pod has a sample yet"),
            TargetKind::Utilization if requests == 0 => Err("the pods request none of it"),
            TargetKind::Utilization => Ok((sum * 100 / requests, pods)),
            _ => Ok((sum / pods, pods)),
        }
    }

    /// The replicas for a number of pods, unless `ratio` is within the tolerance.
    fn replicas(&self, ratio: f64, pods: f64) -> u32 {
        let rules = self.behavior.map(|it| if ratio > 1.0 { &it.scale_up } else { &it.scale_down });
        let tolerance = rules.and_then(|it| it.tolerance.as_ref()?.milli()).map(i128::from);
        if (1.0 - ratio).abs() <= tolerance.map_or(DEFAULT_TOLERANCE, |it| float(it) / 1000.0) {
            return self.current;
        }
        whole((pods / self.pods_per_replica).ceil())
    }

    fn proposal(&self, replicas: u32, value: i128, current: MetricValue) -> Proposal {
        let description = self.metric.describe(self.kind, value, self.target);
        Proposal { replicas, status: self.metric.status(current), description }
    }
}

fn average_value(milli: i128) -> MetricValue {
    MetricValue {
        average_value: Some(RawQuantity::Text(quantity(milli))),
        ..MetricValue::default()
    }
}

#[expect(clippy::cast_precision_loss, reason = "only ratios use it")]
fn float(value: i128) -> f64 {
    value as f64
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
pub(super) fn whole(replicas: f64) -> u32 {
    replicas as u32
}
