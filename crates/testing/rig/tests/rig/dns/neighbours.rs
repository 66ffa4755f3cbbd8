//! A name beside a namespace with too many names, and beside a cluster that nobody has accepted.

use kogge_rig::instances::namespace;

use super::{
    Site, application,
    faults::{await_death, die_soon},
    service,
};

const INCOMPLETE: &str =
    "get cluster member1 -o jsonpath={.status.conditions[?(@.type=='ReportIncomplete')].message}";

/// Services with 1,050 names in all. They sort before `web`.
fn previews(namespace: &str) -> String {
    let preview = |number: usize| {
        let names: Vec<_> = (0..50).map(|it| format!("p{number}-{it}.example.com")).collect();
        service(namespace, &names.join(",")).replace("name: web", &format!("name: p{number}"))
    };
    (0..21).map(preview).collect()
}

#[test]
fn instance_keeps_its_name_and_fails_over_beside_a_namespace_with_too_many() {
    let (mut site, _repository) = Site::with_instances("member1, member2, member3");
    let version = site.version();
    for cluster in site.rig.members::<3>() {
        cluster.apply(namespace("ads") + &previews("ads"));
    }
    site.rig.pass_seconds(300);
    site.points_to("123");
    assert_eq!(site.version(), version);
    site.hub.shows(INCOMPLETE, "DNS names of namespace ads");

    die_soon(&site);
    site.rig.kill_agent("member2");
    await_death(&site, "member2");
    site.pass(2);
    site.points_to("13");
}

#[test]
fn name_that_the_reports_omit_stays_until_they_are_complete() {
    let (mut site, repository) = Site::with_instances("member1, member2, member3");
    let version = site.version();
    for cluster in site.rig.members::<3>() {
        cluster.apply(previews("shop"));
        cluster.delete("service web -n shop");
    }
    // The agents create the Service again, which makes it the newest one.
    site.pass(5);
    site.rig.pass_seconds(120);
    assert_eq!(site.version(), version);
    site.hub.shows(INCOMPLETE, "namespace shop");

    repository.commit(&[("shop/all.yaml", application().replace("kogge.dev/dns-names", "was"))]);
    site.rig.pass_seconds(120);
    site.points_to("123");
    for cluster in site.rig.members::<3>() {
        for number in 0..21 {
            cluster.delete(format!("service p{number} -n shop"));
        }
    }
    site.rig.pass_seconds(90);
    site.points_to("");
    assert!(!site.hub.get("cluster member1 -o json").contains("ReportIncomplete"));
}

#[test]
fn cluster_that_nobody_has_accepted_gets_no_replicas_and_no_users() {
    let mut site = Site::new();
    // A Cluster that a user has applied counts as accepted.
    site.hub.patch("cluster member3", r#"{"metadata": {"managedFields": [{}]}}"#);
    site.rig.stored().annotate("cluster member3", "kogge.dev/adopted=today");
    site.rig.kill_agent("member3");
    site.rig.start_agent("member3");
    site.rig.cluster("member3").apply(application());
    site.hub.apply(namespace("shop"));
    site.place(
        "replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}",
    );
    site.hub.apply(application().replace("replicas: 2", "replicas: 6"));
    site.pass(80);
    site.points_to("12");
    let shares = "resourcebinding web-deployment -n shop -o jsonpath={.spec.clusters[*].replicas}";
    assert_eq!(site.hub.get(shares), "3 3");
}
