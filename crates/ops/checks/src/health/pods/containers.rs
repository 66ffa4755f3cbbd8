//! Containers that crash, run out of memory, or cannot start.

use kogge_model::{
    Quantity,
    json::{count, text},
};
use serde_json::json;

use super::fault::{self, Container, Fault};
use super::{probes, references};
use crate::health::events::Warnings;
use crate::health::status::{BASE, RECENT, described, explanation, is_deleted, is_within};
use crate::kinds::{CONFIG_MAP, EVENT, NODE, POD, SECRET};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const CRASH_LOOP: Rule = Rule {
    id: "pod-crash-loop",
    title: "A container keeps crashing",
    needs: &[POD],
    uses: &[NODE, EVENT],
    check: crash_loops,
    ..BASE
};

pub const OUT_OF_MEMORY: Rule = Rule {
    id: "pod-out-of-memory",
    title: "A container runs out of memory",
    needs: &[POD],
    uses: &[NODE],
    check: memory_kills,
    ..BASE
};

pub const CANNOT_START: Rule = Rule {
    id: "pod-cannot-start",
    title: "A container cannot start",
    needs: &[POD],
    uses: &[NODE, CONFIG_MAP, SECRET],
    check: start_errors,
    ..BASE
};

fn crash_loops(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |(pod, fault)| {
        let Fault::CrashLoop(it) = fault else {
            return None;
        };
        if it.is_oom_killed() || probes::killer(pod, it, &warnings).is_some() {
            return None;
        }
        if warnings
            .newest(pod, |event| probes::is_about(event, it, "FailedPostStartHook"))
            .is_some()
        {
            let message = format!("The postStart hook of container {} fails.", it.name());
            return Some(described(pod, message).advice("Correct the hook, or remove it."));
        }
        let code = count(&it.last_exit()["exitCode"]);
        let message = format!("Container {} keeps exiting with code {code}.", it.name());
        let logs = Command::on("logs", &pod.key(), &["-c", it.name(), "--previous"]);
        Some(Finding::new(pod, message).cause(it.name()).advice(exit_advice(code)).show(logs))
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

fn exit_advice(code: i64) -> &'static str {
    match code {
        0 => "The program ends without an error. Keep it in the foreground, or run it as a Job.",
        126 | 127 => "The command is missing or not executable. Correct the command or the image.",
        137 | 143 => "A signal stops the program. Check its liveness probe and its memory.",
        _ => "Read the log of the last run, and correct the configuration or the image.",
    }
}

fn memory_kills(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let now = snapshot.now;
    let is_recent = |it: &Container| {
        it.is_oom_killed() && is_within(&it.last_exit()["finishedAt"], RECENT, now)
    };
    let finding = |pod| match fault::of(cluster, pod, now) {
        Some(Fault::CrashLoop(it)) if it.is_oom_killed() => Some(memory_kill(pod, it)),
        _ if fault::has_ended(pod) || is_deleted(pod) => None,
        _ => {
            Some(memory_kill(pod, Container::all(pod).find(is_recent)?).severity(Severity::Warning))
        }
    };
    cluster.troubled_pods().filter_map(finding).collect()
}

fn memory_kill(pod: &Object, container: Container) -> Finding {
    let name = container.name();
    let limit = text(&container.spec["resources"]["limits"]["memory"]);
    let Ok(amount) = limit.parse::<Quantity>() else {
        let message = format!("Container {name} was killed because its node ran out of memory.");
        return described(pod, message).advice("Set a memory request that covers its use.");
    };
    let limits = json!({"memory": amount.times(2).to_string()});
    described(pod, format!("Container {name} was killed with a memory limit of {limit}."))
        .advice("Raise the limit. If the use grows without end, the program has a leak.")
        .fix(Fix::PodSpec(
            json!({container.list: [{"name": name, "resources": {"limits": limits}}]}),
        ))
}

fn start_errors(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |(pod, fault)| {
        let Fault::CannotStart(it) = fault else {
            return None;
        };
        let is_config = it.waiting()["reason"] == "CreateContainerConfigError";
        let error = explanation(if it.has_start_error() { it.waiting() } else { it.last_exit() });
        let advice = if is_config {
            "Add the object or key that the message names, or correct the container's settings."
        } else {
            "Correct the container's command, mounts or image."
        };
        let finding = described(pod, format!("Container {} cannot start: {error}", it.name()));
        let caused_by = references::first_missing(cluster, pod).filter(|_| is_config);
        Some(Finding { caused_by, ..finding.cause(it.name()).advice(advice) })
    };
    fault::all(cluster, snapshot.now).filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::fixture::*;

    fn restarted(count: i64, ready: bool, reason: &str, run: [i64; 2]) -> serde_json::Value {
        let exit = json!({"exitCode": 1, "reason": reason, "startedAt": ago(run[0]),
            "finishedAt": ago(run[1])});
        let pod = unready(
            json!({"ready": ready, "restartCount": count, "lastState": {"terminated": exit}}),
        );
        if ready { conditioned(pod, "Ready=True", 0) } else { pod }
    }

    #[test]
    fn crash_loop_needs_repeated_short_runs() {
        let want = "Container app keeps exiting with code 1.";
        check(&CRASH_LOOP, &[crashing("Error", 1)], want);
        check(&CRASH_LOOP, &[restarted(3, false, "Error", [2, 1])], want);
        check(&CRASH_LOOP, &[restarted(2, false, "Error", [2, 1])], "");
        check(&CRASH_LOOP, &[restarted(9, false, "Error", [600, 1])], "");
        check(&CRASH_LOOP, &[restarted(9, true, "Error", [2, 1])], "");
        check(&CRASH_LOOP, &[crashing("OOMKilled", 137)], "");
    }

    #[test]
    fn memory_kill_is_reported_for_an_hour() {
        let want = "Container app was killed with a memory limit of 256Mi.";
        check(&OUT_OF_MEMORY, &[crashing("OOMKilled", 137)], want);
        check(&OUT_OF_MEMORY, &[restarted(1, true, "OOMKilled", [600, 59])], want);
        check(&OUT_OF_MEMORY, &[restarted(1, true, "OOMKilled", [600, 61])], "");
        check(&OUT_OF_MEMORY, &[crashing("Error", 137)], "");
    }

    #[test]
    fn memory_kill_is_fixed_with_twice_the_limit() {
        let want =
            json!({"containers": [{"name": "app", "resources": {"limits": {"memory": "512Mi"}}}]});
        assert_eq!(
            findings(&OUT_OF_MEMORY, &[crashing("OOMKilled", 137)])[0].fix,
            Fix::PodSpec(want)
        );
    }

    #[test]
    fn start_error_quotes_the_kubelet() {
        let pod = waiting("CreateContainerConfigError", "couldn't find key url in Secret shop/db");
        check(&CANNOT_START, &[young(pod.clone())], "");
        check(
            &CANNOT_START,
            &[pod],
            "Container app cannot start: couldn't find key url in Secret shop/db.",
        );
        check(
            &CANNOT_START,
            &[crashing("StartError", 128)],
            "Container app cannot start: StartError.",
        );
    }

    #[test]
    fn failed_hook_is_named_without_its_output() {
        let hook = json!({"reason": "PostStartHookError", "message": "password hunter2"});
        let pod = crashing("Error", 137);
        let mut objects = [pod.clone(), warning(&pod, "FailedPostStartHook", "")];
        objects[0]["status"]["containerStatuses"][0]["state"]["waiting"] = hook;
        check(&CRASH_LOOP, &objects, "The postStart hook of container app fails.");
        check(&CANNOT_START, &objects, "");
    }
}
