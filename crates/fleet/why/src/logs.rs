//! The commands that print the logs of failing pods. `kubectl logs deploy/NAME` picks a healthy one.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::flux::Instance;
use kogge_model::{
    command,
    object::{self, items, text},
    well_known::CLUSTER_LABEL,
};
use serde_json::Value;

const MOST_COMMANDS: usize = 3;

/// A kind, and a name of the form `NAME.CLUSTER`.
pub type Workload = (String, String);

/// One command for each of these workloads that has a failing pod. `pods` are from the fleet view.
pub fn commands(workloads: &BTreeSet<Workload>, pods: &[Value]) -> Vec<String> {
    let mut newest_last = Vec::from_iter(pods);
    newest_last.sort_by_key(|it| text(it, "/metadata/creationTimestamp"));
    let failing = newest_last.into_iter().filter_map(|pod| {
        Some((workload_of(pod).filter(|it| workloads.contains(it))?, command_for(pod)?))
    });
    failing.collect::<BTreeMap<_, _>>().into_values().take(MOST_COMMANDS).collect()
}

fn workload_of(pod: &Value) -> Option<Workload> {
    let cluster = object::label(pod, CLUSTER_LABEL)?;
    let owner = items(pod, "/metadata/ownerReferences").first()?;
    let (name, _) = text(owner, "/name").rsplit_once('.')?;
    let hash = object::label(pod, "pod-template-hash");
    let (kind, name) = object::workload_of(text(owner, "/kind"), name, hash);
    Some((kind.to_owned(), Instance::name_on_hub(name, cluster)))
}

fn command_for(pod: &Value) -> Option<String> {
    let lists = ["/status/initContainerStatuses", "/status/containerStatuses"];
    let has_failed =
        |state: &Value| state["terminated"]["exitCode"].as_i64().is_some_and(|it| it != 0);
    let container = lists.into_iter().flat_map(|it| items(pod, it)).find(|it| {
        has_failed(&it["state"]) || it["ready"] != true && has_failed(&it["lastState"])
    })?;
    let namespace = text(pod, "/metadata/namespace");
    let logs = command!(
        "kubectl logs {} -c {} -n {}",
        object::name(pod),
        text(container, "/name"),
        namespace
    );
    let has_restarted = container["state"]["running"].is_object();
    Some(format!("{logs}{}", if has_restarted { " --previous" } else { "" }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(name: &str, owner: &str, exit_code: u8) -> Value {
        let owner = json!({"kind": "ReplicaSet", "name": format!("{owner}-1.eu")});
        let container = json!({"name": "app", "state": {"running": {}},
            "lastState": {"terminated": {"exitCode": exit_code}}});
        json!({"metadata": {"name": name, "namespace": "shop", "ownerReferences": [owner],
            "labels": {CLUSTER_LABEL: "eu", "pod-template-hash": "1"}},
            "status": {"containerStatuses": [container]}})
    }

    #[test]
    fn only_a_failing_pod_of_the_workloads_gets_a_command() {
        let pods = [pod("a.eu", "web", 1), pod("b.eu", "web", 0), pod("c.eu", "other", 1)];
        let workloads = [("Deployment".into(), "web.eu".into())].into();
        assert_eq!(commands(&workloads, &pods), ["kubectl logs a.eu -c app -n shop --previous"]);
    }
}
