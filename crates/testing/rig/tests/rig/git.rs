//! Flux's controllers on the rig: Git sources, and Kustomizations for the fleet and with instances.

use std::time::Duration;

use kogge_rig::{Repository, Rig};
use kogge_testkit::Api;

const VALUE: &str = "get configmap settings -o jsonpath=<{.data.value}>";
const READY: &str =
    "jsonpath={..conditions[?(@.type=='Ready')].status} {..conditions[?(@.type=='Ready')].message}";

/// Selects the Kustomization itself, so each cluster gets an instance of it.
const INSTANCES: &str = "---
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: instances}
spec:
  resourceSelectors:
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, namespace: kogge-system, name: app}
  placement: {clusterAffinity: {}}
";

fn settings(directory: &str, value: &str) -> (String, String) {
    let metadata = "{name: settings, namespace: default}";
    let manifest = format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, data: {{value: {value}}}}}"
    );
    (format!("{directory}/settings.yaml"), manifest)
}

fn kustomization(path: &str) -> String {
    format!(
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: app, namespace: kogge-system}}\n\
         spec: {{interval: 1h, prune: true, path: '{path}', sourceRef: {{kind: GitRepository, name: app}}}}\n"
    )
}

#[track_caller]
fn wait_ready(hub: &Api, name: &str, text: &str) {
    hub.shows(["get", "kustomization", name, "-n", "kogge-system", "-o", READY], text);
}

/// Starts two clusters, of which each runs its own directory.
fn with_instances() -> (Rig, Repository) {
    let rig = Rig::up(2);
    let repository = Repository::with(&[settings("member1", "one"), settings("member2", "two")]);
    rig.hub().apply(repository.source("kogge-system", "app", "10s"));
    rig.hub().apply(INSTANCES.to_owned() + &kustomization("./${MEMBER-CLUSTER-NAME}"));
    rig.cluster("member1").shows(VALUE, "<one>");
    rig.cluster("member2").shows(VALUE, "<two>");
    (rig, repository)
}

#[test]
fn commit_reaches_the_clusters_at_the_interval_of_its_source() {
    let rig = Rig::up(2);
    let repository = Repository::with(&[settings("app", "first")]);
    rig.hub().apply(repository.source("kogge-system", "app", "10m") + &kustomization("./app"));
    for cluster in rig.members::<2>() {
        cluster.shows(VALUE, "<first>");
    }

    let commit = repository.commit(&[settings("app", "second")]);
    rig.pass(Duration::from_mins(5));
    assert_eq!(rig.cluster("member1").get(VALUE), "<first>");
    rig.pass(Duration::from_mins(7));
    for cluster in rig.members::<2>() {
        assert_eq!(cluster.get(VALUE), "<second>");
    }
    wait_ready(&rig.hub(), "app", &commit);
}

#[test]
fn instances_write_to_their_clusters_and_not_to_the_hub() {
    let (rig, repository) = with_instances();
    wait_ready(&rig.hub(), "app", "2 of 2 clusters");
    assert_eq!(rig.hub().get("configmap settings --ignore-not-found"), "");

    let commit = repository.commit(&[settings("member2", "changed")]);
    wait_ready(&rig.hub(), "app.member2", &commit);
    assert_eq!(rig.members::<2>().map(|it| it.get(VALUE)), ["<one>", "<changed>"]);
}

#[test]
fn agent_repairs_an_instance_without_the_hub_and_a_commit_arrives_after_its_return() {
    let (mut rig, repository) = with_instances();
    let cluster = rig.cluster("member1");
    rig.pass_seconds(10);
    rig.kill_hub();
    repository.commit(&[settings("member1", "later")]);
    cluster.patch("configmap settings", r#"{"data":{"value":"by-hand"}}"#);
    cluster.shows(VALUE, "<one>");

    rig.restart_hub();
    cluster.shows(VALUE, "<later>");
}

#[test]
fn instance_of_a_silent_cluster_catches_up_when_its_agent_returns() {
    let (mut rig, repository) = with_instances();
    rig.kill_agent("member2");
    repository.commit(&[settings("member1", "later"), settings("member2", "later")]);
    rig.cluster("member1").shows(VALUE, "<later>");
    rig.pass_seconds(30);
    assert_eq!(rig.cluster("member2").get(VALUE), "<two>");

    rig.start_agent("member2");
    rig.cluster("member2").shows(VALUE, "<later>");
}
