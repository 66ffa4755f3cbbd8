//! HorizontalPodAutoscalers that cannot scale, and disruption budgets that block every drain.

use kogge_api::{condition, reason};
use kogge_model::{
    ObjectKey,
    json::{count, text},
};
use serde_json::json;

use super::status::{BASE, PROVISION, START, condition_is, described, explanation, has_lasted};
use crate::kinds::{API_SERVICE, DISRUPTION_BUDGET, HPA};
use crate::{Cluster, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const HPA_INACTIVE: Rule = Rule {
    id: "hpa-inactive",
    title: "An autoscaler cannot scale",
    severity: Severity::Warning,
    needs: &[HPA],
    check: inactive,
    ..BASE
};

pub const HPA_AT_MAXIMUM: Rule = Rule {
    id: "hpa-at-maximum",
    title: "An autoscaler needs more than its maximum",
    severity: Severity::Warning,
    needs: &[HPA],
    check: at_maximum,
    ..BASE
};

pub const BUDGET_BLOCKS: Rule = Rule {
    id: "budget-blocks-drain",
    title: "A disruption budget never allows an eviction",
    severity: Severity::Warning,
    needs: &[DISRUPTION_BUDGET],
    check: blocking_budgets,
    ..BASE
};

fn inactive(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |hpa: &Object| {
        let mut failures = [condition::ABLE_TO_SCALE, condition::SCALING_ACTIVE]
            .into_iter()
            .filter_map(|it| condition_is(hpa, it, "False"));
        // A target without replicas turns its autoscaler off.
        let failure = failures.find(|it| {
            it["reason"] != reason::SCALING_DISABLED && has_lasted(it, PROVISION, snapshot.now)
        })?;
        let reason = text(&failure["reason"]);
        let message = text(&failure["message"]);
        let finding =
            described(hpa, format!("The autoscaler cannot scale: {}", explanation(failure)))
                .cause(reason);
        Some(if reason == reason::FAILED_GET_SCALE {
            finding.advice("Correct scaleTargetRef.")
        } else if message.contains("missing request") || message.contains("missing pod-level") {
            // The fix changes the workload, so the finding is about the workload.
            Finding { object: target(hpa), ..finding.advice("Set that request on each container.") }
        } else if message.contains("unable to fetch metrics from resource metrics API") {
            finding
                .shared_cause("metrics-server")
                .caused_by(API_SERVICE.key("", "v1beta1.metrics.k8s.io"))
                .advice("Install metrics-server, or repair it.")
                .fix(Fix::Advice)
        } else {
            // Pods that do not run have no metrics.
            let caused_by = message.contains("no metrics returned")
                || message.contains("did not receive metrics")
                || message.contains("no pods returned");
            let finding =
                finding.advice("Check the metric's name, and the server that provides it.");
            Finding { caused_by: caused_by.then(|| target(hpa)), ..finding }
        })
    };
    cluster.all(HPA).iter().filter_map(finding).collect()
}

fn target(hpa: &Object) -> ObjectKey {
    hpa.referenced(&hpa["spec"]["scaleTargetRef"])
}

fn at_maximum(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |hpa: &Object| {
        let limited = condition_is(hpa, condition::SCALING_LIMITED, "True")?;
        let most = count(&hpa["spec"]["maxReplicas"]);
        let has_range = hpa["spec"]["minReplicas"].as_i64().unwrap_or(1) < most;
        (has_range
            && limited["reason"] == reason::TOO_MANY_REPLICAS
            && has_lasted(limited, START, snapshot.now))
        .then(|| {
            described(hpa, format!("The load needs more than the maximum of {most} replicas."))
                .advice("Raise maxReplicas, or the requests of the pods.")
                .fix(Fix::Patch(json!({"spec": {"maxReplicas": most.saturating_mul(2)}})))
        })
    };
    cluster.all(HPA).iter().filter_map(finding).collect()
}

/// A budget that unready pods have used up does its job, and those pods have their own rules.
fn blocking_budgets(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |budget: &Object| {
        let [expected, required] =
            ["expectedPods", "desiredHealthy"].map(|it| count(&budget["status"][it]));
        // An operator blocks the eviction of a primary until it has switched over.
        (expected > 0 && expected <= required && budget.controller().is_none()).then(|| {
            described(budget, "It requires all its pods, so their nodes cannot be drained.")
                .advice("Add a replica, or allow one unavailable pod.")
                .fix(Fix::Patch(json!({"spec": {"minAvailable": null, "maxUnavailable": 1}})))
        })
    };
    cluster.all(DISRUPTION_BUDGET).iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::health::fixture::*;

    fn hpa(most: i64, condition: &str, minutes: i64) -> Value {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
        let hpa =
            object(HPA, "web", json!({"spec": {"maxReplicas": most, "scaleTargetRef": target}}));
        conditioned(hpa, condition, minutes)
    }

    #[test]
    fn autoscaler_has_five_minutes_to_get_metrics() {
        let empty = "ScalingActive=False FailedGetResourceMetric: no metrics returned";
        check(
            &HPA_INACTIVE,
            &[hpa(5, empty, 5)],
            "The autoscaler cannot scale: no metrics returned. <- Deployment shop/web",
        );
        check(
            &HPA_INACTIVE,
            &[hpa(5, "AbleToScale=False FailedGetScale: not found", 5)],
            "The autoscaler cannot scale: not found.",
        );
        check(
            &HPA_INACTIVE,
            &[hpa(5, empty, 4), hpa(5, "ScalingActive=False ScalingDisabled", 60)],
            "",
        );
    }

    #[test]
    fn short_peak_and_fixed_size_are_no_faults() {
        let limited = "ScalingLimited=True TooManyReplicas";
        check(
            &HPA_AT_MAXIMUM,
            &[hpa(5, limited, 10)],
            "The load needs more than the maximum of 5 replicas.",
        );
        let idle = hpa(5, "ScalingLimited=True TooFewReplicas", 60);
        check(&HPA_AT_MAXIMUM, &[hpa(5, limited, 9), hpa(1, limited, 60), idle], "");
    }

    #[test]
    fn budget_blocks_if_it_requires_all_pods() {
        let budget = |expected: i64, required: i64| {
            let status = json!({"expectedPods": expected, "desiredHealthy": required,
                "disruptionsAllowed": 0});
            object(DISRUPTION_BUDGET, "web", json!({"status": status}))
        };
        check(
            &BUDGET_BLOCKS,
            &[budget(2, 2)],
            "It requires all its pods, so their nodes cannot be drained.",
        );
        check(
            &BUDGET_BLOCKS,
            &[budget(3, 2), budget(0, 1), owned(budget(1, 1), HPA, "operator")],
            "",
        );
    }

    #[test]
    fn finding_leads_to_the_object_that_needs_the_change() {
        let failing = |message| {
            let condition = format!("ScalingActive=False FailedGetResourceMetric: {message}");
            findings(&HPA_INACTIVE, &[hpa(5, &condition, 9)]).remove(0)
        };
        assert_eq!(crate::title(&failing("missing request for cpu").object), "Deployment shop/web");
        let no_server = failing("unable to fetch metrics from resource metrics API: not found");
        assert_eq!(no_server.caused_by.unwrap().name, "v1beta1.metrics.k8s.io");
    }
}
