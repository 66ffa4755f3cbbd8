//! A name while clusters or the hub fail.

use kogge_plan::Request;
use kogge_rig::instances::{freeze, kustomization, namespace};

use super::{NAME, STATE, Site, service};

const MEMBERS: [&str; 3] = ["member1", "member2", "member3"];

pub(super) fn die_soon(site: &Site) {
    for name in MEMBERS {
        site.hub.annotate(["cluster", name], "kogge.dev/dead-after=30s");
    }
}

pub(super) fn await_death(site: &Site, name: &str) {
    let dead = "jsonpath={.status.conditions[?(@.type=='Dead')].status}";
    site.hub.shows(["get", "cluster", name, "-o", dead], "True");
}

fn dies_and_returns(mut site: Site) {
    site.points_to("123");
    let predicted = site.rig.predict(&Request::Loss(vec!["member2".into()])).names;
    assert_eq!(predicted[0].message, "goes from member1, member2, member3 to member1, member3");
    die_soon(&site);
    site.rig.kill_agent("member2");
    site.pass(25);
    site.points_to("123");
    await_death(&site, "member2");
    site.pass(1);
    site.points_to("13");
    site.rig.start_agent("member2");
    site.pass(55);
    site.points_to("13");
    site.pass(15);
    site.points_to("123");
}

#[test]
fn template_leaves_dns_at_the_death_of_its_cluster_and_returns_after_a_minute() {
    dies_and_returns(Site::with_templates(""));
}

#[test]
fn instance_leaves_dns_at_the_death_of_its_cluster_and_returns_after_a_minute() {
    let (site, _repository) = Site::with_instances("member1, member2, member3");
    dies_and_returns(site);
}

fn outlasts_the_faults_of_its_hub(site: &mut Site, while_cut_off: impl Fn(&Site)) {
    let version = site.version();
    site.rig.restart();
    site.pass(10);
    die_soon(site);
    for name in MEMBERS {
        site.rig.kill_agent(name);
    }
    site.pass(60);
    await_death(site, "member3");
    while_cut_off(site);
    site.rig.restart_hub();
    site.rig.pass_seconds(200);
    for name in MEMBERS {
        site.rig.start_agent(name);
        site.pass(8);
    }
    site.points_to("123");
    assert_eq!(site.version(), version);
}

#[test]
fn hub_that_restarts_or_is_cut_off_changes_no_record() {
    let mut site = Site::with_templates("");
    outlasts_the_faults_of_its_hub(&mut site, |site| {
        let addresses = "service web -n shop -o jsonpath={.status.loadBalancer.ingress[*].ip}";
        assert_eq!(site.hub.get(addresses), "192.0.2.1 192.0.2.2 192.0.2.3");
    });
}

#[test]
fn hub_that_restarts_or_is_cut_off_changes_no_record_of_instances() {
    let (mut site, _repository) = Site::with_instances("member1, member2, member3");
    outlasts_the_faults_of_its_hub(&mut site, |_| ());
}

#[test]
fn preferred_clusters_get_all_users_but_not_during_a_recovery() {
    let mut site = Site::with_templates("");
    site.rig.recover(site.rig.copy_store());
    site.hub.annotate("service web -n shop", "kogge.dev/dns-prefer=region=us");
    site.pass(10);
    site.points_to("123");
    site.rig.end_recovery();
    site.pass(10);
    site.points_to("3");
    site.hub.scale("deployment web -n shop", 0);
    site.hub.shows(STATE, "NoClusterServes");
    assert_ne!(site.listed(), "");
}

#[test]
fn new_path_that_a_frozen_cluster_lacks_does_not_end_the_failover() {
    let (mut site, _repository) = Site::with_instances("member1, member2, member3");
    site.hub.patch("cluster member1", freeze(true));
    site.hub.apply(kustomization("shop", "shop", "staging", ""));
    site.pass(10);
    site.points_to("123");
    die_soon(&site);
    site.rig.kill_agent("member1");
    await_death(&site, "member1");
    site.pass(1);
    site.points_to("23");
}

#[test]
fn record_stays_while_a_freeze_holds_the_removal_of_its_application() {
    let mut site = Site::with_templates("");
    site.hub.apply(namespace("rival") + &service("rival", NAME));
    site.hub.patch("cluster member1", freeze(true));
    site.pass(1);
    site.hub.delete("namespace shop --wait=false");
    site.rig.pass_seconds(70);
    site.rig.restart_hub();
    site.rig.pass_seconds(10);
    site.hub.shows("get dnsnames -n rival", "belongs to");
    site.points_to("1");
    site.hub.patch("cluster member1", freeze(false));
    site.rig.pass_seconds(10);
    site.points_to("");
}

#[test]
fn name_without_another_address_counts_as_an_outage() {
    let mut site = Site::with_templates("clusterAffinity: {clusterNames: [member1]}");
    let verdict = |site: &Site| site.rig.predict(&Request::Loss(vec!["member1".into()])).verdict();
    site.place("");
    site.rig.pass_seconds(10);
    assert_eq!(verdict(&site), "outage");
    site.pass(2);
    assert_eq!(verdict(&site), "survives");
}
