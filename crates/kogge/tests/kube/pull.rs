//! A real control plane joins with its own agent, reverts changes without its hub, and leaves.

use kogge_testkit::{
    Hub, SOON, agent,
    kube::{self, Cluster, Options},
};

use crate::pulled::POLICY;

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];

#[test]
fn real_cluster_works_without_its_hub() {
    let Some(binary) = kube::or_skip() else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let cluster = Cluster::start(&binary, &Options::named("pull")).expect("a cluster");
    let kubeconfig = cluster.kubeconfig().to_owned();
    let member = hub.api.with_kubeconfig(kubeconfig);
    let kept = dir.path().join("agent");
    let mut running = agent(&kept, &member.kubeconfig, &hub.token(&["eu"]));
    running.wait_log("eu is a member of the fleet", SOON);
    hub.api.shows("get cluster eu", "True");

    hub.api.apply(POLICY);
    hub.api.create("namespace shop");
    hub.api.kubectl("create deployment web -n shop --image=nginx").ok();
    member.shows(WEB, "0/1");
    let status = [&WEB[..], &["-o", "jsonpath={.status.replicas}:"]].concat();
    hub.api.shows(&status, "1:");

    hub.process.kill().expect("killed");
    running.kill().expect("killed");
    member.scale("deployment web -n shop", 5);
    let mut running = agent(&kept, &member.kubeconfig, &["agent".to_owned()]);
    running.wait_log("continuing with the last desired state", SOON);
    member.shows(WEB, "0/1");
    member.delete("deployment web -n shop");
    member.shows(WEB, "0/1");

    hub.restart();
    hub.api.shows("get cluster eu", "True");
    hub.api.delete("deployment web -n shop");
    member.wait_gone(WEB);
    hub.api.kogge("unjoin eu").ok();
    let ended = running.wait_exit(SOON).expect("waited").expect("the agent ends");
    assert!(ended.success(), "{}", running.log_tail(20));
}
