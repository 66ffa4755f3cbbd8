//! The accounts of read-only joins, and the steps between read-only and managed.

use kogge_testkit::{
    Hub, Printed, SOON, agent,
    manifests::{NAMESPACE, deployment, policy},
};
use serde_json::json;

use crate::{
    pulled::{Member, POLICY},
    support::path,
};

const ACCESS: &str = "get cluster eu -o jsonpath={.spec.access}";
const REASON: &str =
    "get cluster eu -o jsonpath={.status.conditions[?(@.type=='ReadOnly')].reason}";

fn join(hub: &Hub, member: &Member, flags: &str) -> Printed {
    hub.api.kogge(format!("join eu --cluster-kubeconfig {} {flags}", path(&member.api.kubeconfig)))
}

/// Returns the names of kogge's bindings, without the ids of hubs.
fn accounts(member: &Member) -> Vec<String> {
    let names = member.api.get("clusterrolebindings -o jsonpath={.items[*].metadata.name}");
    let own = names.split(' ').filter(|it| *it == "kogge" || it.starts_with("kogge-reader-"));
    own.map(|it| format!("{it:.12}")).collect()
}

#[test]
fn reading_hubs_leave_the_managing_one_alone() {
    let Some(manager) = Hub::or_skip(&[]) else { return };
    let [first, second] = [Hub::start(&[]), Hub::start(&[])];
    let member = Member::start(manager.dir(), "eu");
    join(&manager, &member, "").ok();
    manager.api.apply(POLICY);
    manager.api.apply(NAMESPACE.to_owned() + &deployment("web", 1));
    member.api.shows("get deployment web -n shop", "1/1");

    join(&first, &member, "--read-only --read-logs").warns("It is not this hub's, so it stays");
    join(&second, &member, "--read-only").warns("without Secrets and logs");
    assert_eq!(accounts(&member), ["kogge", "kogge-reader", "kogge-reader"]);
    let plan = first.api.kogge("approve cluster/eu --dry-run").ok();
    assert!(
        plan.contains("- delete deployment.apps/web") && plan.contains("another hub manages it"),
        "{plan}"
    );
    join(&first, &member, "--allow-writes").fails("belongs to another hub");

    let other = Member::start(manager.dir(), "other");
    let unjoin = |of: &Member| {
        first.api.kogge(["unjoin", "eu", "--cluster-kubeconfig", path(&of.api.kubeconfig)])
    };
    unjoin(&other).fails("is for another cluster than eu");
    assert!(unjoin(&member).ok().contains("namespace kogge-system is kept"));
    let printed = second.api.kogge("unjoin eu").ok();
    member.api.kubectl(printed.trim().split_once("kubectl ").expect(&printed).1).ok();
    assert_eq!(accounts(&member), ["kogge"]);

    let mut args = second.token(&["eu", "--read-only"]);
    args.retain(|it| it != "--read-only");
    args.push("--gossip-address=127.0.0.1:0".to_owned());
    let mut unlocked = agent(&second.dir().join("agent"), &member.api.kubeconfig, &args);
    second.api.shows(REASON, "ClusterNotAccepted");
    let inventory = "configmap kogge-inventory -n kogge-system -o jsonpath={.metadata.uid}";
    let before = member.api.get(inventory);
    second.api.kogge("unjoin eu").ok();
    assert!(unlocked.wait_exit(SOON).unwrap().is_some());
    assert_eq!(member.api.get(inventory), before);
    manager.api.scale("deployment web -n shop", 2);
    member.api.shows("get deployment web -n shop", "2/2");
}

#[test]
fn mode_changes_only_on_request_and_leaves_one_account() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(hub.dir(), "eu");
    join(&hub, &member, "--read-only").ok();
    join(&hub, &member, "").fails("to keep it read-only, add --read-only");
    let kubeconfig = path(&member.api.kubeconfig);
    hub.api.kogge(["replace", "eu", "--cluster-kubeconfig", kubeconfig]).fails("eu is read-only");
    assert_eq!(accounts(&member), ["kogge-reader"]);

    join(&hub, &member, "--allow-writes").warns("earlier account kogge-reader-");
    assert_eq!(accounts(&member), ["kogge"]);
    hub.api.shows(ACCESS, "ReadOnly");
    hub.api.kogge("approve cluster/eu").ok();
    hub.api.apply(format!("{NAMESPACE}{}{}", deployment("web", 1), policy("web")));
    member.api.shows("get deployment web -n shop", "1/1");

    join(&hub, &member, "--read-only").fails("the hub rejects the cluster");
    hub.api.kogge("token create eu --read-only").fails("eu cannot become read-only");
    assert_eq!(accounts(&member), ["kogge"]);
    hub.api.delete("namespace shop");
    member.api.wait_gone("get namespace shop");
    join(&hub, &member, "--read-only").warns("earlier account kogge is deleted");
    assert_eq!(accounts(&member), ["kogge-reader"]);
    hub.api.kogge(["unjoin", "eu", "--cluster-kubeconfig", kubeconfig]).ok();
    assert_eq!(accounts(&member), [""; 0]);
    member.api.wait_gone("get namespace kogge-system");

    assert!(join(&hub, &member, "--allow-writes").ok().contains("kogge approve cluster/eu"));
    hub.api.shows(REASON, "ClusterNotAccepted");
}

#[test]
fn federation_removes_a_read_only_member_and_names_its_account() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let member = Member::start(hub.dir(), "eu");
    let federation = |members| {
        hub.api.apply(json!({"apiVersion": "federation.k8s.io/v1beta1", "kind": "Federation",
            "metadata": {"name": "all", "annotations": {"kogge.dev/approve-removal": "true"}},
            "members": members}));
    };
    let waiting = json!({"name": "us", "url": "https://127.0.0.1:1"});
    federation(json!([{"name": "eu", "url": member.api.url()}, waiting]));
    hub.api.shows("get clusters -o name", "cluster.cluster.karmada.io/eu");
    join(&hub, &member, "--read-only").ok();
    hub.api.shows(ACCESS, "ReadOnly");
    federation(json!([waiting]));
    hub.api.wait_gone("get secret cluster-eu -n kogge-system");
    hub.api.shows("get events -A", "AccountStays");
    assert_eq!(accounts(&member), ["kogge-reader"]);
}
