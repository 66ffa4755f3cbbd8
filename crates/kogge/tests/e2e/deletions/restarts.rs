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

fn records(hub: &Hub) -> usize {
    hub.kubectl.line("get cm -n kube-system").ok().matches("kogge-deletion-").count()
}
