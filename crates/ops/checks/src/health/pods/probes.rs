//! Probes that fail. No finding quotes a probe's output, since that may contain secrets.

use kogge_model::json::{count, text};
use serde_json::{Value, json};

use super::fault::{self, Container, Fault};
use crate::health::events::Warnings;
use crate::health::status::{BASE, between, described};
use crate::kinds::{EVENT, NODE, POD};
use crate::{Cluster, Finding, Fix, Object, Rule, Snapshot};

pub const KILLED: Rule = Rule {
    id: "pod-killed-by-probe",
    title: "A probe keeps restarting a container",
    needs: &[POD, EVENT],
    uses: &[NODE],
    check: kills,
    ..BASE
};

pub const NOT_READY: Rule = Rule {
    id: "pod-not-ready",
    title: "A pod runs but is not ready",
    needs: &[POD],
    uses: &[NODE, EVENT],
    check: unready_pods,
    ..BASE
};

/// Returns the Event of the probe for which the kubelet has stopped a container.
pub fn killer<'a>(
    pod: &'a Object,
    container: Container,
    warnings: &Warnings<'a>,
) -> Option<&'a Object> {
    let exit = container.last_exit();
    let is_kill =
        |it: &Object| is_about(it, container, "Killing") && text(&it["message"]).contains(" probe");
    // Probes also fail if a program crashes. The kubelet drops frequent Events, so the usual exit
    // codes after its SIGTERM or SIGKILL count as a kill too.
    let was_killed = warnings.newest(pod, is_kill).is_some()
        || matches!(exit["exitCode"].as_i64(), Some(0 | 137 | 143));
    if !was_killed || exit["reason"] == "OOMKilled" {
        return None;
    }
    warnings.newest(pod, |it| {
        has_failed(it, container, "Liveness") || has_failed(it, container, "Startup")
    })
}

pub fn is_about(event: &Value, container: Container, reason: &str) -> bool {
    let name = between(text(&event["involvedObject"]["fieldPath"]), "{", '}');
    event["reason"] == reason && name.is_none_or(|it| it == container.name())
}

/// The kubelet ignores the result of a probe that has "errored".
fn has_failed(event: &Value, container: Container, probe: &str) -> bool {
    let rest = text(&event["message"]).strip_prefix(probe);
    is_about(event, container, "Unhealthy")
        && rest.is_some_and(|it| it.starts_with(" probe failed"))
}

fn failed_probe(pod: &Object, container: Container, event: &Value) -> Finding {
    let name = container.name();
    let message = text(&event["message"]);
    let probe = message.split(' ').next().unwrap_or_default().to_lowercase();
    let finding = |failure: &str| {
        described(pod, format!("The {probe} probe of container {name} {failure}.")).cause(name)
    };
    let mentions = |signs: &[&str]| signs.iter().any(|it| message.contains(it));
    let status =
        between(message, "statuscode: ", '\n').and_then(|it| it.trim().parse::<u16>().ok());
    if let Some(code) = status {
        finding(&format!("gets HTTP status {code}"))
            .advice("Check the probe's path, and read the container's log.")
    } else if mentions(&["connection refused", "failed to connect service"]) {
        finding("finds its port closed").advice(
            "Check the probe's port. If the program starts slowly, give it a longer startupProbe.",
        )
    } else if mentions(&["deadline exceeded", "timed out", "timeout"]) {
        let field = format!("{probe}Probe");
        let seconds = count(&container.spec[&field]["timeoutSeconds"]).saturating_mul(2).max(5);
        let patch = json!({"name": name, field: {"timeoutSeconds": seconds}});
        finding("times out")
            .advice("Raise the probe's timeoutSeconds, or give the container more CPU.")
            .fix(Fix::PodSpec(json!({container.list: [patch]})))
    } else {
        finding("fails").advice("Read the probe's output in the pod's Events.")
    }
}

fn kills(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |(pod, fault)| {
        let Fault::CrashLoop(it) = fault else {
            return None;
        };
        Some(failed_probe(pod, it, killer(pod, it, &warnings)?))
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

fn unready_pods<'a>(snapshot: &Snapshot, cluster: &'a Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |(pod, _): (&'a Object, Fault)| {
        let Some(it) = Container::all(pod).find(|it| it.status["ready"] != true) else {
            return described(pod, "All containers are ready, but the pod is not.")
                .advice("Check the controller that sets the pod's readiness gates.");
        };
        match warnings.newest(pod, |event| has_failed(event, it, "Readiness")) {
            Some(event) => failed_probe(pod, it, event),
            None => described(pod, format!("Container {} is not ready.", it.name()))
                .cause(it.name())
                .advice("Check its readiness probe, and read its log."),
        }
    };
    let faults = fault::all(cluster, snapshot.now);
    faults.filter(|(_, fault)| matches!(fault, Fault::NotReady)).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::{fixture::*, pods::containers::CRASH_LOOP};

    #[test]
    fn probe_is_the_cause_only_if_the_kubelet_has_stopped_the_container() {
        let event =
            warning(&pod(), "Unhealthy", "Liveness probe failed: context deadline exceeded");
        let killed = [crashing("Error", 137), event.clone()];
        check(&KILLED, &killed, "The liveness probe of container app times out.");
        check(&CRASH_LOOP, &killed, "");
        check(&KILLED, &[crashing("Error", 1), event.clone()], "");
        for other in [json!({"uid": "old"}), json!({"fieldPath": "spec.containers{proxy}"})] {
            let event = with(event.clone(), json!({"involvedObject": other}));
            check(&KILLED, &[crashing("Error", 137), event], "");
        }
        check(
            &KILLED,
            &[crashing("Error", 137), with(event, json!({"lastTimestamp": ago(30)}))],
            "",
        );
    }

    #[test]
    fn pod_has_ten_minutes_to_become_ready() {
        check(&NOT_READY, &[unready(json!({}))], "Container app is not ready.");
        check(&NOT_READY, &[conditioned(unready(json!({})), "Ready=False", 9)], "");
        check(&NOT_READY, &[unready(json!({"started": false}))], "");
        let mut migrated = unready(json!({}));
        let conditions = migrated["status"]["conditions"].as_array_mut().unwrap();
        conditions
            .push(json!({"type": "Initialized", "status": "True", "lastTransitionTime": ago(1)}));
        check(&NOT_READY, &[migrated], "");
    }

    #[test]
    fn finding_does_not_quote_the_output_of_a_probe() {
        for (output, want) in [
            ("HTTP probe failed with statuscode: 503", "gets HTTP status 503"),
            ("dial tcp 10.0.0.1:80: connect: connection refused", "finds its port closed"),
            (
                "timeout: failed to connect service \"10.0.0.1:80\" within 1s",
                "finds its port closed",
            ),
            ("wrong password hunter2", "fails"),
        ] {
            let event = warning(&pod(), "Unhealthy", &format!("Readiness probe failed: {output}"));
            let want = format!("The readiness probe of container app {want}.");
            check(&NOT_READY, &[unready(json!({})), event], &want);
        }
    }

    #[test]
    fn event_of_the_kill_proves_it_for_any_exit_code() {
        let failed = warning(&pod(), "Unhealthy", "Liveness probe failed: command timed out");
        let kill =
            normal(&pod(), "Killing", "Container app failed liveness probe, will be restarted");
        let killed = [crashing("Error", 2), failed, kill];
        check(&KILLED, &killed, "The liveness probe of container app times out.");
        let want = json!({"containers": [{"name": "app", "livenessProbe": {"timeoutSeconds": 5}}]});
        assert_eq!(fix(&KILLED, &killed), want.to_string());
    }

    #[test]
    fn probe_without_a_result_kills_nothing() {
        let message = "Liveness probe errored and resulted in unknown state: container not found";
        check(&KILLED, &[crashing("Error", 137), warning(&pod(), "Unhealthy", message)], "");
    }
}
