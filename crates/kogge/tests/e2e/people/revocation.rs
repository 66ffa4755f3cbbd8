//! Credentials end, and their open requests end with them.

use std::fs;

use kogge_testkit::{Fleet, Hub, SOON, agent, kogge, wait_until};
use serde_json::json;

use super::{
    assert_ends, assert_error,
    issuer::{Issuer, Key},
};
use crate::{
    people::User as _,
    pulled::{Member, get, now},
};

const WHOAMI: &str = "auth whoami";
const REFUSED: &str = "Unauthorized";

#[test]
fn revoked_certificate_stays_refused_after_a_restart_and_a_restore() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    hub.api.kubectl("create clusterrolebinding team --clusterrole=view --group=team").ok();
    let [laptop, desk, rob] = [("ada", "laptop"), ("ada", "desk"), ("rob", "rob")]
        .map(|(user, file)| hub.api.certified(user, file));
    let first_admin = hub.api.kept_as("first");
    let watch = laptop.watch();
    let revoke = ["identity", "revoke", laptop.kubeconfig.to_str().unwrap()];
    let by_user = kogge().args(revoke).arg("--kubeconfig").arg(&rob.kubeconfig).output().unwrap();
    assert!(String::from_utf8_lossy(&by_user.stderr).contains("forbidden"), "{by_user:?}");
    hub.api.kogge(revoke).ok();
    hub.api.kubectl("create configmap later").ok();
    assert!(!watch.log().contains("later"));
    assert_ends(watch, "the client certificate was revoked");
    hub.api.kogge("identity revoke --user=rob").ok();
    let new_rob = hub.api.certified("rob", "new-rob");
    hub.api.kogge("identity revoke --user=kogge-admin").ok();
    let check = || {
        for revoked in [&laptop, &rob, &first_admin] {
            revoked.refuses(WHOAMI, REFUSED);
        }
        assert_eq!([&desk, &new_rob].map(|it| it.whoami()["username"].take()), ["ada", "rob"]);
    };
    hub.process.kill().unwrap();
    hub.restart();
    check();

    let data = hub.data().display().to_string();
    let [backups, identity] =
        ["backups", "identity.json"].map(|it| dir.path().join(it).display().to_string());
    fs::create_dir(&backups).unwrap();
    hub.api.kogge(["backup", "create", "monday", "--to", &backups]).ok();
    succeeds(&["identity", "export", &identity, "--data-dir", &data]);
    hub.process.kill().unwrap();
    fs::remove_dir_all(hub.data().join("hub")).unwrap();
    succeeds(&["restore", "--from", &backups, "--identity", &identity, "--data-dir", &data]);
    hub.restart();
    check();
}

#[track_caller]
pub fn succeeds(args: &[&str]) {
    let output = kogge().args(args).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn certificate_of_a_cluster_that_left_stays_refused_when_its_name_returns() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let [eu, other] = &["eu", "other"].map(|it| Member::start(dir.path(), it));
    let desired = |data: &str| get(&dir.path().join(data), "/kogge/v1/clusters/eu/desired");
    let join = |data: &str, member: &Member| {
        let args = hub.local_token("eu");
        let mut running = agent(&dir.path().join(data), &member.api.kubeconfig, &args);
        running.wait_log("eu is a member of the fleet", SOON);
        wait_until(SOON, "it is served", || desired(data).contains("Begin").then_some(()));
        hub.api.shows("get cluster eu", "True");
        running
    };
    let gossips = |state: &str| {
        wait_until(SOON, state, || {
            let is_in_state = |it: &str| it.starts_with("eu ") && it.contains(state);
            hub.api.kogge("gossip").ok().lines().any(is_in_state).then_some(())
        });
    };
    let mut first = join("first", eu);
    let id = hub.api.kubectl("get cluster eu -ojsonpath={.spec.id}").ok();
    hub.api.kogge("unjoin eu").ok();
    assert!(first.wait_exit(SOON).unwrap().is_some());
    let cluster = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "eu"}, "spec": {"id": id, "syncMode": "Pull"}});
    assert_error(hub.api.submit(&cluster), "would admit its old certificate");
    let mut second = join("second", eu);
    assert!(!desired("first").contains("Begin"), "{}", desired("first"));

    gossips("Alive");
    hub.api.kogge("identity revoke --agent=eu").ok();
    gossips("Removed");
    second.wait_log("no connection to the hub", SOON);
    assert!(!desired("second").contains("Begin"), "{}", desired("second"));
    second.wait_log("run on the hub: kogge token create eu", SOON);
    second.kill().unwrap();
    let mut second = join("second", eu);
    gossips("Alive");
    second.kill().unwrap();

    // The agent of an earlier cluster with this name is still dismissed, so that it ends.
    hub.api.kogge("unjoin eu --force").ok();
    let _third = join("third", other);
    assert!(desired("second").contains("another cluster is now"), "{}", desired("second"));
}

#[test]
fn watch_and_shell_end_with_their_service_account() {
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    let hub = &fleet.hub;
    let member = hub.member("member1");
    for (server, name) in [(hub, "hub"), (&member, "member")] {
        let flags = "--clusterrole=edit --serviceaccount=default:ci";
        server.kubectl(format!("create clusterrolebinding {name} {flags}")).ok();
    }
    hub.kubectl("create serviceaccount ci").ok();
    member.kubectl("run web --image=web").ok();
    hub.shows("get pod web.member1", "Running");
    let account = hub.with_token(&hub.kubectl("create token ci").ok());
    let exec = ["exec", "web.member1", "--", "sh", "-c", "echo open; sleep 600"];
    let watch = account.watch();
    let shell = account.open(&exec, "open");
    hub.kubectl("delete serviceaccount ci").ok();
    assert_ends(watch, "ServiceAccount ci was deleted");
    assert_ends(shell, "open");
}

#[test]
fn watch_ends_when_its_token_expires() {
    let dir = tempfile::tempdir().unwrap();
    let mut issuer = Issuer::bind();
    let key = Key::p256();
    issuer.serve(&key);
    let flags = "--oidc-signing-algs=ES256 --oidc-username-prefix -";
    let Some(hub) = issuer.hub_or_skip(dir.path(), flags) else { return };
    hub.api.kubectl("create clusterrolebinding ada --clusterrole=view --user=ada").ok();
    let user = hub.api.with_token("later");
    let claims = issuer.claims(&json!({"exp": now().as_second() + 10}));
    let token = format!("--token={}", key.sign("ES256", &claims));
    let watch = user.open(&["get", &token, "--raw", "/api/v1/namespaces?watch=true"], "ADDED");
    assert_ends(watch, "the token has expired");
}
