//! Read-only clusters. Their accounts have all rights here, so each test shows kogge's own locks.

use kogge_rig::{
    Rig,
    instances::{binding, config_map, namespace},
};
use kogge_testkit::{TempDir, manifests};
use serde_json::json;

use crate::{capacity, objects::NAMESPACE, shop::Shop};

const ACCESS: &str =
    "get cluster prod -o jsonpath={.status.conditions[?(@.type=='ReadOnly')].reason}";
const AUTOSCALER: &str = "get clusterautoscaler nodes -o jsonpath={.status.conditions[0].message}";
const NO_WRITES: [&str; 0] = [];

fn set_access(rig: &Rig, cluster: &str, access: Option<&str>) -> Result<(), String> {
    let patch = json!({"spec": {"access": access}});
    rig.hub().merge(&kogge_api::kind::CLUSTER.key("", cluster), None, &patch).map(drop)
}

fn autoscaler(mode: &str) -> String {
    format!(
        "{{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, metadata: {{name: nodes}}, \
         spec: {{mode: {mode}, scaleDownUnneededTime: 10s}}}}"
    )
}

#[test]
fn nothing_arrives_until_the_cluster_gives_the_rights_and_an_admin_accepts() {
    let mut rig = Rig::up(1);
    rig.add_read_only("prod", true);
    let mut shop = Shop::on(rig, &[("app", config_map("default", "of-instance", 1))]);
    let hub = shop.hub.clone();
    let prod = shop.rig.cluster("prod");
    shop.add("app", "");
    hub.apply(config_map("default", "of-template", 1));
    shop.cluster.shows("get configmap of-template", "of-template");
    hub.shows(ACCESS, "ClusterReadOnly");
    shop.rig.pass_seconds(5);
    let why = hub.why("configmap/of-template", "default");
    assert!(why.contains("it is read-only"), "{why}");
    let why = hub.why("kustomization/app", "kogge-system");
    assert!(why.contains("read-only clusters get no instance (prod)"), "{why}");
    let early = set_access(&shop.rig, "prod", Some("Managed")).unwrap_err();
    assert!(early.contains("to give kogge the rights"), "{early}");

    shop.rig.set_locked("prod", false);
    hub.shows(ACCESS, "ClusterNotAccepted");
    let dropped = set_access(&shop.rig, "prod", None).unwrap_err();
    assert!(dropped.contains("kogge approve cluster/prod"), "{dropped}");
    shop.rig.restart_hub();
    shop.rig.pass_seconds(120);
    assert_eq!(shop.rig.writes_to("prod"), NO_WRITES);

    set_access(&shop.rig, "prod", Some("Managed")).unwrap();
    prod.shows("get configmap of-template", "of-template");
    prod.shows("get configmap of-instance", "of-instance");
    let back = set_access(&shop.rig, "prod", Some("ReadOnly")).unwrap_err();
    assert!(back.contains("while it has objects of the fleet"), "{back}");
}

#[test]
fn cluster_that_takes_the_rights_back_keeps_its_replicas_and_gets_nothing_new() {
    let mut rig = Rig::up(1);
    rig.add_simulated("prod", std::time::Duration::ZERO);
    let hub = rig.hub();
    let placed = "get resourcebinding web-deployment -n shop -o jsonpath={.spec.clusters[*].name}";
    hub.apply(manifests::NAMESPACE.to_owned() + &manifests::deployment("web", 1));
    hub.shows(placed, "member1 prod");

    rig.set_locked("prod", true);
    hub.shows(ACCESS, "RightsMissing");
    hub.apply(config_map("shop", "later", 1));
    rig.pass_seconds(600);
    assert_eq!(hub.get(placed.trim_start_matches("get ")), "member1 prod");
    rig.cluster("prod").lacks("configmap later -n shop");

    rig.set_locked("prod", false);
    rig.cluster("prod").shows("get configmap later -n shop", "later");
}

#[test]
fn agent_with_the_flag_makes_its_cluster_read_only() {
    let mut rig = capacity::simulated(&["prod"]);
    rig.set_locked("prod", true);
    rig.hub().shows(ACCESS, "ClusterReadOnly");
    assert_eq!(rig.hub().get("cluster prod -o jsonpath={.spec.access}"), "ReadOnly");
}

#[test]
fn autoscaler_only_reports_there() {
    let mut rig = Rig::without_clusters();
    rig.add_read_only("prod", false);
    let hub = rig.hub();
    let prod = rig.cluster("prod");
    prod.apply(namespace(NAMESPACE));
    prod.apply(capacity::deployment("web", 9));
    hub.apply(autoscaler("Scale"));
    hub.shows(AUTOSCALER, "only mode: Report works on read-only clusters (prod)");

    hub.apply(autoscaler("Report"));
    let report = "get clusterautoscaler nodes -o jsonpath={.status.clusters[0].message}";
    hub.shows(report, "kogge would add 2 nodes");
    hub.delete("clusterautoscaler nodes");
    rig.pass_seconds(120);
    assert_eq!(rig.writes_to("prod"), NO_WRITES);
}

#[test]
fn running_autoscaler_stops_when_the_hub_makes_its_cluster_read_only() {
    let rig = capacity::simulated(&["prod"]);
    let hub = rig.hub();
    let prod = rig.cluster("prod");
    hub.apply(autoscaler("Scale"));
    hub.shows(AUTOSCALER, "active on 1 cluster");
    set_access(&rig, "prod", Some("ReadOnly")).unwrap();
    rig.pass_seconds(5);
    prod.apply(namespace(NAMESPACE));
    prod.apply(capacity::deployment("web", 9));
    rig.pass_seconds(300);
    assert_eq!(prod.get("nodes -o name").lines().count(), 1);
}

#[test]
fn loss_of_read_only_clusters_neither_holds_nor_hides_a_failover() {
    let mut rig = Rig::up(3);
    for name in ["prod", "test", "lab"] {
        rig.add_read_only(name, true);
    }
    rig.pass_seconds(10);
    let state = |rig: &Rig, kind: &str| {
        let path = format!("jsonpath={{.status.conditions[?(@.type=='{kind}')].status}}");
        rig.hub().get(["cluster", "member1", "-o", &path])
    };
    for name in ["member1", "prod", "test", "lab"] {
        rig.kill_agent(name);
    }
    rig.pass_seconds(600);
    assert_eq!(state(&rig, "Dead"), "True");
    assert_ne!(state(&rig, "FailoverHeld"), "True", "one of three is lost");

    rig.repair();
    rig.pass_seconds(600);
    rig.kill_agent("member1");
    rig.kill_agent("member2");
    rig.pass_seconds(600);
    assert_eq!(state(&rig, "FailoverHeld"), "True", "two of three are lost");
}

#[test]
fn roles_on_the_hub_decide_who_reads_and_nobody_writes() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    rig.add_read_only("prod", true);
    let hub = rig.hub();
    let prod = rig.cluster("prod");
    prod.apply(manifests::NAMESPACE.to_owned() + &manifests::deployment("web", 1));
    prod.shows("get deployment web -n shop", "1/1");
    hub.shows(ACCESS, "ClusterReadOnly");
    hub.apply(namespace("shop") + &binding("shop", "view", "kind: User, name: ann"));
    let ann = hub.as_user("ann");
    let pod = prod.get("pods -n shop -o jsonpath={.items[0].metadata.name}");
    assert!(ann.kubectl("get pods -n shop").ok().contains(&format!("{pod}.prod")));
    ann.kubectl(format!("logs {pod}.prod -n shop")).ok();
    let raw =
        |path: &str| ann.kubectl(format!("get --raw /clusters/prod/api/v1/namespaces/{path}"));
    raw("shop/services").fails("clusters/proxy");
    hub.apply(
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: proxy}, rules: \
         [{apiGroups: [cluster.karmada.io], resources: [clusters/proxy], verbs: [get]}]}",
    );
    hub.apply(binding("", "proxy", "kind: User, name: ann"));
    raw("shop/services").ok();
    raw("shop/secrets").fails("your roles on the hub decide");
    raw("default/services").fails("your roles on the hub decide");

    rig.set_locked("prod", false);
    hub.shows(ACCESS, "ClusterNotAccepted");
    // kogge's account has all rights now, and must not be lent.
    raw("shop/services").fails("cannot list");

    let way_out = "kogge approve cluster/prod";
    hub.kubectl(format!("exec {pod}.prod -n shop -- true")).fails(way_out);
    hub.kubectl(format!("delete pod {pod}.prod -n shop")).fails(way_out);
    hub.kubectl("delete --raw /clusters/prod/api/v1/namespaces/shop").fails(way_out);
    hub.kogge("drain prod").fails("read-only");
    let vault = TempDir::new().unwrap();
    hub.kogge(format!("backup create monday --to {}", vault.path().display())).ok();
    hub.kogge("restore monday.member1 --cluster prod").fails("read-only");
    assert_eq!(rig.writes_to("prod"), NO_WRITES);
}
