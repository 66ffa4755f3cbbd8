use insta::assert_snapshot;
use jiff::Timestamp;
use kogge_api::flux::INSTANCE_HOME;
use kogge_model::well_known::CLUSTER_LABEL;
use serde_json::json;

use super::*;

fn release(name: &str, [status, reason, message]: [&str; 3]) -> Value {
    let ready = json!({"type": "Ready", "status": status, "reason": reason, "message": message});
    json!({"apiVersion": HELM_RELEASE.api_version(), "kind": "HelmRelease",
        "metadata": {"name": name, "namespace": "addons", "generation": 1},
        "status": {"observedGeneration": 1, "conditions": [ready]}})
}

fn instance(cluster: &str, ready: [&str; 3]) -> Value {
    let mut it = release(&format!("dns.{cluster}"), ready);
    it["metadata"]["labels"] = json!({CLUSTER_LABEL: cluster});
    it["metadata"]["annotations"] = json!({INSTANCE_HOME: "addons", INSTANCE_OF: "dns"});
    it["status"]["history"] = json!([{"status": "failed", "chartVersion": "2.0.0"},
        {"status": "deployed", "chartVersion": "1.0.0"}]);
    it
}

fn healthy(cluster: &str) -> Value {
    let mut it = instance(cluster, ["True", "InstallSucceeded", "installed"]);
    let live = json!({"type": "WorkloadsHealthy", "status": "True", "reason": "Healthy"});
    it["status"]["conditions"].as_array_mut().unwrap().push(live);
    it
}

fn parent(ready: [&str; 3]) -> Subject {
    let mut it = release("dns", ready);
    let chosen = json!({"type": "Instances", "status": "True", "message": "dns selects 2"});
    it["status"]["conditions"].as_array_mut().unwrap().push(chosen);
    Subject::Parent(it)
}

fn explained(subject: Subject, instances: Vec<Value>, unready: &[&str]) -> String {
    let key = HELM_RELEASE.key("addons", "dns");
    let unready = unready.iter().map(|&it| it.into());
    let seen = Observed {
        key,
        subject,
        instances,
        parents: Vec::new(),
        unready: unready.collect(),
        events: Vec::new(),
    };
    crate::text(&explain(&seen), Timestamp::UNIX_EPOCH)
}

#[test]
fn failure_of_an_instance_appears_once_with_the_version_that_runs() {
    let failed = instance("us", ["False", "UpgradeFailed", "refused"]);
    let parent = parent(["False", reason::INSTANCE_FAILED, "1 of 2 clusters; us: refused"]);
    assert_snapshot!(explained(parent, vec![failed, healthy("eu")], &[]), @r"
    helmrelease.helm.toolkit.fluxcd.io/dns -n addons is unhealthy on 1 of 2 clusters
      placed  as instances: dns selects 2
      eu      healthy, at 1.0.0
      us      unhealthy, at 1.0.0: refused
    ");
}

#[test]
fn cluster_without_an_instance_is_a_fault_of_the_parent() {
    let parent = parent(["False", reason::INSTANCE_NOT_WRITTEN, "1 of 2 clusters; us: no label"]);
    assert_snapshot!(explained(parent, vec![healthy("eu")], &[]), @r"
    helmrelease.helm.toolkit.fluxcd.io/dns -n addons is not ready
      placed  as instances: dns selects 2
      eu      healthy, at 1.0.0
      wrong   1 of 2 clusters; us: no label (InstanceNotWritten)
    ");
}

#[test]
fn old_success_is_not_healthy() {
    let lost = explained(Subject::Instances, vec![healthy("eu")], &["eu"]);
    assert!(lost.contains("unknown, at 1.0.0: the cluster is not ready"), "{lost}");
    let mut changed = healthy("eu");
    changed["metadata"]["generation"] = 2.into();
    assert_eq!(on_cluster(&changed).unwrap().state, State::RollingOut);
}

#[test]
fn ready_instance_is_healthy_only_if_its_agent_has_reported_that() {
    let mut it = healthy("eu");
    it["status"]["conditions"][1]["reason"] = "NotReported".into();
    assert_eq!(on_cluster(&it).unwrap().state, State::Unknown);
    it["status"]["conditions"].as_array_mut().unwrap().pop();
    assert_eq!(on_cluster(&it).unwrap().state, State::Applied);
}
