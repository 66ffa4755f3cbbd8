//! Deletions while the agent is away, and across a restart of the hub.

use kogge_testkit::{Hub, SOON, agent, wait_until};

use super::{NAMESPACE, PODS, Shop as _, claim, object};
use crate::pulled::{Member, POLICY};

#[test]
fn meaning_of_deletions_survives_an_absent_agent_and_a_killed_hub() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir.path(), "eu");
    let args = hub.local_token("eu");
    let cluster = &member.api;
    let start = || agent(&dir.path().join("agent"), &cluster.kubeconfig, &args);
    let first = start();
    hub.api.apply(POLICY);
    let web = object("apps/v1 Deployment web", &format!("spec: {{{PODS}}}"));
    let again = object("v1 ConfigMap again", "data: {}");
    let many: String =
        (0..12).map(|it| object(&format!("v1 Secret s{it}"), "type: Opaque")).collect();
    hub.api.apply([NAMESPACE, &web, &claim("files"), &again, &many].concat());
    cluster.shows("get deploy web -n shop", "1/1");
    hub.api.shows("get rb s9-secret -n shop", "True True");
    let pods = || cluster.get("pods -n shop -o name");
    let before = pods();
    let uid = cluster.uid("cm/again");
    let _ = cluster.uid("pvc/files");
    drop(first);

    hub.api.delete("secrets --all -n shop");
    hub.api.delete("pvc/files -n shop");
    hub.api.kubectl_with("replace --force", &again).ok();
    wait_until(SOON, "the deletions are stored", || (records(&hub) == 14).then_some(()));
    hub.api.kubectl("delete deploy/web -n shop --cascade=orphan").ok();
    hub.process.kill().unwrap();
    hub.restart();
    let _second = start();
    cluster.loses("deploy/web");
    assert_eq!(pods(), before);
    cluster.shows("get rs -n shop", "1 1 1");
    for object in ["pvc/files", "secret/s0", "secret/s11"] {
        cluster.loses(object);
    }
    cluster.wait_for("get cm/again -n shop -o jsonpath={.metadata.uid}", "is new", |it| it != uid);
    wait_until(SOON, "the records are deleted", || (records(&hub) == 0).then_some(()));
}

#[test]
fn config_map_of_orphaned_pods_survives_a_restart_of_the_hub() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(dir.path(), "eu");
    let cluster = &member.api;
    let _agent = agent(&dir.path().join("agent"), &cluster.kubeconfig, &hub.local_token("eu"));
    let policy = object(
        "policy.karmada.io/v1alpha1 PropagationPolicy app",
        "spec: {propagateDeps: true, resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]}",
    );
    let pods = PODS.replace("image: a", "image: a, envFrom: [{configMapRef: {name: settings}}]");
    let web = object("apps/v1 Deployment web", &format!("spec: {{{pods}}}"));
    let settings = object("v1 ConfigMap settings", "data: {}");
    hub.api.apply([NAMESPACE, &policy, &settings, &web].concat());
    cluster.shows("get deploy web -n shop", "1/1");
    hub.api.kubectl("delete deploy/web -n shop --cascade=orphan").ok();
    cluster.loses("deploy/web");
    hub.process.kill().unwrap();
    hub.restart();
    hub.api.reports("eu", "DataLeft", "configmap/settings -n shop is kept because pod web-");
    cluster.get("cm/settings -n shop");
    cluster.delete("rs --all -n shop");
    cluster.loses("cm/settings");
}

fn records(hub: &Hub) -> usize {
    hub.api.get("cm -n kube-system").matches("kogge-deletion-").count()
}
