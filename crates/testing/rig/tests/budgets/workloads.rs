//! Templates on clusters: a new one, a failover, and statuses that never rest.

use std::time::Duration;

use kogge_agent::link::Report;
use kogge_model::ObjectKey;
use kogge_rig::{Cost, Rig, instances::namespace};
use kogge_testkit::manifests::{deployment, policy};
use serde_json::{Value, json};

use crate::check;

const SYNCED: &str = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: syncs.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Sync, plural: syncs}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}";

const MOVABLE: &str = "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  failover: {cluster: {purgeMode: Gracefully}}
  placement:
    clusterAffinities:
    - {affinityName: main, clusterNames: [member1]}
    - {affinityName: spare, clusterNames: [member2]}";

fn bare_fleet(clusters: usize) -> (Rig, Vec<String>) {
    let mut rig = Rig::up(0);
    let names: Vec<String> = (0..clusters).map(|number| format!("c{number}")).collect();
    for name in &names {
        rig.add_bare(name);
    }
    (rig, names)
}

/// The size is the number of the Deployments that run already.
#[test]
fn deployment_on_two_clusters() {
    check("deployment", [1, 10], |others| {
        let mut rig = Rig::up(2);
        rig.hub().apply(namespace("shop") + &policy("web").to_string());
        (0..others).for_each(|it| rig.hub().apply(deployment(&format!("other-{it}"), 1)));
        rig.pass_seconds(60);
        let cost = rig.cost(Duration::from_mins(1), |rig| rig.hub().apply(deployment("web", 1)));
        let available = "deployment web -n shop -o jsonpath={.status.availableReplicas}";
        assert_eq!(rig.hub().get(available), "1");
        cost
    });
}

fn failover(count: usize) -> Cost {
    let mut rig = Rig::up(2);
    let hub = rig.hub();
    hub.annotate("cluster member1", "kogge.dev/dead-after=10s");
    hub.apply(namespace("shop"));
    hub.apply(MOVABLE);
    (0..count).for_each(|number| hub.apply(deployment(&format!("web-{number}"), 1)));
    rig.pass_seconds(60);
    let cost = rig.cost(Duration::from_mins(2), |rig| rig.kill_agent("member1"));
    let moved = rig.cluster("member2").get("pods -n shop -o jsonpath={.items[*].status.phase}");
    assert_eq!(moved.matches("Running").count(), count);
    cost
}

/// The size is the number of Deployments.
#[test]
fn failover_of_deployments() {
    check("failover", [5, 50], failover);
}

/// A postponed time arrives within a minute, and bad news at once.
fn check_news_arrive(rig: &Rig, clusters: &[String], key: &ObjectKey) {
    let report = |status: Value, seconds| {
        for name in clusters {
            rig.cluster(name).merge(key, Some("status"), &json!({"status": status})).unwrap();
        }
        rig.pass_seconds(seconds);
        rig.hub().find(key).unwrap()["status"].take()
    };
    let time = json!(rig.now());
    assert_eq!(report(json!({"refreshTime": time}), 62)["refreshTime"], time);
    // This write starts another minute.
    report(json!({"phase": "Running"}), 3);
    let later = report(json!({"refreshTime": rig.now()}), 3);
    assert_eq!(later["refreshTime"], time);
    let failed = report(json!({"conditions": [{"type": "Ready", "status": "False"}]}), 3);
    assert_eq!(failed["conditions"][0]["status"], "False");
}

/// The size is the number of clusters. Each changes a time in its copy's status every ten seconds, for a minute.
#[test]
fn timestamp_in_a_custom_status() {
    check("timestamp", [4, 12], |clusters| {
        let (mut rig, names) = bare_fleet(clusters);
        rig.hub().apply(SYNCED);
        rig.pass_seconds(5);
        rig.hub().apply(
            "{apiVersion: example.com/v1, kind: Sync, metadata: {name: a, namespace: default}}",
        );
        rig.pass_seconds(30);
        let key = ObjectKey::new("example.com", "Sync", "default", "a");
        let a_minute = |rig: &mut Rig| {
            for name in names.iter().cycle().take(6 * clusters) {
                let status = json!({"status": {"refreshTime": rig.now(),
                    "conditions": [{"type": "Ready", "status": "True"}]}});
                rig.cluster(name).merge(&key, Some("status"), &status).unwrap();
                rig.pass(Duration::from_millis(9_900) / u32::try_from(clusters).unwrap());
            }
        };
        a_minute(&mut rig);
        let cost = rig.cost_with_rest(Duration::from_mins(1), a_minute);
        check_news_arrive(&rig, &names, &key);
        cost
    });
}

/// The size is the number of clusters. Each reports a new status of its autoscaler within half a second.
#[test]
fn reports_of_autoscalers() {
    check("autoscaler-reports", [4, 12], |clusters| {
        let (mut rig, names) = bare_fleet(clusters);
        rig.hub().apply("{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, metadata: {name: nodes}, spec: {}}");
        rig.pass_seconds(60);
        rig.cost(Duration::from_mins(1), |rig| {
            for cluster in &names {
                let status = json!({"name": cluster, "currentNodeCount": 7, "newNodeCount": 7});
                let (events, decisions) = Default::default();
                let report = Report::Autoscaler { name: "nodes".into(), status, events, decisions };
                rig.inside(|hub| hub.record_report(cluster, report));
                rig.pass(Duration::from_millis(500) / u32::try_from(clusters).unwrap());
            }
        })
    });
}
