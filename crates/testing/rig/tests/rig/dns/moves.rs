//! Each planned move withdraws its cluster, and waits for the clients' caches.

use kogge_plan::{Request, maintenance::Step};

use super::{NAME, STATE, Site};
use crate::maintenance::{DRAIN, maintenance, take};

const MAIN_AND_SPARE: &str = "clusterAffinities: [{affinityName: main, clusterNames: [member1]}, \
                              {affinityName: spare, clusterNames: [member2]}]";
const BINDING: &str = "get resourcebinding web-deployment -n shop -o json";

fn on(clusters: &str) -> String {
    format!("clusterAffinity: {{clusterNames: [{clusters}]}}")
}

#[track_caller]
fn ends_on(site: &mut Site, clusters: &str, seconds: usize) {
    site.loses_no_request(seconds);
    site.points_to(clusters);
    assert_eq!(site.serving(), clusters);
}

#[test]
fn drain_and_its_undoing_lose_no_request() {
    let mut site = Site::with_templates(MAIN_AND_SPARE);
    let predicted = site.rig.predict(&Request::Drain(vec!["member1".into()])).names;
    assert!(predicted[0].message.starts_with("can use member2"), "{predicted:?}");
    take(&site.rig, "member1", DRAIN);
    site.loses_no_request(7);
    site.rig.restart_hub();
    ends_on(&mut site, "2", 25);
    take(&site.rig, "member1", Step::Uncordon);
    site.loses_no_request(20);
    site.hub.shows(BINDING, "WaitsForDNS");
    site.rig.restart_hub();
    ends_on(&mut site, "1", 70);
}

#[test]
fn drain_waits_for_external_dns_also_if_the_pods_stay() {
    let mut site = Site::with_templates(&on("member1, member2"));
    site.runs_external_dns = false;
    take(&site.rig, "member1", DRAIN);
    site.pass(30);
    site.points_to("2");
    assert_eq!(
        maintenance(&site.rig, "member1"),
        "waiting, since external-dns has not read that shop.example.com has left member1; to go on \
         now, run: kogge drain member1 --force"
    );
    take(&site.rig, "member1", Step::Drain { is_forced: true });
    site.hub.shows("get cluster member1", "Drained");
    // The last cluster has no successor to wait for.
    take(&site.rig, "member2", DRAIN);
    site.hub.shows("get cluster member2", "Drained");
    site.points_to("2");
}

#[test]
fn changed_policy_loses_no_request() {
    let mut site = Site::with_templates(&on("member1, member2"));
    site.place(&on("member2"));
    ends_on(&mut site, "2", 20);
    site.place(&on("member3"));
    site.loses_no_request(7);
    site.rig.restart_hub();
    ends_on(&mut site, "3", 20);
}

#[test]
fn drain_during_the_wait_of_a_changed_policy_ends() {
    let mut site = Site::with_templates(&on("member1"));
    site.place(&on("member2"));
    take(&site.rig, "member1", DRAIN);
    ends_on(&mut site, "2", 30);
    site.hub.shows("get cluster member1", "Drained");
}

#[test]
fn rebalance_loses_no_request() {
    let main = "labelSelector: {matchLabels: {role: main}}";
    let mut site = Site::with_templates(&MAIN_AND_SPARE.replace("clusterNames: [member1]", main));
    site.hub.label("cluster member1", "role=main");
    ends_on(&mut site, "2", 3);
    site.hub.apply(
        "apiVersion: apps.karmada.io/v1alpha1
kind: WorkloadRebalancer
metadata: {name: back}
spec:
  workloads:
  - {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: cart}
  - {apiVersion: apps/v1, kind: Deployment, namespace: shop, name: web}",
    );
    ends_on(&mut site, "1", 25);
}

#[test]
fn move_to_a_cluster_without_an_address_waits_until_a_user_ends_that() {
    let site = Site::with_templates(&on("member1"));
    site.place(&on("member2"));
    site.rig.pass_seconds(60);
    let wait =
        "no cluster but member1 serves shop.example.com; to stop it now, run: kubectl annotate";
    site.hub.shows(BINDING, wait);
    assert_eq!(site.serving(), "12");
    site.hub.annotate("deployment web -n shop", "kogge.dev/stop-first=true");
    site.rig.cluster("member1").wait_gone("get deployment cart -n shop");
    site.points_to("1");
}

#[test]
fn instance_that_leaves_a_cluster_loses_no_request() {
    let (mut site, _repository) = Site::with_instances("member1");
    site.deliver("shop", "member2");
    site.hub.shows("get kustomization shop -n kogge-system -o json", "approve-deletions");
    site.hub.annotate("kustomization shop -n kogge-system", "kogge.dev/approve-deletions=true");
    site.loses_no_request(8);
    site.hub.shows("get kustomization shop.member1 -n kogge-system", "clients may resolve");
    ends_on(&mut site, "2", 25);
}

#[test]
fn drain_can_skip_one_name_with_a_long_ttl() {
    let mut site = Site::with_templates(&on("member1, member2"));
    site.hub.annotate("service web -n shop", "kogge.dev/dns-ttl=3600");
    take(&site.rig, "member1", DRAIN);
    site.pass(15);
    let wait = maintenance(&site.rig, "member1");
    assert!(wait.contains("service/web -n shop kogge.dev/stop-first=true"), "{wait}");
    site.hub.annotate("service web -n shop", "kogge.dev/stop-first=true");
    site.hub.shows("get cluster member1", "Drained");
}

#[test]
fn drain_counts_neither_on_a_drained_cluster_nor_a_name_without_pods() {
    let mut site = Site::with_templates(&on("member1, member2"));
    let is_stranded = |site: &Site| {
        let all = site.rig.predict(&Request::Drain(vec!["member1".into()])).stranded;
        all.iter().any(|it| it.object.kind == "Service")
    };
    take(&site.rig, "member2", DRAIN);
    site.pass(20);
    assert!(is_stranded(&site));
    site.hub.scale("deployment web -n shop", 0);
    site.pass(5);
    assert!(!is_stranded(&site));
}

#[test]
fn move_waits_while_the_provider_refuses_the_change() {
    let report = |site: &Site, reason: &str, second: u8| {
        let uid = site
            .hub
            .get(format!("dnsendpoint {NAME} -n kogge-system -o jsonpath={{.metadata.uid}}"));
        site.hub.apply(format!(
            "{{apiVersion: events.k8s.io/v1, kind: Event, metadata: {{name: e{second}, namespace: kogge-system}},
              regarding: {{namespace: kogge-system, name: {NAME}, uid: '{uid}'}}, reason: {reason}, type: Normal,
              action: Updated, reportingController: external-dns, reportingInstance: crd,
              eventTime: '2026-01-01T00:00:0{second}.000000Z'}}"
        ));
    };
    let mut site = Site::with_templates(&on("member1, member2"));
    site.place(&on("member2"));
    site.pass(3);
    report(&site, "RecordError", 1);
    site.pass(60);
    site.hub.shows(STATE, "RefusedByProvider");
    site.hub.shows(BINDING, "the DNS provider refuses to take member1 out of shop.example.com");
    assert_eq!(site.serving(), "12");
    report(&site, "RecordReady", 2);
    ends_on(&mut site, "2", 50);
}
