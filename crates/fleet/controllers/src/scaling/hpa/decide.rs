//! Decides the replicas of a FederatedHPA's target, and explains them in conditions. Pure.
//!
//! The metric that needs the most replicas wins. While a metric or a cluster is missing, the others
//! can raise the replicas, but not lower them.

use jiff::Timestamp;
use kogge_api::{
    Condition, condition, reason,
    scaling::{FederatedHpa, HpaStatus},
    set_condition, whole_seconds,
};

use super::{
    history::History,
    metric::Metric,
    proposal::{Proposal, Workload, propose},
};

const ALL_CLUSTERS_REPORTED: &str = "AllClustersReported";
const DESIRED_WITHIN_RANGE: &str = "DesiredWithinRange";
const FAILED_UPDATE_SCALE: &str = "FailedUpdateScale";
const INVALID_METRIC_SOURCE_TYPE: &str = "InvalidMetricSourceType";
const METRICS_MISSING: &str = "MetricsMissing";
const READY_FOR_NEW_SCALE: &str = "ReadyForNewScale";
const SCALE_DOWN_HELD: &str = "ScaleDownHeld";
const SCALE_DOWN_LIMIT: &str = "ScaleDownLimit";
const SCALE_DOWN_STABILIZED: &str = "ScaleDownStabilized";
const SCALE_UP_LIMIT: &str = "ScaleUpLimit";
const SCALE_UP_STABILIZED: &str = "ScaleUpStabilized";
const SUCCEEDED_RESCALE: &str = "SucceededRescale";
const TOO_FEW_REPLICAS: &str = "TooFewReplicas";
const VALID_METRIC_FOUND: &str = "ValidMetricFound";

const COMPLETE: &str = "MetricsComplete";

pub const NO_EXTERNAL: &str = "spec.metrics[].external is not supported, as in Karmada; the \
                                      other metrics cannot scale down while it is set";

/// The number of causes that a condition names.
const MAX_CAUSES: usize = 5;

pub(super) struct Observed<'a> {
    pub hpa: &'a FederatedHpa,
    /// The error is the condition that prevents any scaling.
    pub workload: Result<Workload, Condition>,
    pub history: History,
    pub now: Timestamp,
}

pub(super) struct Plan<'a> {
    hpa: &'a FederatedHpa,
    now: Timestamp,
    /// The reason to set the target to `status.desired_replicas`.
    pub rescale: Option<String>,
    pub status: HpaStatus,
    pub history: History,
}

pub(super) fn decide(seen: Observed<'_>) -> Plan<'_> {
    let Observed { hpa, workload, history, now } = seen;
    let status = HpaStatus {
        observed_generation: hpa.metadata.generation,
        current_metrics: Vec::new(),
        conditions: Vec::new(),
        ..hpa.status
    };
    let mut plan = Plan { hpa, now, rescale: None, status, history };
    match workload {
        Ok(workload) => plan.scale(&workload),
        Err(it) => {
            plan.set(&it.kind, false, &it.reason, &it.message);
            plan.set(condition::SCALING_ACTIVE, false, &it.reason, &it.message);
            plan.history = History::new(hpa.status.last_scale_time);
        }
    }
    if hpa.spec.metrics.iter().any(|it| Metric::of(it).is_external()) {
        plan.set(condition::UNSUPPORTED, true, reason::FIELDS_NOT_SUPPORTED, NO_EXTERNAL);
    }
    plan
}

impl Plan<'_> {
    /// Records the result of the write that [`Plan::rescale`] asks for.
    pub fn finish(&mut self, result: Result<(), String>) {
        let from = self.status.current_replicas;
        let to = self.status.desired_replicas;
        if let Err(why) = result {
            return self.set(condition::ABLE_TO_SCALE, false, FAILED_UPDATE_SCALE, &why);
        }
        self.set(
            condition::ABLE_TO_SCALE,
            true,
            SUCCEEDED_RESCALE,
            &format!("scaled from {from} to {to} replicas"),
        );
        self.status.last_scale_time = Some(whole_seconds(self.now));
        self.history.record_change(from, to, self.now);
    }

    fn scale(&mut self, workload: &Workload) {
        let spec = &self.hpa.spec;
        let current = workload.replicas;
        self.status.current_replicas = current;
        self.status.desired_replicas = current;
        self.set(
            condition::ABLE_TO_SCALE,
            true,
            READY_FOR_NEW_SCALE,
            "no stabilization window delays a change",
        );
        if current == 0 {
            let message = "the target has 0 replicas; scale it up to resume";
            self.history = History::default();
            return self.set(condition::SCALING_ACTIVE, false, reason::SCALING_DISABLED, message);
        }
        let proposal = self.measure(workload);
        let bounded = current.max(spec.min_replicas).min(spec.max_replicas);
        let (desired, reason) = match proposal {
            Some(it) if bounded == current => (self.restrain(it.replicas), it.description),
            _ => {
                // A window must not pass while there are no metrics.
                self.history.recommend(bounded, self.now);
                let bound = if current < bounded { "minReplicas" } else { "maxReplicas" };
                (bounded, format!("{bound} is {bounded}"))
            }
        };
        self.status.desired_replicas = desired;
        self.rescale = (desired != current).then_some(reason);
    }

    /// Returns the highest proposal. `None` if the metrics allow no decision.
    fn measure(&mut self, workload: &Workload) -> Option<Proposal> {
        let spec = &self.hpa.spec;
        let mut proposals = Vec::new();
        let mut failure = None;
        for (index, metric) in spec.metrics.iter().map(Metric::of).enumerate() {
            let result = propose(index, metric, workload, spec.behavior.as_ref(), self.now);
            let status = result.as_ref().map(|it| it.status.clone()).unwrap_or_default();
            self.status.current_metrics.push(status);
            match result {
                Ok(proposal) => proposals.push(proposal),
                Err(why) => failure = failure.or(Some((metric, why))),
            }
        }
        let is_complete = self.report_missing(workload);
        let highest = proposals.into_iter().rev().max_by_key(|it| it.replicas);
        let is_lower = highest.as_ref().is_none_or(|it| it.replicas < workload.replicas);
        if let Some((metric, why)) = failure.filter(|_| is_lower) {
            if metric.is_external() {
                self.set(condition::SCALING_ACTIVE, false, INVALID_METRIC_SOURCE_TYPE, NO_EXTERNAL);
            } else {
                let reason = format!("FailedGet{}Metric", metric.kind);
                self.set(
                    condition::SCALING_ACTIVE,
                    false,
                    &reason,
                    &format!("metric {}: {why}", metric.name()),
                );
            }
            return None;
        }
        let highest = highest?;
        self.set(condition::SCALING_ACTIVE, true, VALID_METRIC_FOUND, &highest.description);
        if is_lower && !is_complete {
            self.set(
                condition::SCALING_LIMITED,
                true,
                SCALE_DOWN_HELD,
                "scaling down needs metrics of all clusters",
            );
            return None;
        }
        Some(highest)
    }

    /// Returns whether all clusters have reported all metrics.
    fn report_missing(&mut self, workload: &Workload) -> bool {
        let causes = workload.shares.iter().filter_map(|share| match &share.reading {
            Ok(reading) => reading.metrics.iter().find_map(|it| it.as_ref().err()),
            Err(why) => Some(why),
        });
        let mut causes: Vec<&str> = causes.map(String::as_str).take(MAX_CAUSES).collect();
        causes.dedup();
        if causes.is_empty() {
            self.set(COMPLETE, true, ALL_CLUSTERS_REPORTED, "all clusters report their metrics");
        } else {
            self.set(COMPLETE, false, METRICS_MISSING, &causes.join("; "));
        }
        causes.is_empty()
    }

    /// Applies the stabilization windows, the bounds and the rate limits.
    fn restrain(&mut self, wanted: u32) -> u32 {
        let spec = &self.hpa.spec;
        let current = self.status.current_replicas;
        let stable = self.history.stabilize(spec.behavior.as_ref(), current, wanted, self.now);
        if stable != wanted {
            let reason = if stable < wanted { SCALE_UP_STABILIZED } else { SCALE_DOWN_STABILIZED };
            let message =
                format!("the metrics suggest {wanted}; the stabilization window keeps {stable}");
            self.set(condition::ABLE_TO_SCALE, true, reason, &message);
        }
        let bounded = stable.max(spec.min_replicas).min(spec.max_replicas);
        let allowed = self.history.limit(spec.behavior.as_ref(), current, bounded, self.now);
        let limits = [
            (allowed < bounded, SCALE_UP_LIMIT, "the rate limit allows"),
            (bounded < allowed, SCALE_DOWN_LIMIT, "the rate limit keeps"),
            (bounded < stable, reason::TOO_MANY_REPLICAS, "maxReplicas is"),
            (stable < bounded, TOO_FEW_REPLICAS, "minReplicas is"),
        ];
        if let Some((_, reason, limit)) = limits.into_iter().find(|it| it.0) {
            let message = format!("the metrics suggest {stable}, but {limit} {allowed}");
            self.set(condition::SCALING_LIMITED, true, reason, &message);
        } else {
            self.set(
                condition::SCALING_LIMITED,
                false,
                DESIRED_WITHIN_RANGE,
                "no bound or rate limit applies",
            );
        }
        allowed
    }

    /// Sets a condition. Its transition time depends on the stored status only.
    fn set(&mut self, kind: &str, holds: bool, reason: &str, message: &str) {
        let all = &mut self.status.conditions;
        all.retain(|it| it.kind != kind);
        all.extend(self.hpa.status.conditions.iter().find(|it| it.kind == kind).cloned());
        set_condition(all, Condition::new(kind, holds, reason, message), self.now);
        all.sort_by(|one, other| one.kind.cmp(&other.kind));
    }
}
