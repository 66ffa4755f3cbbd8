use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kogge_autoscale::{Effect, Observed, Plan, decide};
use kogge_client::{Error, Fault, watch::WatchEvent};
use kogge_model::{Node, Pod, ResourceName, Taint};
use serde_json::{Value, json};

use super::{
    effects,
    groups::{Assignments, FailedRequest, Groups, History, Supply, growth, wait_for_taints},
    report::{self, LastReport},
};
use crate::link::Report;

const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

fn group(name: &str, desired: u32, out_of_stock: bool) -> Value {
    let status = if out_of_stock { "True" } else { "False" };
    json!({"apiVersion": "kogge.dev/v1alpha1", "kind": "NodeGroup",
        "metadata": {"name": name},
        "spec": {"provider": "simulator", "minSize": 1, "maxSize": 10, "desiredSize": desired,
            "template": {"capacity": {"cpu": "4", "memory": "16Gi"}}, "price": "0.25"},
        "status": {"conditions": [{"type": "OutOfStock", "status": status, "reason": "",
            "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}})
}

fn node(name: &str, ready: &str) -> Node {
    Node::from_value(&json!({
        "metadata": {"name": name, "labels": {"kogge.dev/node-group": "g"}},
        "status": {"conditions": [{"type": "Ready", "status": ready}]}}))
    .unwrap_or_default()
}

fn supply(group: Value, nodes: &[Node], minutes: i64, history: &mut History) -> Supply {
    let mut groups = Groups::default();
    groups.put(group);
    let now = NOON + SignedDuration::from_mins(minutes);
    groups.supply(nodes, now, history).unwrap_or_default()
}

fn names(nodes: &[Node]) -> Vec<&str> {
    nodes.iter().map(|it| it.name.as_str()).collect()
}

#[test]
fn requested_nodes_are_coming_until_they_are_ready() {
    let mut history = History::default();
    let asked = supply(group("g", 3, false), &[node("g-1", "True")], 0, &mut history);
    assert_eq!(names(&asked.coming), ["g-coming-1", "g-coming-2"]);
    let started = [node("g-1", "True"), node("g-2", "False"), node("g-3", "True")];
    let booting = supply(group("g", 3, false), &started, 1, &mut history);
    assert_eq!(names(&booting.coming), ["g-2"]);
    assert_eq!(booting.coming[0].allocatable.milli_cpu(), 4000);
    assert!(booting.coming[0].ready);
    // A node that was ready once is not starting, nor is one whose kubelet does not report.
    let broken = [node("g-1", "False"), node("g-2", "Unknown"), node("g-3", "True")];
    assert!(supply(group("g", 3, false), &broken, 2, &mut history).coming.is_empty());
    assert_eq!(broken.iter().filter(|it| it.lost).count(), 1);
}

#[test]
fn new_node_is_coming_until_its_taint_is_removed() {
    let taint = json!({"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"});
    let taints = vec![Taint::from_value(&taint).unwrap()];
    let mut nodes = [node("g-1", "True"), Node { taints, ..node("g-2", "True") }];
    wait_for_taints(&mut nodes);
    let coming = supply(group("g", 2, false), &nodes, 0, &mut History::default()).coming;
    assert_eq!(names(&coming), ["g-2"]);
    assert!(coming[0].taints.is_empty() && nodes[0].ready && !nodes[1].ready);
}

#[tokio::test]
async fn node_with_a_pod_that_the_watch_has_missed_stays() {
    for (owner, is_removed) in [("ReplicaSet", false), ("DaemonSet", true)] {
        let pods = json!({"items": [{"spec": {"nodeName": "g-2", "containers": []}, "metadata": {
            "name": "web", "ownerReferences": [{"kind": owner, "controller": true}]}}]});
        let client = kogge_client::from_service(tower::service_fn(move |_| {
            let body = http_body_util::Full::new(bytes::Bytes::from(pods.to_string()));
            std::future::ready(Ok::<_, std::convert::Infallible>(http::Response::new(body)))
        }));
        let removed = effects::remove_node(&client, &mut Groups::default(), "g", "g-2", 1).await;
        assert_eq!(removed.unwrap().is_none(), is_removed, "{owner}");
    }
}

#[test]
fn missing_nodes_are_cancelled_and_the_group_backs_off() {
    let failed = |to| vec![FailedRequest { group: "g".into(), to }];
    let here = [node("g-1", "True")];
    let mut history = History::default();
    assert!(supply(group("g", 3, false), &here, 0, &mut history).failed.is_empty());
    assert!(supply(group("g", 3, false), &here, 14, &mut history).failed.is_empty());
    let late = supply(group("g", 3, false), &here, 15, &mut history);
    assert_eq!((late.failed, late.coming.len()), (failed(1), 0));
    assert!(late.groups[0].backoff);
    assert_eq!(late.groups[0].target, 1);
    assert!(supply(group("g", 1, false), &here, 19, &mut history).groups[0].backoff);
    assert!(!supply(group("g", 1, false), &here, 20, &mut history).groups[0].backoff);
    // Failing again soon after doubles the wait.
    let empty = supply(group("g", 2, true), &here, 21, &mut history);
    assert_eq!(empty.failed, failed(1));
    assert!(supply(group("g", 1, false), &here, 30, &mut history).groups[0].backoff);
    assert!(!supply(group("g", 1, false), &here, 31, &mut history).groups[0].backoff);
}

#[test]
fn without_a_list_there_is_no_supply() {
    assert!(Groups::default().supply(&[], NOON, &mut History::default()).is_none());
}

#[test]
fn a_template_without_a_pod_limit_gets_the_kubelets_default() {
    let supply = supply(group("g", 1, false), &[], 0, &mut History::default());
    assert_eq!(supply.groups[0].template.allocatable.get(&ResourceName::Pods), 110);
}

#[test]
fn prices_are_exact() {
    assert_eq!(
        supply(group("g", 1, false), &[], 0, &mut History::default()).groups[0].price,
        250_000
    );
}

#[test]
fn growth_stays_within_the_bounds() {
    let supply = supply(group("g", 3, false), &[], 0, &mut History::default());
    let mut observed =
        Observed { groups: supply.groups, coming: supply.coming, ..Observed::default() };
    let nodes =
        |observed: &Observed| growth(observed, &decide(observed)).iter().map(|it| it.nodes).sum();
    let mut check = |max: Option<usize>, selector: &str, want: u32| {
        observed.spec.max_available = max;
        observed.spec.node_selector =
            [("beta.kubernetes.io/os".to_owned(), selector.to_owned())].into();
        let found: u32 = nodes(&observed);
        assert_eq!(found, want, "{max:?} {selector}");
    };
    check(None, "linux", 7);
    check(Some(5), "linux", 2);
    check(Some(2), "linux", 0);
    check(None, "windows", 0);
}

#[test]
fn an_unchanged_status_is_not_reported_again() {
    let mut plan = Plan::default();
    plan.status.current_node_count = 2;
    plan.status.new_node_count = 2;
    plan.reasons = vec![("Needed", "n stays".into()), ("MaxPodsReached", "too many".into())];
    let mut last = LastReport::default();
    let Some(Report::Autoscaler { status, events, .. }) =
        last.update("a", report::summary("c", &plan))
    else {
        panic!("no report");
    };
    assert_eq!(status["newNodeCount"], 2);
    assert_eq!(status["reason"], "MaxPodsReached");
    assert_eq!(events.len(), 1, "{events:?}");
    assert!(last.update("a", report::summary("c", &plan)).is_none());
    plan.reasons.clear();
    assert!(last.update("a", report::summary("c", &plan)).is_some());
}

#[test]
fn an_invalid_spec_is_reported_with_its_field() {
    let wrong = report::spec(&json!({"scaleDownUnneededTime": "soon"}));
    assert!(wrong.is_err_and(|it| it.starts_with("spec.scaleDownUnneededTime")));
    let spec = report::spec(&json!({"minAvailable": 1, "scaleDownUnneededTime": "30s"}));
    assert_eq!(spec.map(|it| it.unneeded_time), Ok(SignedDuration::from_secs(30)));
}

#[test]
fn two_autoscalers_do_not_add_nodes_for_the_same_pods() {
    let pool = |name: &str| {
        let mut it = group(name, 0, false);
        it["spec"]["minSize"] = 0.into();
        it["spec"]["template"]["labels"] = json!({ "pool": name });
        it
    };
    let mut groups = Groups::default();
    groups.reset(vec![pool("a"), pool("b")]);
    let supply = groups.supply(&[], NOON, &mut History::default()).unwrap_or_default();
    let pod = |n: usize| {
        let pod = json!({"metadata": {"name": format!("p{n}"), "namespace": "d"},
            "status": {"phase": "Pending"}, "spec": {"containers": [
                {"resources": {"requests": {"cpu": "3", "memory": "1Gi"}}}]}});
        Arc::new(Pod::from_value(&pod).unwrap_or_default())
    };
    let pods: Vec<Arc<Pod>> = (0..3).map(pod).collect();
    let mut assignments = Assignments::default();
    let mut bought = |of: &str, most: usize| {
        let mut observed =
            Observed { groups: supply.groups.clone(), pods: pods.clone(), ..Observed::default() };
        observed.spec.node_selector = [("pool".to_owned(), of.to_owned())].into();
        observed.spec.max_available = Some(most);
        assert_eq!(assignments.exclude(&mut observed), None);
        let plan = decide(&observed);
        assignments.assign(of, observed.spec.node_selector, &plan);
        plan.effects
    };
    // The second autoscaler adds nodes for the pods that exceed the limit of the first.
    let grows = |group: &str, to| vec![Effect::IncreaseGroup { group: group.into(), to }];
    assert_eq!(bought("a", 2), grows("a", 2));
    assert_eq!(bought("b", 9), grows("b", 1));
}

#[test]
fn forbidden_node_groups_are_reported_with_a_remedy() {
    let broken =
        |fault| WatchEvent::Broken(Error { verb: "list", target: "nodegroups".into(), fault });
    let mut groups = Groups::default();
    groups.update("eu", broken(Fault::Unreachable("away".into())));
    assert_eq!(groups.forbidden(), None);
    groups.update("eu", broken(Fault::Forbidden("kogge may not".into())));
    let why = groups.forbidden().unwrap_or_default().to_owned();
    let status =
        report::groups_forbidden("eu", &[node("a", "True"), node("b", "False")], &why).counts;
    assert_eq!((status.reason.as_str(), status.new_node_count), ("NodeGroupsRefused", 1));
    for word in ["could not list nodegroups: kogge may not", "nodegroups.kogge.dev", "ClusterRole"]
    {
        assert!(status.message.contains(word), "{}", status.message);
    }
    groups.update("eu", WatchEvent::Reset { items: Vec::new(), version: "1".into() });
    assert_eq!(groups.forbidden(), None);
}

#[test]
fn a_node_is_lost_after_twenty_minutes_without_being_ready() {
    let mut history = History::default();
    let mut long_unready = |ready: &str, minutes: i64| {
        supply(group("g", 1, false), &[node("n", ready)], minutes, &mut history);
        history.long_unready(NOON + SignedDuration::from_mins(minutes)).len()
    };
    let last = [("Unknown", 0), ("Unknown", 19), ("True", 20), ("Unknown", 21), ("Unknown", 40)];
    assert!(last.iter().all(|(ready, minutes)| long_unready(ready, *minutes) == 0));
    assert_eq!(long_unready("Unknown", 41), 1);
}
