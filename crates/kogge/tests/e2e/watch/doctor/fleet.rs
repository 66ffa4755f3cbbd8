//! Faults of a real hub, of a cluster that it dials, and of an agent.

use std::{fs, path::Path};

use kogge_apiserver::pki::Authority;
use kogge_testkit::{Hub, agent};
use serde_json::json;

use super::{
    Report, assert_documented, doctor,
    servers::{Server, cluster, days_ago, kubeconfig, user},
};
use crate::pulled::Member;

#[test]
fn faults_of_users_clusters_and_agents_are_found() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let Some(mut hub) = Hub::or_skip(&["--gossip-port", "0"]) else { return };
    let [pushed, pulled] = ["pushed", "pulled"].map(|it| Member::start(dir, it));
    let file = pushed.api.kubeconfig.to_str().unwrap();
    hub.api.kogge(["join", "pushed", "--cluster-kubeconfig", file]).ok();
    let args = [hub.local_token("pulled"), vec!["--status-address=none".to_owned()]].concat();
    let mut process = agent(&dir.join("agent"), &pulled.api.kubeconfig, &args);

    users(dir, &hub);
    Report::of(&mut doctor(&[], &pushed.api.kubeconfig)).has("hub/api", "failed", "not a hub").has(
        "clusters/all",
        "skipped",
        "not a hub",
    );

    let data = hub.data();
    let state = dir.join("agent");
    let fleet =
        || doctor(&["--hub", "--data-dir", data.to_str().unwrap()], &data.join("kubeconfig"));
    let beside = |it: &Path| doctor(&["--agent", "--data-dir", state.to_str().unwrap()], it);
    Report::wait(fleet, "pulled/certificate", "ok");
    Report::wait(fleet, "pulled/kogge", "ok")
        .has("machine/process", "ok", "runs")
        .has("machine/permissions", "ok", "")
        .has("hub/kogge", "ok", env!("CARGO_PKG_VERSION"))
        .has("pushed/token", "ok", "valid until")
        .has("pushed/rights", "ok", "all rights")
        .has("pulled/clock", "ok", "within")
        .has("pulled/rights", "skipped", "--agent");
    let healthy = Report::of(&mut beside(&pulled.api.kubeconfig));
    healthy.has("hub/membership", "ok", "pulled").has("cluster/rights", "ok", "all rights");
    assert_eq!(healthy.0["summary"]["failed"], 0, "{:#}", healthy.0);
    Report::of(&mut beside(&pushed.api.kubeconfig)).has("cluster/identity", "failed", "another");
    assert_documented(&data, &["a hub"]);
    assert_documented(&state, &["an agent"]);

    pushed.api.delete(["clusterrolebinding", kogge_protocol::ACCOUNT]);
    Report::wait(fleet, "pushed/rights", "failed").has("pushed/rights", "failed", "watch nodes");
    drop(pushed);
    Report::wait(fleet, "pushed/ready", "failed").has("pushed/clock", "skipped", "");

    cluster_with_wrong_clock(&hub);

    process.kill().unwrap();
    let closed = ["agent", "--gossip-address=none", "--status-address=none"].map(str::to_owned);
    process = agent(&state, &pulled.api.kubeconfig, &closed);
    Report::wait(fleet, "hub/gossip", "warning").has("hub/gossip", "warning", "cannot dial pulled");

    process.kill().unwrap();
    hub.api.kogge("unjoin pulled --force").ok();
    Report::wait(|| beside(&pulled.api.kubeconfig), "hub/membership", "failed");

    hub.process.kill().unwrap();
    Report::of(&mut beside(&pulled.api.kubeconfig))
        .has("agent/process", "failed", "start kogge agent")
        .has("hub/tcp", "failed", "refuses")
        .has("hub/membership", "skipped", "connection")
        .has("cluster/identity", "ok", "pulled");

    fs::remove_dir_all(data.join("hub/store")).unwrap();
    hub.restart();
    Report::of(&mut fleet()).has("hub/recovery", "failed", "kogge recovery end");
}

fn cluster_with_wrong_clock(hub: &Hub) {
    let authority = Authority::create("slow", days_ago(0)).unwrap();
    let identity = authority.server(&["127.0.0.1".to_owned()], days_ago(0)).unwrap();
    let slow = Server::start("127.0.0.1", Some(&identity), 1);
    let reference = json!({"name": "slow", "namespace": "kogge-system"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": reference,
        "stringData": {"token": "a", "caBundle": authority.certificate_pem()}});
    let cluster = json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "slow"}, "spec": {"apiEndpoint": slow.url(), "secretRef": reference}});
    hub.api.apply(format!("{secret}\n{cluster}"));
    let command = || doctor(&[], &hub.api.kubeconfig);
    Report::wait(command, "slow/ready", "failed").has("slow/ready", "failed", "kogge join");
    Report::wait(command, "slow/clock", "failed").has("slow/clock", "failed", "behind the hub's");
    hub.api.kogge("unjoin slow --force").ok();
}

/// Checks users with an expired certificate, a wrong token, and no rights.
fn users(dir: &Path, hub: &Hub) {
    let authority =
        Authority::load_or_create(&hub.data().join("hub/pki"), "", days_ago(0)).unwrap();
    let server = cluster(&format!("https://127.0.0.1:{}", hub.port()), authority.certificate_pem());
    let check = |user| Report::of(&mut doctor(&[], &kubeconfig(dir, &server, &user)));
    let issued = |days| user(&authority.client("jane", "shop", days_ago(days)).unwrap());
    check(issued(400))
        .has("connection/credentials", "failed", "expired on")
        .has("hub/login", "failed", "new kubeconfig")
        .has("hub/rights", "skipped", "login");
    let wrong = check(json!({"token": "hunter2"}));
    wrong.has("hub/login", "failed", "refuses the credentials");
    assert!(!wrong.0.to_string().contains("hunter2"));
    check(issued(0))
        .has("hub/login", "ok", "jane, in shop")
        .has("hub/rights", "warning", "create deployments in default")
        .has("hub/gossip", "skipped", "may not get")
        .has("clusters/all", "skipped", "cannot list");

    let role = ["create", "clusterrole", "lister", "--verb=list", "--resource=clusters"];
    hub.api.kubectl(role).ok();
    hub.api.kubectl("create clusterrolebinding jane --clusterrole=lister --user=jane").ok();
    let jane = kubeconfig(dir, &server, &issued(0));
    Report::wait(|| doctor(&[], &jane), "pushed/ready", "ok").has(
        "pushed/token",
        "skipped",
        "may not get /kogge/v1/diagnosis/*",
    );
}
