use std::sync::Arc;

use kogge_api::kind::NODE_GROUP;
use kogge_autoscale::{Effect, Objects, Outcome};
use kogge_client::{Error, Fault, watch::WatchEvent};
use serde_json::{Value, json};

use super::{
    effects,
    report::{self, LastReport},
    watched::Watched,
};
use crate::{
    link::{NoHub, Report},
    meter::Meter,
};

fn broken(fault: Fault) -> WatchEvent {
    WatchEvent::Broken(Error { verb: "list", target: "objects".into(), fault })
}

/// Returns a state in which all kinds are listed.
fn listed() -> Watched {
    let mut watched = Watched::default();
    for resource in Objects::resources() {
        assert!(watched.objects().is_none());
        watched.update(
            "eu",
            (resource.into(), WatchEvent::Reset { items: Vec::new(), version: "1".into() }),
        );
    }
    watched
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
        let remaining = effects::mark_if_empty(&client, "g-2").await;
        assert_eq!(remaining.unwrap().is_none(), is_removed, "{owner}");
    }
}

/// Applies the effects to groups of size 1, on a cluster that refuses every request.
async fn refuse(effects: Vec<Effect>) -> effects::Applied {
    fail(403, true, effects).await
}

/// Like [`refuse`], with this status code, and this answer to a review of the agent's rights.
async fn fail(code: u16, has_right: bool, effects: Vec<Effect>) -> effects::Applied {
    let client = kogge_client::from_service(tower::service_fn(move |request: http::Request<_>| {
        let (code, answer) = if request.uri().path().ends_with("selfsubjectaccessreviews") {
            (201, json!({"status": {"allowed": has_right}}))
        } else {
            (code, json!({"kind": "Status", "code": code, "message": "no"}))
        };
        let body = http_body_util::Full::new(bytes::Bytes::from(answer.to_string()));
        std::future::ready(http::Response::builder().status(code).body(body))
    }));
    let mut watched = listed();
    for name in ["cheap", "dear"] {
        watched.put(json!({"kind": "NodeGroup", "metadata": {"name": name},
            "spec": {"desiredSize": 1}}));
    }
    let effects: Vec<_> = effects.into_iter().map(|effect| (None, effect)).collect();
    effects::apply(&client, &mut watched, &effects, &Meter::new(Arc::new(NoHub)).0).await
}

/// Returns the groups that have refused to grow.
async fn refused_groups(effects: Vec<Effect>) -> Vec<String> {
    refuse(effects).await.refused.into_iter().map(|(group, _)| group).collect()
}

fn release() -> Vec<Effect> {
    let at = jiff::Timestamp::UNIX_EPOCH;
    vec![Effect::Release { pod: Arc::default(), deployment: "uid".into(), at }]
}

#[tokio::test(start_paused = true)]
async fn only_a_lasting_error_counts_as_a_refused_release() {
    for (code, refusals) in [(400, 1), (403, 1), (422, 1), (401, 0), (429, 0), (500, 0)] {
        assert_eq!(fail(code, true, release()).await.unreleased.len(), refusals, "{code}");
    }
}

#[tokio::test]
async fn missing_right_to_patch_pods_differs_from_a_refusal_by_admission() {
    for has_right in [false, true] {
        let applied = fail(403, has_right, release()).await;
        assert_eq!(applied.unreleased[0].lacks_right, !has_right);
    }
}

#[test]
fn only_the_protection_of_lone_pods_needs_to_watch_deployments() {
    let mut watched = listed();
    let deployments = Arc::new(kogge_model::Resource::deployments());
    watched.update("eu", (deployments, broken(Fault::Forbidden("no".into()))));
    assert_eq!(watched.refused(true).collect::<Vec<_>>(), ["watch deployments"]);
    assert_eq!(watched.refused(false).count(), 0);
}

#[tokio::test]
async fn refused_request_is_reported_and_none_follows_a_failed_cancellation() {
    let grow = Effect::Grow { group: "dear".into(), from: 1, to: 2 };
    assert_eq!(refused_groups(vec![grow.clone()]).await, ["dear"]);
    let instances = vec!["request".to_owned()];
    let cancel = Effect::Shrink { group: "cheap".into(), from: 1, to: 0, instances, node: None };
    assert!(refused_groups(vec![cancel, grow]).await.is_empty());
}

#[test]
fn group_from_before_the_own_write_is_ignored() {
    let group = |uid: &str, generation: u32| -> Value {
        json!({"kind": "NodeGroup", "metadata": {"name": "g", "uid": uid, "generation": generation}})
    };
    let mut watched = listed();
    assert!(watched.put(group("1", 2)));
    assert!(!watched.put(group("1", 1)));
    assert_eq!(watched.group("g"), Some(&group("1", 2)));
    assert!(watched.put(group("2", 1)), "a new group has the name");
}

#[test]
fn outdated_list_stops_the_rounds_and_a_refused_one_is_reported() {
    let mut watched = listed();
    let budgets = Arc::new(Objects::resources().swap_remove(6));
    watched.update("eu", (budgets.clone(), broken(Fault::Unreachable("away".into()))));
    assert!(watched.objects().is_none());
    watched.update("eu", (budgets, broken(Fault::Forbidden("no".into()))));
    assert!(watched.objects().is_some() && watched.groups_refused().is_none());
    let (_, message) = report::rights_missing(watched.refused(true)).unwrap();
    assert!(message.starts_with("kogge may not watch poddisruptionbudgets: "), "{message}");
}

#[test]
fn forbidden_node_groups_are_reported_with_a_remedy() {
    let mut watched = listed();
    let groups = Arc::new(NODE_GROUP.resource());
    watched.update("eu", (groups.clone(), broken(Fault::Forbidden("kogge may not".into()))));
    let status = report::groups_forbidden("eu", &[], watched.groups_refused().unwrap()).counts;
    assert_eq!(status.reason, "NodeGroupsRefused");
    for word in ["could not list objects: kogge may not", "nodegroups.kogge.dev", "ClusterRole"] {
        assert!(status.message.contains(word), "{}", status.message);
    }
    watched.update("eu", (groups, WatchEvent::Reset { items: Vec::new(), version: "1".into() }));
    assert_eq!(watched.groups_refused(), None);
}

#[test]
fn an_unchanged_status_is_not_reported_again() {
    let mut outcome = Outcome::default();
    outcome.status.current = 2;
    outcome.reasons = vec![("ScaleDown", "n goes".into()), ("MaxPodsReached", "too many".into())];
    let mut last = LastReport::default();
    let mut update = |outcome: &Outcome| last.update("a", report::summary("c", outcome.clone()));
    let Some(Report::Autoscaler { status, events, .. }) = update(&outcome) else {
        panic!("no report")
    };
    assert_eq!((&status["newNodeCount"], &status["reason"]), (&json!(2), &json!("MaxPodsReached")));
    assert_eq!(events.len(), 2, "{events:?}");
    assert!(update(&outcome).is_none());
    outcome.decisions.nodes.push(kogge_api::nodes::NodeDecision::default());
    assert!(
        matches!(update(&outcome), Some(Report::Autoscaler { events, .. }) if events.is_empty())
    );
}
