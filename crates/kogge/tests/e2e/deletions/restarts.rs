//! Deletions while the agent is away, and across a restart of the hub.

use kogge_testkit::wait_until;

use super::{NAMESPACE, PODS, claim, object};
use crate::{
    common::SOON,
    pulled::{Hub, Member, POLICY, agent},
};

#[test]
fn meaning_of_deletions_survives_an_absent_agent_and_a_killed_hub() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(dir.path(), "24h") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let (args, cluster) = (hub.local_token("eu"), &member.kubectl);
    let start = || agent(&dir.path().join("agent"), &cluster.kubeconfig, &args);
    let first = start();
    hub.apply("policy.json", POLICY);
    let web = object("apps/v1 Deployment web", &format!("spec: {{{PODS}}}"));
    let again = object("v1 ConfigMap again", "data: {}");
    let many: String =
        (0..12).map(|it| object(&format!("v1 Secret s{it}"), "type: Opaque")).collect();
    hub.kubectl.send("apply", &[NAMESPACE, &web, &claim("files"), &again, &many].concat());
    cluster.shows("get deploy web -n shop", "1/1");
    hub.kubectl.shows("get rb s9-secret -n shop", "True True");
    let pods = || cluster.line("get pods -n shop -o name").ok();
    let (before, uid, _) = (pods(), cluster.uid("cm/again"), cluster.uid("pvc/files"));
    drop(first);

    hub.kubectl.line("delete secrets --all -n shop").ok();
    hub.kubectl.line("delete pvc/files -n shop").ok();
    hub.kubectl.send("replace --force", &again);
    wait_until(SOON, "the deletions are stored", || (records(&hub) == 14).then_some(()));
    hub.kubectl.line("delete deploy/web -n shop --cascade=orphan").ok();
    hub.process.kill().unwrap();
    hub.restart();
    let _second = start();
    cluster.loses("deploy/web");
    assert_eq!(pods(), before);
    cluster.shows("get rs -n shop", "1 1 1");
    for object in ["pvc/files", "secret/s0", "secret/s11"] {
        cluster.loses(object);
    }
    wait_until(SOON, "the ConfigMap is a new one", || {
        let found = cluster.line("get cm/again -n shop -o jsonpath={.metadata.uid}");
        (found.is_success && found.out != uid).then_some(())
    });
    wait_until(SOON, "the records are deleted", || (records(&hub) == 0).then_some(()));
}

#[test]
fn config_map_of_orphaned_pods_survives_a_restart_of_the_hub() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(dir.path(), "24h") else { return };
    let member = Member::start(dir.path(), "eu", &hub.kubectl);
    let cluster = &member.kubectl;
    let _agent = agent(&dir.path().join("agent"), &cluster.kubeconfig, &hub.local_token("eu"));
    let policy = object(
        "policy.karmada.io/v1alpha1 PropagationPolicy app",
        "spec: {propagateDeps: true, resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]}",
    );
    let pods = PODS.replace("image: a", "image: a, envFrom: [{configMapRef: {name: settings}}]");
    let web = object("apps/v1 Deployment web", &format!("spec: {{{pods}}}"));
    let settings = object("v1 ConfigMap settings", "data: {}");
    hub.kubectl.send("apply", &[NAMESPACE, &policy, &settings, &web].concat());
    cluster.shows("get deploy web -n shop", "1/1");
    hub.kubectl.line("delete deploy/web -n shop --cascade=orphan").ok();
    cluster.loses("deploy/web");
    hub.process.kill().unwrap();
    hub.restart();
    hub.kubectl.reports("eu", "DataLeft", "configmap/settings -n shop is kept because pod web-");
    cluster.line("get cm/settings -n shop").ok();
    cluster.line("delete rs --all -n shop").ok();
    cluster.loses("cm/settings");
}

fn records(hub: &Hub) -> usize {
    hub.kubectl.line("get cm -n kube-system").ok().matches("kogge-deletion-").count()
}
