use jiff::Timestamp;
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use crate::{Observed, VolumeClaim, explain::explain, text::text, volume_claims};

fn observed(mut binding: Value) -> Observed {
    if let Some(fields) = binding.as_object_mut() {
        fields.entry("spec").or_insert(json!({}));
    }
    Observed {
        key: ObjectKey::new("apps", "Deployment", "shop", "web"),
        may_run: true,
        object: json!({}),
        source: Value::Null,
        binding,
        clusters: Vec::new(),
        volume_claims: Vec::new(),
        decisions: Vec::new(),
        events: Vec::new(),
    }
}

fn now() -> Timestamp {
    "2026-01-01T00:01:30Z".parse().unwrap()
}

fn explained(observed: &Observed) -> String {
    text(&explain(observed, now()), now())
}

fn event(reason: &str, message: &str) -> Value {
    json!({"reason": reason, "message": message, "lastTimestamp": "2026-01-01T00:00:00Z"})
}

/// Returns a placed binding with these conditions and items.
fn placed(conditions: &Value, items: &Value) -> Value {
    let mut all =
        vec![json!({"type": "Scheduled", "status": "True", "message": "policy chose all"})];
    all.extend(conditions.as_array().cloned().unwrap_or_default());
    json!({"status": {"conditions": all, "aggregatedStatus": items}})
}

fn item(cluster: &str, state: &str, message: &str, status: &Value) -> Value {
    let health = if state == "Failed" { "Unhealthy" } else { "Healthy" };
    json!({"clusterName": cluster, "applied": true, "state": state, "health": health,
        "appliedMessage": message, "status": status})
}

#[test]
fn healthy_object_has_a_short_explanation() {
    let decided = "ClusterPropagationPolicy all: placed on 2 of 2 clusters: eu 2, us 1";
    let mut it = observed(json!({"status": {
        "conditions": [
            {"type": "Scheduled", "status": "True", "message": decided},
            {"type": "FullyApplied", "status": "True"}],
        "aggregatedStatus": [
            item("eu", "Current", "", &json!({"replicas": 2, "readyReplicas": 2})),
            item("us", "Current", "", &json!({"replicas": 1, "readyReplicas": 1}))]}}));
    it.events = vec![event("DriftHealed", "on eu"), event("DriftHealed", "on us")];
    it.source = json!({"metadata": {"name": "shop", "namespace": "kogge-system"}, "spec": {},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is healthy on 2 of 2 clusters
      from    Kustomization kogge-system/shop
      placed  ClusterPropagationPolicy all: placed on 2 of 2 clusters: eu 2, us 1
      eu      healthy, 2 of 2 ready
      us      healthy, 1 of 1 ready
      event   90s ago  DriftHealed: on eu
    ");
}

#[test]
fn rollout_is_not_a_problem() {
    let late = json!([{"type": "FullyApplied", "status": "False", "reason": "FullyAppliedFailed",
        "message": "applied on 1 of 2 clusters, not yet on us",
        "lastTransitionTime": "2026-01-01T00:01:29Z"}]);
    let mut us = item("us", "InProgress", "no answer yet", &json!({}));
    us["applied"] = false.into();
    let eu = item("eu", "InProgress", "10 of 20 updated", &json!({"replicas": 20}));
    let mut it = observed(placed(&late, &json!([eu, us])));
    it.object = json!({"metadata": {"generation": 2}, "spec": {"replicas": 40}, "status": {
        "observedGeneration": 2, "updatedReplicas": 10, "availableReplicas": 38,
        "conditions": [{"type": "Available", "status": "False", "message": "m"}]}});
    it.events = vec![event("ScheduleBindingFailed", "no cluster fits"), event("Conflict", "on eu")];
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is rolling out, 10 of 40
      placed  policy chose all
      eu      rolling out, 10 of 20 updated
      us      not applied: no answer yet
    ");
}

#[test]
fn waiting_pods_have_the_answer_of_the_autoscaler() {
    let eu = item("eu", "InProgress", "48 of 60 available", &json!({"replicas": 60}));
    let mut it = observed(placed(&json!([]), &json!([eu])));
    it.object = json!({"spec": {"replicas": 60},
        "status": {"updatedReplicas": 60, "availableReplicas": 48}});
    let pods = json!({"namespace": "shop", "kind": "ReplicaSet", "name": "web-5d9c7", "count": 12,
        "message": "no node is added: the cluster has reached maxPods 50"});
    let decisions = json!([{"cluster": "eu", "decisions": {"pods": [pods]}}]);
    it.decisions = serde_json::from_value(decisions).unwrap();
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is rolling out, 48 of 60
      placed  policy chose all
      eu      rolling out, 48 of 60 available
      nodes   eu: 12 pods: no node is added: the cluster has reached maxPods 50
    ");
}

#[test]
fn missing_change_is_shown_with_its_age() {
    let late = json!([{"type": "FullyApplied", "status": "False", "reason": "FullyAppliedFailed",
        "message": "applied on 1 of 2 clusters, not yet on us",
        "lastTransitionTime": "2026-01-01T00:00:50Z"}]);
    let pods = json!({"replicas": 1, "readyReplicas": 1});
    let mut us = item("us", "Unknown", "timed out", &pods);
    us["applied"] = false.into();
    let it = observed(placed(&late, &json!([item("eu", "Current", "", &pods), us])));
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is not applied on 1 of 2 clusters for 40 s
      placed  policy chose all
      eu      healthy, 1 of 1 ready
      us      not applied, 1 of 1 ready: timed out
    ");
}

#[test]
fn problems_and_unbound_volume_claims_are_listed() {
    let mut it = observed(json!({"status": {
        "conditions": [
            {"type": "Scheduled", "status": "True",
             "message": "policy shop/all chose eu, us\nnot on asia: excluded"},
            {"type": "FullyApplied", "status": "True"}],
        "aggregatedStatus": [
            item("eu", "Failed", "too slow", &json!({"replicas": 1})),
            item("us", "Unknown", "the cluster cannot be reached", &json!({"replicas": 1}))]}}));
    it.object = json!({"status": {"conditions": [
        {"type": "Available", "status": "False", "reason": "MinimumReplicasUnavailable",
         "message": "available on 0 of 2 clusters"}]}});
    it.volume_claims = vec![VolumeClaim {
        name: "data".into(),
        binding: json!({"spec": {}, "status": {"aggregatedStatus": [
            {"clusterName": "eu", "health": "Unhealthy",
             "appliedMessage": "no volume is bound yet"}]}}),
    }];
    it.source = json!({"metadata": {"name": "shop", "namespace": "kogge-system"}, "spec": {},
        "status": {"conditions": [{"type": "Ready", "status": "False",
            "reason": "BuildFailed", "message": "web.yaml:3: unclosed bracket '{'"}]}});
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is healthy on 0 of 2 clusters
      from     Kustomization kogge-system/shop
      placed   policy shop/all chose eu, us
               not on asia: excluded
      eu       unhealthy, 0 of 1 ready: too slow
      us       unknown, 0 of 1 ready: the cluster cannot be reached
      waiting  persistentvolumeclaim/data: no volume is bound yet on eu
      wrong    Kustomization kogge-system/shop: Ready is False: web.yaml:3: unclosed bracket '{' (BuildFailed)
               Available is False: available on 0 of 2 clusters (MinimumReplicasUnavailable)
    ");
}

#[test]
fn failover_is_shown_with_its_reason() {
    let moved = json!([{"type": "Failover", "status": "True", "reason": "Moved",
        "message": "eu: it was moved away 10 s after eu was declared dead"}]);
    let mut it = observed(placed(&moved, &json!([item("us", "Current", "", &json!({}))])));
    it.events = vec![event("FailedOver", "moved from eu to us (+2)")];
    insta::assert_snapshot!(explained(&it), @r"
    deployment.apps/web -n shop is healthy on 1 of 1 cluster
      placed    policy chose all
      failover  eu: it was moved away 10 s after eu was declared dead
      us        healthy
      event     90s ago  FailedOver: moved from eu to us (+2)
    ");
}

#[test]
fn unplaced_object_is_explained() {
    insta::assert_snapshot!(explained(&observed(Value::Null)), @r"
    deployment.apps/web -n shop runs nowhere
      placed  nowhere: no PropagationPolicy or ClusterPropagationPolicy selects it
    ");
    let nowhere = json!({"status": {"conditions": [
        {"type": "Scheduled", "status": "False", "reason": "NoClusterFit",
         "message": "PropagationPolicy shop/all: no cluster fits\nnot on eu: taint a=b"},
        {"type": "FullyApplied", "status": "Unknown", "reason": "NoCluster",
         "message": "no cluster is chosen"}]}});
    insta::assert_snapshot!(explained(&observed(nowhere)), @r"
    deployment.apps/web -n shop runs nowhere
      placed  nowhere (NoClusterFit): PropagationPolicy shop/all: no cluster fits
              not on eu: taint a=b
    ");
    let own = Observed { may_run: false, ..observed(Value::Null) };
    insta::assert_snapshot!(explained(&own), @r"
    deployment.apps/web -n shop configures the hub
      placed  on no cluster, regardless of policies
    ");
}

#[test]
fn unreadable_binding_gives_an_unknown_state() {
    let odd = json!({"apiVersion": "work.karmada.io/v1alpha2", "kind": "ResourceBinding",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"clusters": 1}});
    insta::assert_snapshot!(explained(&observed(odd)), @r"
    deployment.apps/web -n shop is in an unknown state
      placed  unknown, since its binding cannot be read
      wrong   could not read resourcebinding.work.karmada.io/web -n shop: invalid type: integer `1`, expected a sequence
    ");
}

/// Explains a Cluster with these conditions: type, status, reason and message.
fn explained_cluster(conditions: &[[&str; 4]]) -> String {
    let condition = |[kind, status, reason, message]: &[&str; 4]| json!({"type": kind, "status": status, "reason": reason, "message": message});
    let conditions: Vec<Value> = conditions.iter().map(condition).collect();
    let object = json!({"spec": {}, "status": {"conditions": conditions}});
    explained(&Observed {
        key: ObjectKey::new("cluster.karmada.io", "Cluster", "", "eu"),
        may_run: false,
        clusters: vec![object.clone()],
        object,
        ..observed(Value::Null)
    })
}

#[test]
fn cluster_is_explained_by_its_conditions() {
    let ready = ["Ready", "True", "ClusterReady", "the cluster answers and is in sync"];
    let over = ["DeletionsHeld", "False", "NothingHeld", ""];
    let back = ["Dead", "False", "ClusterBack", "eu answers again"];
    let healthy = explained_cluster(&[ready, over, back]);
    assert_eq!(healthy, "cluster.cluster.karmada.io/eu is ready\n");
    let held = ["DeletionsHeld", "True", "WaitsForApproval", "20 of 30 objects would be deleted"];
    let relayed = ["Connected", "False", "ThroughMember", "member us relays the traffic"];
    insta::assert_snapshot!(explained_cluster(&[ready, relayed, held]), @r"
    cluster.cluster.karmada.io/eu is ready
      route  member us relays the traffic
      wrong  DeletionsHeld is True: 20 of 30 objects would be deleted (WaitsForApproval)
    ");
    let silent = ["Ready", "Unknown", "AgentSilent", "its agent last contacted the hub at noon"];
    let disconnected = ["Connected", "Unknown", "Silent", "its agent is silent"];
    let dead = ["Dead", "True", "DeclaredByObservers", "eu was declared dead by us"];
    insta::assert_snapshot!(explained_cluster(&[silent, disconnected, dead]), @r"
    cluster.cluster.karmada.io/eu is in an unknown state
      wrong  Ready is Unknown: its agent last contacted the hub at noon (AgentSilent)
             Dead is True: eu was declared dead by us (DeclaredByObservers)
    ");
    let refused = ["Ready", "False", "CredentialsRefused", "the credentials were refused"];
    insta::assert_snapshot!(explained_cluster(&[refused]), @r"
    cluster.cluster.karmada.io/eu is not ready
      wrong  Ready is False: the credentials were refused (CredentialsRefused)
    ");
}

/// Checks the first line, without the object's name.
#[track_caller]
fn check(kind: &str, items: &[Value], want: &str) {
    let mut it = observed(placed(&json!([]), &items.into()));
    it.key.kind = kind.to_owned();
    assert_eq!(explain(&it, now()).summary, want);
}

#[test]
fn summary_depends_on_the_kind() {
    let mut settings = item("eu", "Current", "", &Value::Null);
    settings.as_object_mut().unwrap().remove("status");
    check("ConfigMap", &[settings.clone(), settings], "is applied on 2 of 2 clusters");
    let job = |state| item("eu", state, "", &json!({"succeeded": 1}));
    check("Job", &[job("Current")], "is complete on 1 of 1 cluster");
    check("Job", &[job("InProgress"), job("Current")], "is running on 1 of 2 clusters");
    let claim = item("eu", "InProgress", "no volume is bound yet", &json!({"phase": "Pending"}));
    check("PersistentVolumeClaim", &[claim], "is pending on 1 of 1 cluster");
    // An older hub has no field `state`.
    let mut old = item("eu", "", "", &json!({"replicas": 1}));
    check("Deployment", &[old.clone()], "is healthy on 1 of 1 cluster");
    old["health"] = "Unhealthy".into();
    check("Deployment", &[old], "is unhealthy on 1 of 1 cluster");
}

#[test]
fn job_has_failed_only_after_its_end() {
    let ended = json!({"conditions": [{"type": "Failed", "status": "True"}]});
    check("Job", &[item("eu", "Failed", "", &ended)], "has failed on 1 of 1 cluster");
    let crashing = item("eu", "Failed", "", &json!({"active": 1}));
    check("Job", &[crashing], "is unhealthy on 1 of 1 cluster");
}

#[test]
fn dependency_is_placed_with_its_workloads() {
    let on = |names: &[&str]| names.iter().map(|it| json!({"name": it})).collect::<Value>();
    let by = |version: &str, kind: &str, name: &str, clusters: &[&str]| json!({"resource": {"apiVersion": version, "kind": kind, "name": name}, "clusters": on(clusters)});
    let all =
        [by("apps/v1", "Deployment", "web", &["eu", "us"]), by("batch/v1", "Job", "seed", &["eu"])];
    let spec = json!({"clusters": on(&["eu", "us"]), "requiredBy": all, "preserveResourcesOnDeletion": false});
    let mut it = observed(json!({"spec": spec}));
    it.key = ObjectKey::new("", "Secret", "shop", "db");
    insta::assert_snapshot!(explained(&it), @r"
    secret/db -n shop is placed with the workloads that need it
      placed  with deployment.apps/web on eu, us
              with job.batch/seed on eu
    ");
    it.binding["spec"]["requiredBy"] = json!([]);
    assert!(explained(&it).contains("stays on eu, us, although no workload needs it"));
}

#[test]
fn json_has_the_documented_fields() {
    let pods = json!({"replicas": 2, "readyReplicas": 2});
    let mut it = observed(placed(&json!([]), &json!([item("eu", "Current", "", &pods)])));
    it.events = vec![event("DriftHealed", "on eu: deleted")];
    let got = serde_json::to_string_pretty(&explain(&it, now())).unwrap();
    insta::assert_snapshot!(got, @r#"
    {
      "object": "deployment.apps/web",
      "namespace": "shop",
      "state": "Healthy",
      "summary": "is healthy on 1 of 1 cluster",
      "placed": "policy chose all",
      "clusters": [
        {
          "name": "eu",
          "state": "Healthy",
          "applied": true,
          "ready": 2,
          "replicas": 2
        }
      ],
      "events": [
        {
          "time": "2026-01-01T00:00:00Z",
          "type": "",
          "reason": "DriftHealed",
          "message": "on eu: deleted"
        }
      ]
    }
    "#);
}

#[test]
fn volume_claims_are_read_from_the_pod_template() {
    let workload = json!({"spec": {"template": {"spec": {"volumes": [
        {"name": "tmp", "emptyDir": {}},
        {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}}}});
    assert_eq!(volume_claims(&workload), ["data"]);
    assert!(volume_claims(&json!({})).is_empty());
}

#[test]
fn release_for_the_fleet_runs_where_its_templates_run() {
    let binding = |kind: &str, items: Value| {
        let resource =
            json!({"apiVersion": "v1", "kind": kind, "namespace": "shop", "name": "web"});
        let spec = json!({"resource": resource, "clusters": [{"name": "eu"}]});
        kogge_api::read(&json!({"spec": spec, "status": {"aggregatedStatus": items}})).unwrap()
    };
    let applied = |cluster| item(cluster, "Current", "", &Value::Null);
    let pods =
        [item("eu", "Current", "", &json!({})), item("us", "Failed", "it crashes", &json!({}))];
    let bindings =
        [binding("ConfigMap", json!([applied("eu"), applied("us")])), binding("Pod", json!(pods))];
    let key = kogge_api::kind::HELM_RELEASE.key("shop", "books");
    let release = Observed { key, may_run: false, ..observed(Value::Null) };
    insta::assert_snapshot!(text(&crate::explain_owner(&release, &bindings, now()), now()), @r"
    helmrelease.helm.toolkit.fluxcd.io/books -n shop is unhealthy on 1 of 2 clusters
      placed  as templates: policies place 2 objects
      eu      healthy
      us      unhealthy: pod/web -n shop: it crashes
    ");
}

#[test]
fn wait_for_a_stage_is_not_wrong() {
    let wrong = |reason: &str| {
        let conditions = json!([{"type": "FullyApplied", "status": "False", "reason": reason,
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]);
        let items = json!([{"clusterName": "eu", "applied": false}]);
        let object = json!({"status": {"conditions": [{"type": "Available", "status": "False"}]}});
        explain(&Observed { object, ..observed(placed(&conditions, &items)) }, now()).wrong.len()
    };
    assert_eq!([wrong("WaitingForStage"), wrong("FullyAppliedFailed")], [0, 1]);
}
