//! A control plane is away, while the cluster's pods and its agent keep running.

use std::time::Duration;

use kogge_rig::{
    Rig,
    dns::{DEFINITION, publish, targets},
    instances::namespace,
};

const NAME: &str = "shop.example.com";
const PLACES: &str = "get rb web-deployment -n shop -o jsonpath={.spec.clusters[*].name}";
const DEAD: &str = "get cluster member1 -o jsonpath={.status.conditions[?(@.type=='Dead')]}";

const SHOP: &str = "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: shop, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*'}]
  placement:
    clusterAffinities:
    - {affinityName: main, clusterNames: [member1]}
    - {affinityName: spare, clusterNames: [member2]}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, annotations: {kogge.dev/dns-names: shop.example.com}}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}";

/// Returns the fleet a minute after `member1` has lost its control plane, and the name's targets
/// from before.
fn outage() -> (Rig, Vec<String>) {
    let rig = Rig::up(3);
    let hub = rig.hub();
    hub.delete("clusterpropagationpolicy everywhere");
    hub.apply(namespace("shop") + DEFINITION + SHOP);
    rig.pass_seconds(20);
    publish(&hub);
    let before = targets(&hub, NAME);
    assert_eq!((hub.get(PLACES).as_str(), before.len()), ("member1", 1));
    rig.set_control_plane_away("member1", true);
    rig.pass_seconds(60);
    (rig, before)
}

#[test]
fn workloads_and_names_stay_while_the_agent_lives() {
    let (mut rig, before) = outage();
    let hub = rig.hub();
    rig.pass(Duration::from_mins(6));
    rig.restart_hub();
    rig.pass(Duration::from_mins(6));

    assert_eq!(hub.get(PLACES), "member1");
    assert_eq!(targets(&hub, NAME), before);
    let why = hub.kogge("why cluster/member1").out;
    assert!(why.contains("kogge failover approve member1"), "{why}");

    rig.set_control_plane_away("member1", false);
    hub.shows(DEAD, "ClusterBack");
    assert_eq!(hub.get(PLACES), "member1");
}

#[test]
fn cluster_is_dead_once_its_agent_is_lost_too() {
    let (mut rig, _) = outage();
    rig.kill_agent("member1");
    rig.pass(Duration::from_mins(6));

    assert!(rig.hub().get(DEAD).contains("UnreachableTooLong"));
    assert_eq!(rig.hub().get(PLACES), "member2");
}

#[test]
fn administrator_moves_the_workloads_with_one_command() {
    let (rig, before) = outage();
    let hub = rig.hub();
    let status = hub.kogge("failover status").ok();
    assert!(status.contains("member1  not ready"), "{status}");
    let preview = hub.kogge("failover approve member1 --dry-run").ok();
    assert!(preview.contains("+ create deployment.apps/web"), "{preview}");
    assert_eq!(hub.get(PLACES), "member1");

    hub.kogge("failover approve member1").ok();
    rig.pass_seconds(40);
    assert!(hub.get(DEAD).contains("DeclaredByAdministrator"));
    assert_eq!(hub.get(PLACES), "member2");
    let after = targets(&hub, NAME);
    assert!(after.len() == 1 && after != before, "{after:?}");

    // The approval ends with its outage.
    rig.set_control_plane_away("member1", false);
    rig.cluster("member1").wait_gone("get deploy web -n shop");
    rig.set_control_plane_away("member1", true);
    rig.pass_seconds(60);
    assert!(hub.get(DEAD).contains("AgentLives"));
}
