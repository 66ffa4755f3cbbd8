use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_api::{find_condition, fleet, set_condition, work::ResourceBinding};
use kogge_model::well_known::APPROVE_FAILOVER;
use kogge_placement::failover::{
    Assessment, Cause, ClusterHealth, DeclaredBy, Failed, Guard, HoldReason, Link, MoveStatus,
    PeerState, Settings, assess,
};
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide::{Effect, observed_cluster, reflect},
    moves::{describe, eviction_task, placed},
};

const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

fn cluster(name: &str, ready: (&str, &str)) -> fleet::Cluster {
    serde_json::from_value(json!({
        "metadata": {"name": name}, "spec": {},
        "status": {"conditions": [{"type": "Ready", "status": ready.0, "reason": ready.1,
            "lastTransitionTime": "2025-06-15T14:00:00Z"}]},
    }))
    .expect("a cluster")
}

#[track_caller]
fn check_link(ready: (&str, &str), want: Link) {
    let got =
        observed_cluster(NOON.as_millisecond(), 0, &cluster("eu", ready), PeerState::Unobserved);
    assert_eq!(got.link, want);
}

#[test]
fn silent_cluster_is_unreachable_and_refusing_one_is_not() {
    check_link(("True", "ClusterReady"), Link::Ready);
    check_link(("False", "ClusterNotReachable"), Link::Unreachable);
    check_link(("Unknown", "AgentSilent"), Link::Unreachable);
    check_link(("Unknown", "Connecting"), Link::Unknown);
    check_link(("False", "CredentialsRefused"), Link::NotReady);
    check_link(("False", "ClusterNotReady"), Link::NotReady);
}

#[test]
fn only_an_agent_on_the_nodes_proves_life_without_the_api_server() {
    let link = |ready, mode, agent: Value| {
        let mut eu = cluster("eu", ready);
        eu.spec.sync_mode = mode;
        eu.status.agent = serde_json::from_value(agent).unwrap();
        observed_cluster(0, 0, &eu, PeerState::Unobserved).link
    };
    let away = ("False", "ClusterNotReachable");
    let in_pod = || json!({"inPod": true});
    assert_eq!(link(away, fleet::SyncMode::Pull, in_pod()), Link::NotReady);
    let of_an_earlier_release = json!({"hasEphemeralState": true});
    assert_eq!(link(away, fleet::SyncMode::Pull, of_an_earlier_release), Link::NotReady);
    let outside = json!({"takeoverSeconds": 30});
    assert_eq!(link(away, fleet::SyncMode::Pull, outside), Link::Unreachable);
    assert_eq!(link(away, fleet::SyncMode::Push, in_pod()), Link::Unreachable);
    let silent = ("Unknown", "AgentSilent");
    assert_eq!(link(silent, fleet::SyncMode::Pull, in_pod()), Link::Unreachable);
}

#[test]
fn annotation_sets_the_time_until_a_cluster_is_dead() {
    let mut eu = cluster("eu", ("False", "ClusterNotReachable"));
    let mut limit = |value: &str| {
        eu.metadata.annotations.insert("kogge.dev/dead-after".into(), value.into());
        observed_cluster(0, 0, &eu, PeerState::Unobserved).dead_after
    };
    assert_eq!(limit("10s"), Some(10_000));
    assert!(limit("never").is_some_and(|it| it > 1_000_000_000_000));
    assert_eq!(limit("soon"), None);
}

#[test]
fn restarted_hub_counts_silence_from_its_start() {
    let mut eu = cluster("eu", ("False", "ClusterNotReachable"));
    eu.spec.taints = vec![fleet::Taint {
        key: "cluster.karmada.io/unreachable".into(),
        effect: "NoSchedule".into(),
        time_added: Some(NOON),
        ..fleet::Taint::default()
    }];
    let noon = NOON.as_millisecond();
    assert_eq!(observed_cluster(noon + 9_000, noon - 5, &eu, PeerState::Unobserved).since, noon);
    assert_eq!(
        observed_cluster(noon + 9_000, noon + 5, &eu, PeerState::Unobserved).since,
        noon + 5
    );
}

fn dead_for_ten_seconds() -> Cause {
    Cause { failed: Failed::Cluster, why: "10 s after eu was dead".to_owned() }
}

/// Applies a plan's effects to the cluster. Returns the reasons of its events.
fn play(cluster: &mut fleet::Cluster, effects: Vec<Effect>) -> Vec<&'static str> {
    let mut reasons = Vec::new();
    for effect in effects {
        match effect {
            Effect::SetTaints(taints, _) => cluster.spec.taints = taints,
            Effect::SetConditions(conditions) => cluster.status.conditions = conditions,
            Effect::RemoveApproval => drop(cluster.metadata.annotations.remove(APPROVE_FAILOVER)),
            Effect::RecordEvent { reason, .. } => reasons.push(reason),
        }
    }
    reasons
}

fn assessment(health: ClusterHealth, held: Option<Guard>, approved: bool) -> Assessment {
    Assessment { health, taints: Vec::new(), held, approved, dead_at: None }
}

#[test]
fn each_change_of_an_outage_is_one_event() {
    let mut eu = cluster("eu", ("False", "ClusterNotReachable"));
    let dead = || ClusterHealth::Dead {
        since: 0,
        by: DeclaredBy::Observers(vec!["us".into(), "asia".into()]),
    };
    let guard = Some(Guard::Majority { failed: 2, total: 3 });
    let mut run = |assessment: &Assessment| {
        let effects = reflect(NOON, &eu, assessment, None);
        play(&mut eu, effects)
    };
    assert_eq!(run(&assessment(dead(), guard, false)), ["ClusterDead", "FailoverHeld"]);
    assert!(run(&assessment(dead(), guard, false)).is_empty());
    assert_eq!(run(&assessment(dead(), None, true)), ["FailoverReleased"]);
    let back = assessment(ClusterHealth::Healthy { since: 0 }, None, false);
    assert_eq!(run(&back), ["ClusterBack"]);
    assert!(run(&back).is_empty());
    let message = |kind| find_condition(&eu.status.conditions, kind).map(|it| it.message.clone());
    assert_eq!(
        message("Dead").as_deref(),
        Some("eu answers again; workloads that left it may return later")
    );
}

#[test]
fn held_cluster_names_the_command() {
    let eu = cluster("eu", ("False", "ClusterNotReachable"));
    let dead = ClusterHealth::Dead { since: 0, by: DeclaredBy::Hub };
    let held = assessment(dead, Some(Guard::Majority { failed: 2, total: 3 }), false);
    let effects = reflect(NOON, &eu, &held, None);
    let messages: Vec<&str> = effects
        .iter()
        .filter_map(|it| match it {
            Effect::RecordEvent { message, .. } => Some(message.as_str()),
            _ => None,
        })
        .collect();
    insta::assert_snapshot!(messages.join("\n"), @r"
    eu was declared dead by the hub alone, which could not reach it
    workloads stay on eu: 2 of 3 clusters have failed, which suggests a network fault; to move them anyway, run: kogge failover approve eu
    ");
}

fn binding(spec: &Value) -> ResourceBinding {
    serde_json::from_value(json!({"metadata": {"generation": 2}, "spec": spec})).expect("a binding")
}

fn two() -> Value {
    json!({
        "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "clusters": [{"name": "eu", "replicas": 2}, {"name": "us", "replicas": 1}],
        "failover": {"cluster": {"purgeMode": "Immediately", "statePreservation": {"rules": [
            {"aliasLabelName": "resume-from", "jsonPath": "{.point}"},
            {"aliasLabelName": "gone", "jsonPath": "{.nope}"}]}}},
    })
}

#[test]
fn task_has_karmadas_fields_and_the_preserved_state() {
    let last = json!({"point": 7});
    let task = eviction_task(NOON, &binding(&two()), "eu", &dead_for_ten_seconds(), Some(&last));
    let task = serde_json::to_string_pretty(&task).expect("JSON");
    insta::assert_snapshot!(task, @r#"
    {
      "fromCluster": "eu",
      "purgeMode": "Directly",
      "replicas": 2,
      "reason": "TaintUntolerated",
      "message": "10 s after eu was dead; some of its state was not preserved: {.nope} is not in its status",
      "producer": "TaintManager",
      "creationTimestamp": "2025-06-15T15:06:40Z",
      "preservedLabelState": {
        "resume-from": "7"
      },
      "clustersBeforeFailover": [
        "eu",
        "us"
      ]
    }
    "#);
}

#[track_caller]
fn check_placed(template: &Value, data: bool, finished: bool) {
    let got = placed("x".into(), template, &binding(&two()), BTreeMap::new());
    assert_eq!((got.keeps_data, got.finished), (data, finished));
}

#[test]
fn volumes_and_finished_jobs_are_recognized() {
    check_placed(&json!({"kind": "Deployment"}), false, false);
    check_placed(&json!({"kind": "PersistentVolumeClaim"}), true, false);
    check_placed(&json!({"apiVersion": "example.com/v1", "kind": "Database"}), true, false);
    check_placed(
        &json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"volumeClaimTemplates": [{}]}}),
        true,
        false,
    );
    let volume = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    let mounts = json!({"kind": "Deployment", "spec": {"template": {"spec": {"volumes": volume}}}});
    check_placed(&mounts, true, false);
    let ended = json!({"conditions": [{"type": "Complete", "status": "True"}]});
    check_placed(&json!({"kind": "Job", "status": ended}), false, true);
    assert!(
        placed("x".into(), &Value::Null, &binding(&two()), BTreeMap::new()).behaviour.is_some()
    );
}

#[test]
fn binding_is_healthy_when_all_clusters_report_its_newest_decision() {
    let healthy = |generation: i64, applied: bool| {
        let item =
            |name: &str| json!({"clusterName": name, "applied": applied, "health": "Healthy"});
        let mut it = json!({"metadata": {"generation": 2}, "spec": two()});
        it["status"] = json!({"schedulerObservedGeneration": generation,
            "aggregatedStatus": [item("eu"), item("us")]});
        let it: ResourceBinding = serde_json::from_value(it).expect("a binding");
        placed("x".into(), &Value::Null, &it, BTreeMap::new()).healthy
    };
    assert!(healthy(2, true));
    assert!(!healthy(1, true) && !healthy(2, false));
}

#[test]
fn description_has_a_line_for_each_cluster() {
    let mut task = eviction_task(NOON, &binding(&two()), "eu", &dead_for_ten_seconds(), None);
    task.purge_mode = "Gracefully".into();
    task.message = "10 s after eu was dead".into();
    let waits = MoveStatus::TaintTolerated {
        taint: "cluster.karmada.io/unreachable:NoExecute".into(),
        until: NOON.as_millisecond(),
    };
    let description = describe(
        &[("eu", &MoveStatus::Moved), ("us", &waits)],
        &kogge_api::work::BindingSpec { graceful_eviction_tasks: vec![task], ..Default::default() },
    );
    assert_eq!((description.done, description.reason.as_str()), (false, "TolerationRuns"));
    insta::assert_snapshot!(description.message(), @r"
    eu: it was moved away 10 s after eu was dead; the old copy is still there
    us: it stays while the taint cluster.karmada.io/unreachable:NoExecute is tolerated, until 2025-06-15T15:06:40Z
    ");
}

proptest! {
    /// A second run has no effects.
    #[test]
    fn plan_settles_in_one_round(
        ready in 0..5_usize, peer_state in 0..3, approve in any::<bool>(), others in 0..4_usize,
    ) {
        let states = [
            ("True", "ClusterReady"), ("False", "ClusterNotReachable"), ("Unknown", "AgentSilent"),
            ("Unknown", "Connecting"), ("False", "CredentialsRefused"),
        ];
        let mut eu = cluster("eu", states[ready]);
        if approve {
            eu.metadata.annotations.insert(APPROVE_FAILOVER.into(), "true".into());
        }
        let peer_state = match peer_state {
            0 => PeerState::Unobserved,
            1 => PeerState::Alive,
            _ => PeerState::Dead { since: NOON.as_millisecond(), observers: vec!["us".into()] },
        };
        let now = NOON.as_millisecond();
        let mut run = || {
            let well = (0..others).map(|it| observed_cluster(now, 0, &cluster(&format!("c{it}"), states[0]), PeerState::Unobserved));
            let members: Vec<_> = well.chain([observed_cluster(now, 0, &eu, peer_state.clone())]).collect();
            let fleet = assess(now, &members, false, &Settings::default());
            let effects = reflect(NOON, &eu, &fleet.clusters["eu"], None);
            let count = effects.len();
            play(&mut eu, effects);
            count
        };
        run();
        prop_assert_eq!(run(), 0);
    }
}

#[test]
fn guard_is_read_from_the_condition() {
    let mut eu = cluster("eu", ("False", "ClusterNotReachable"));
    let mut held = |reason: &str| {
        let condition = kogge_api::Condition::new("FailoverHeld", true, reason, "");
        set_condition(&mut eu.status.conditions, condition, NOON);
        observed_cluster(0, 0, &eu, PeerState::Unobserved).held
    };
    assert_eq!(held("MajorityGone"), Some(HoldReason::Majority));
    assert_eq!(held("HubCutOff"), Some(HoldReason::CutOff));
}
