use std::{collections::BTreeMap, sync::Arc};

use kogge_api::work::ResourceBinding;
use kogge_model::well_known::CLUSTER_POLICY_NAME;
use kogge_placement::Cluster;
use serde_json::json;

use super::{
    super::{
        observed::{Moving, Replicas},
        place::could_leave,
    },
    *,
};

fn typed(binding: Value) -> ResourceBinding {
    serde_json::from_value(binding).unwrap()
}

fn seen(binding: Option<Value>) -> Observed {
    let template = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop", "uid": "u"}, "spec": {"replicas": 2}});
    let policy = Policy {
        namespace: None,
        name: "all".into(),
        spec: serde_json::from_value(json!({"placement": {"clusterAffinity": {}}}))
            .unwrap_or_default(),
    };
    Observed {
        is_narrowed: false,
        quota: None,
        template: Some(template),
        policy: Some(policy),
        passed_over: None,
        clusters: Arc::default(),
        available_replicas: BTreeMap::new(),
        replicas: Replicas::default(),
        binding: binding.map(typed),
        peers: Arc::default(),
        closed: BTreeMap::new(),
        moving: Moving::default(),
    }
}

#[test]
fn unchanged_binding_is_not_written_again() {
    let plan = decide(&seen(None));
    let Some(Effect::CreateBinding { annotations, spec }) = plan.effects.first() else {
        panic!("{plan:?}");
    };
    assert_eq!(json!(spec)["placement"], json!({"clusterAffinity": {}}));
    let stored = json!({"metadata": {"annotations": annotations}, "spec": spec});
    let writes = |plan: &Plan| {
        plan.effects.iter().filter(|it| !matches!(it, Effect::RecordEvent { .. })).count()
    };
    assert_eq!(writes(&decide(&seen(Some(stored.clone())))), 0);
    let mut other = stored;
    other["spec"]["replicas"] = 3.into();
    assert_eq!(writes(&decide(&seen(Some(other)))), 1);
}

fn placed(on: &[&str]) -> Value {
    let clusters: Vec<Value> = on.iter().map(|it| json!({"name": it, "replicas": 2})).collect();
    json!({"metadata": {}, "spec": {"clusters": clusters}})
}

/// The plan must write no binding.
#[track_caller]
fn check_kept(seen: &Observed, scheduled: bool, reason: &str, parts: &[&str]) {
    let plan = decide(seen);
    assert!(plan.effects.iter().all(|it| matches!(it, Effect::RecordEvent { .. })), "{plan:?}");
    let decision = plan.decision.expect("a decision");
    assert_eq!((decision.scheduled, decision.reason.as_str()), (scheduled, reason));
    for it in parts {
        assert!(decision.message.contains(it), "{} lacks {it}", decision.message);
    }
}

#[test]
fn unselected_template_stays_on_its_clusters() {
    let mut unselected = Observed { policy: None, ..seen(Some(placed(&["eu", "us"]))) };
    let parts = ["on eu, us", "delete the object"];
    check_kept(&unselected, true, "PolicyGone", &parts);
    if let Some(binding) = &mut unselected.binding {
        binding.status.conditions = vec![kogge_api::Condition::new("Scheduled", false, "", "")];
    }
    check_kept(&unselected, false, "PolicyGone", &parts);
    let nowhere = Observed { policy: None, ..seen(None) };
    assert_eq!(decide(&nowhere), Plan::default());
}

#[test]
fn unselected_template_moves_off_a_leaving_cluster() {
    let cluster = |name: &str, deleting| Cluster {
        name: name.into(),
        ready: true,
        deleting,
        ..Cluster::default()
    };
    let mut binding = placed(&["eu"]);
    binding["metadata"]["annotations"] = json!({ CLUSTER_POLICY_NAME: "all" });
    binding["spec"]["placement"] = json!({"clusterAffinity": {"clusterNames": ["eu", "us"]}});
    let mut seen = Observed { policy: None, ..seen(Some(binding)) };
    let moved_to = |seen: &Observed| -> Vec<String> {
        let plan = decide(seen);
        let spec = plan.effects.iter().find_map(|it| match it {
            Effect::UpdateBinding { spec, .. } => Some(spec.clone()),
            _ => None,
        });
        spec.into_iter().flat_map(templates::clusters).collect()
    };
    let clusters = |leaves| Arc::new(vec![cluster("eu", leaves), cluster("us", false)]);
    seen.clusters = clusters(false);
    assert_eq!(moved_to(&seen), [""; 0]);
    seen.clusters = clusters(true);
    assert_eq!(moved_to(&seen), ["us"]);
    // Without another cluster it stays, and the leaving cluster waits.
    seen.clusters = Arc::new(vec![cluster("eu", true), cluster("cn", false)]);
    assert_eq!(moved_to(&seen), [""; 0]);
}

#[test]
fn binding_is_deleted_with_its_template() {
    let deleted = Observed { template: None, ..seen(Some(placed(&["eu"]))) };
    assert_eq!(decide(&deleted).effects, [Effect::DeleteBinding]);
    let both = Observed { policy: None, ..deleted };
    assert_eq!(decide(&both).effects, [Effect::DeleteBinding]);
}

#[test]
fn policy_with_unsupported_suspension_places_nothing() {
    let withheld = |binding: Option<Value>| {
        let mut seen = seen(binding);
        if let Some(policy) = &mut seen.policy {
            policy.spec.suspension = serde_json::from_value(json!({"scheduling": true})).unwrap();
        }
        seen.clusters =
            Arc::new(vec![Cluster { name: "eu".into(), ready: true, ..Cluster::default() }]);
        seen
    };
    let parts = ["spec.suspension.scheduling"];
    check_kept(&withheld(Some(placed(&["us"]))), false, "Unsupported", &parts);
    let plan = decide(&withheld(None));
    let Some(Effect::CreateBinding { spec, .. }) = plan.effects.first() else {
        panic!("{plan:?}");
    };
    assert_eq!(spec.clusters, []);
}

/// A Deployment of two replicas, divided, with all of them on `eu`, which failed.
fn failed(others: &[&str]) -> Observed {
    let mut seen = seen(Some(json!({"metadata": {}, "spec": {
        "clusters": [{"name": "eu", "replicas": 2}],
        "gracefulEvictionTasks": [{"fromCluster": "eu", "purgeMode": "Gracefully",
            "message": "10 s after eu was dead"}]}})));
    let cluster = |it: &&str| Cluster { name: (*it).into(), ready: true, ..Cluster::default() };
    let mut clusters: Vec<Cluster> = others.iter().map(cluster).collect();
    clusters.push(Cluster { name: "eu".into(), ..Cluster::default() });
    seen.clusters = Arc::new(clusters);
    if let Some(policy) = &mut seen.policy {
        policy.spec.placement.replica_scheduling =
            Some(kogge_api::policy::ReplicaScheduling::default());
    }
    seen
}

#[test]
fn template_leaves_a_failed_cluster_in_one_write_with_an_event() {
    let plan = decide(&failed(&["us"]));
    let Some(Effect::UpdateBinding { spec, .. }) = plan.effects.first() else { panic!("{plan:?}") };
    assert_eq!(json!(spec)["clusters"], json!([{"name": "us", "replicas": 2}]));
    assert_eq!(json!(spec)["gracefulEvictionTasks"][0]["fromCluster"], "eu");
    let moved = "moved from eu to us (+2) 10 s after eu was dead".to_owned();
    assert_eq!(
        plan.effects.last(),
        Some(&Effect::RecordMove { is_drain: false, from: "eu".into(), message: moved })
    );
    let message = plan.decision.map(|it| it.message).unwrap_or_default();
    assert!(
        message.contains("not on eu: the workload was moved away 10 s after eu was dead"),
        "{message}"
    );
}

#[test]
fn template_without_another_cluster_stays() {
    let plan = decide(&failed(&[]));
    let Some(Effect::UpdateBinding { spec, .. }) = plan.effects.first() else { panic!("{plan:?}") };
    assert_eq!(json!(spec)["clusters"], json!([{"name": "eu", "replicas": 2}]));
    let has_moved = plan.effects.iter().any(|it| matches!(it, Effect::RecordMove { .. }));
    assert!(!has_moved, "{plan:?}");
}

#[track_caller]
fn check_elsewhere(seen: &Observed, want: Result<(), &str>) {
    let got = could_leave(seen, &["eu".to_owned()].into());
    match want {
        Ok(()) => assert!(got.is_ok(), "{got:?}"),
        Err(parts) => assert!(got.as_ref().is_err_and(|it| it.contains(parts)), "{got:?}"),
    }
}

#[test]
fn duplicated_template_moves_only_to_a_cluster_without_a_copy() {
    check_elsewhere(&failed(&["us"]), Ok(()));
    check_elsewhere(&failed(&[]), Err("0/1 clusters are available"));
    let mut duplicated = failed(&["us"]);
    if let Some(policy) = &mut duplicated.policy {
        policy.spec.placement.replica_scheduling = None;
    }
    check_elsewhere(&duplicated, Ok(()));
    if let Some(binding) = &mut duplicated.binding {
        binding.spec.clusters =
            typed(json!({"spec": {"clusters": [{"name": "eu"}, {"name": "us"}]}})).spec.clusters;
    }
    check_elsewhere(&duplicated, Err("it already runs on every other cluster"));
    let unselected = Observed { policy: None, ..failed(&["us"]) };
    check_elsewhere(&unselected, Err("no policy selects it"));
}

#[test]
fn job_or_pod_that_has_ended_gets_no_new_cluster() {
    let cluster = |name: &str| Cluster { name: name.into(), ready: true, ..Cluster::default() };
    let job = |end: &str| json!({"conditions": [{"type": end, "status": "True"}]});
    for (version, kind, status, want) in [
        ("batch/v1", "Job", job("Complete"), vec!["eu"]),
        ("batch/v1", "Job", job("Failed"), vec!["eu"]),
        ("batch/v1", "Job", job("Suspended"), vec!["eu", "us"]),
        ("v1", "Pod", json!({"phase": "Succeeded"}), vec!["eu"]),
    ] {
        let mut seen = seen(Some(placed(&["eu"])));
        seen.clusters = Arc::new(vec![cluster("eu"), cluster("us")]);
        seen.template = Some(json!({"apiVersion": version, "kind": kind, "status": status,
            "metadata": {"name": "once"}, "spec": {"restartPolicy": "Never"}}));
        let plan = decide(&seen);
        let Some(Effect::UpdateBinding { annotations, spec }) = plan.effects.first() else {
            panic!("{plan:?}");
        };
        seen.binding = Some(typed(json!({"metadata": {"annotations": annotations}, "spec": spec})));
        assert_eq!(previous(seen.binding.as_ref()).into_keys().collect::<Vec<_>>(), want);
        let why = if want.len() == 1 { "not on us: the object has ended" } else { "" };
        check_kept(&seen, true, "Success", &[why]);
    }
}
