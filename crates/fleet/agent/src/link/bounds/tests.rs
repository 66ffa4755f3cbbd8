use kogge_api::nodes::Decisions;
use kogge_model::{ObjectKey, quota::Quota};
use serde_json::json;

use super::{
    lists::{MAX_LISTED, MAX_NODES},
    *,
};
use crate::link::{ClusterState, Notice, NoticeKind, Notices};

fn bounded(report: Report) -> Report {
    Bounded::from(report).into_report()
}

fn quota(namespace: &str, number: usize) -> Quota {
    Quota { namespace: namespace.to_owned(), name: number.to_string(), ..Quota::default() }
}

#[test]
fn namespace_with_too_many_quotas_hides_no_other_one() {
    let quotas = (0..3_000).map(|it| quota("ads", it)).chain([quota("shop", 0)]).collect();
    let state = cluster::bound(ClusterState { quotas, ..ClusterState::default() });
    assert_eq!((state.quotas.len(), state.quotas.last()), (2_000, Some(&quota("shop", 0))));
    assert_eq!(state.cuts.quotas, ["ads".to_owned()].into());
    assert!(cluster::bound(state.clone()) == state, "the hub keeps the agent's cuts");
}

#[test]
fn resources_that_only_pods_name_are_left_out() {
    let amounts =
        |names: &[&str]| names.iter().map(|it| ((*it).to_owned(), "1".to_owned())).collect();
    let allocated = amounts(&["cpu", "nvidia.com/gpu", "example.com/invented"]);
    let allocatable = amounts(&["nvidia.com/gpu"]);
    let state = cluster::bound(ClusterState { allocatable, allocated, ..ClusterState::default() });
    assert_eq!(state.allocated, amounts(&["cpu", "nvidia.com/gpu"]));
}

#[test]
fn namespace_with_too_many_notices_hides_no_other_one() {
    let notice = |namespace: &str| Notice {
        key: ObjectKey::new("", "Secret", namespace, "a"),
        kind: NoticeKind::Left,
        detail: String::new(),
    };
    let listed = [vec![notice("ads"); 80], vec![notice("shop")]].concat();
    let kept = lists::notices(Notices { listed, ..Notices::default() }).listed;
    assert_eq!((kept.len(), kept.last()), (50, Some(&notice("shop"))));
}

#[test]
fn hub_takes_each_bounded_report() {
    let long = "\"".repeat(3 << 20);
    let key = ObjectKey::new("", "Secret", "ads", "a");
    let object = json!({"id": "a", "health": "Failed", "message": long});
    let node = json!({"message": "m".repeat(1_000), "nodes": ["a"]});
    let namespaces: serde_json::Map<_, _> =
        (0..140_000).map(|it| (format!("{it:063}"), json!({}))).collect();
    let mut state = json!(ClusterState { ready: Some(Ok(())), ..ClusterState::default() });
    state["allocatable"] = json!({"example.com/a": long});
    for report in [
        json!({"Applied": {"key": key, "hash": "", "generation": 0, "outcome": {"Failed": long}}}),
        json!({"Status": {"key": key, "generation": 0, "status": {"log": long}}}),
        json!({"Instance": {"owner": key, "report": {"stamp": "", "objects": [object]}}}),
        json!({"Autoscaler": {"name": "a", "status": {}, "events": [],
            "decisions": {"nodes": vec![node; 5_000]}}}),
        json!({"Services": {"namespaces": namespaces}}),
        json!({"Cluster": state}),
    ] {
        let given = report.to_string();
        let sent = bounded(serde_json::from_value(report).unwrap());
        assert!(is_too_large(&given), "{}", &given[..20]);
        assert!(!is_too_large(&serde_json::to_string(&sent).unwrap()), "{}", &given[..20]);
        assert!(bounded(sent.clone()) == sent, "{}", &given[..20]);
    }
}

#[test]
fn names_that_the_hub_could_not_read_are_unknown() {
    let unknown = unknown_instead_of(br#"[{"Entrances":[{"name":"sh"#);
    assert_eq!(unknown, Some(Report::Entrances(Within::unknown())));
}

#[test]
fn an_agent_names_only_hosts_as_its_api_servers() {
    let names = ["kubernetes", "fd00::1", "a.internal/admin?", "me@a", ""];
    let servers = names.map(|it| json!({"address": "[fd00::1]:6443", "serverName": it}));
    let agent = serde_json::from_value(json!({"apiServers": servers})).ok();
    let kept = cluster::bound(ClusterState { agent, ..ClusterState::default() }).agent.unwrap();
    let kept: Vec<_> = kept.api_servers.iter().map(|it| it.server_name.as_str()).collect();
    assert_eq!(kept, names[..2]);
}

#[test]
fn decisions_on_5000_nodes_pass_unchanged() {
    let node = |number: usize| kogge_api::nodes::NodeDecision {
        reason: "DisruptionBudget".to_owned(),
        message: "m".repeat(400),
        nodes: vec![format!("{number:0253}")],
    };
    let all = Decisions { nodes: (0..5_000).map(node).collect(), ..Decisions::default() };
    let name = "a".to_owned();
    let status = Value::Null;
    let decisions = all.clone().into();
    let report = Report::Autoscaler { name, status, events: Vec::new(), decisions };
    let report = serde_json::to_string(&report).unwrap();
    assert!(!is_too_large(&report));
    assert!(lists::decisions(all.clone()) == all);
}

#[test]
fn hostile_decisions_are_limited() {
    let many = vec![json!({}); 2 * MAX_LISTED];
    let nodes = json!({"message": "a\n".repeat(2_000), "nodes": vec![""; 15_000]});
    let all = json!({"nodes": [nodes, nodes], "changes": many, "pods": many});
    let kept = lists::decisions(serde_json::from_value(all).unwrap());
    assert_eq!(kept.nodes.iter().map(|it| it.nodes.len()).sum::<usize>(), MAX_NODES);
    assert_eq!((kept.changes.len(), kept.pods.len()), (MAX_LISTED, MAX_LISTED));
    let message = &kept.nodes[0].message;
    assert!(message.starts_with("a a ") && message.len() <= LONGEST_MESSAGE, "{message}");
}
