//! Instances of HelmReleases.

use kogge_testkit::SOON;

use super::Instances;
use crate::scenarios::helm::{
    charts::{apply, watch},
    instances::{policy, ready, release, value_override},
};

const HOME: &str = "kogge-system";
const KIND: &str = "HelmRelease";
const IN_KUBE_SYSTEM: &str = "targetNamespace: kube-system, storageNamespace: kube-system";
const NO_HOOKS: &str = "install: {disableHooks: true}";

fn add_on(name: &str, more: &str) -> String {
    release(HOME, name, "shop", &format!("releaseName: {name}, {IN_KUBE_SYSTEM}, {more}"))
}

pub(super) fn add_on_follows_the_labels_of_clusters(fleet: &Instances) {
    let hub = &fleet.hub;
    let dns = "-n kube-system configmap/dns";
    let greeting = "${MEMBER-CLUSTER-NAME} on ${MEMBER-CLUSTER-LABEL-KEY-cloud}";
    hub.label("cluster member1", "cloud=aws dns=true");
    let selected = policy(KIND, "dns", "labelSelector: {matchLabels: {dns: 'true'}}");
    let values = value_override("dns", "greeting", greeting, "");
    apply(hub, &(add_on("dns", "values: {cart: true}") + &selected + &values));
    ready(hub, HOME, "hr/dns", "True ReconciliationSucceeded: 1 of 1 cluster");
    assert_eq!(fleet.on_members(dns, ".data.greeting"), ["member1 on aws", ""]);
    hub.lacks(dns);

    hub.label("cluster member2", "dns=true");
    ready(hub, HOME, "hr/dns", "cluster member2 has no label cloud");
    hub.label("cluster member1", "cloud-");
    for (value, want) in [("true", "true"), ("false", "")] {
        hub.patch(format!("-n {HOME} hr dns"), format!(r#"{{"spec":{{"suspend":{value}}}}}"#));
        watch(hub, HOME, "hr/dns.member1", "is {.spec.suspend}.", |it| it == format!("is {want}."));
    }
    hub.label("cluster member1", "cloud=aws");
    hub.label("cluster member2", "cloud=gcp");
    ready(hub, HOME, "hr/dns", "True ReconciliationSucceeded: 2 of 2 clusters");
    assert_eq!(fleet.on_members(dns, ".data.greeting"), ["member1 on aws", "member2 on gcp"]);
    let owner = r".metadata.labels.helm\.toolkit\.fluxcd\.io/name";
    assert_eq!(fleet.on_members(dns, owner), ["dns"; 2]);
    for member in &fleet.members {
        let listed = fleet.charts.helm(member, "list -n kube-system --filter ^dns$");
        assert!(listed.contains("dns kube-system 1 "), "{listed}");
    }
    let charts = "get helmcharts -A -l helm.toolkit.fluxcd.io/name=dns -o name";
    assert_eq!(hub.kubectl(charts).ok().lines().count(), 1, "equal charts are fetched once");

    let patch = |spec| {
        hub.kubectl(format!(r#"-n {HOME} patch hr dns.member1 --type=merge -p {{"spec":{spec}}}"#))
    };
    patch(r#"{"timeout":"1s"}"#).fails("only its spec.suspend can be changed");
    patch(r#"{"suspend":true}"#).ok();
    ready(hub, HOME, "hr/dns", "1 of 2 clusters; member1: its instance is suspended");
    patch(r#"{"suspend":false}"#).ok();
    hub.annotate(format!("-n {HOME} hr dns"), "reconcile.fluxcd.io/requestedAt=now");
    watch(hub, HOME, "hr/dns.member2", "{.status.lastHandledReconcileAt}", |it| it == "now");

    hub.label("cluster member2", "dns-");
    ready(
        hub,
        HOME,
        "hr/dns",
        "PruneHeld: up to date on 2 of 2 clusters; the policy no longer selects member2",
    );
    hub.annotate(format!("-n {HOME} hr dns"), "kogge.dev/approve-deletions=true");
    hub.wait_gone(["-n", HOME, "get", "hr", "dns.member2"]);
    assert_eq!(fleet.on_members(dns, ".data.greeting"), ["member1 on aws", ""]);

    hub.delete(format!("-n {HOME} hr dns"));
    hub.wait_gone(["-n", HOME, "get", "hr", "dns.member1"]);
    assert_eq!(fleet.on_members(dns, ".data.greeting"), [""; 2]);
    assert_eq!(hub.kubectl(charts).ok(), "");
}

pub(super) fn failed_cluster_holds_only_its_own_dependents(fleet: &Instances) {
    let hub = &fleet.hub;
    let fails = value_override("cni", "refuse", "here", "clusterNames: [member2]");
    let mesh = add_on("mesh", &format!("{NO_HOOKS}, dependsOn: [{{name: cni}}]"));
    let policies = policy(KIND, "mesh", "") + &policy(KIND, "cni", "");
    apply(hub, &(fails + &policies + &mesh + &add_on("cni", NO_HOOKS)));
    ready(
        hub,
        HOME,
        "hr/cni",
        "False InstanceFailed: up to date on 1 of 2 clusters; member2: Helm install failed",
    );
    ready(
        hub,
        HOME,
        "hr/mesh",
        "1 of 2 clusters; member2: dependency 'kogge-system/cni.member2' is not",
    );
    hub.delete("clusteroverridepolicy cni-refuse");
    ready(hub, HOME, "hr/mesh", "2 of 2 clusters");

    let twin = release(
        HOME,
        "twin",
        "shop",
        &format!(
            "releaseName: cni, targetNamespace: kube-system, {NO_HOOKS}, values: {{greeting: other}}, storageNamespace: default"
        ),
    );
    apply(hub, &(policy(KIND, "twin", "clusterNames: [member1]") + &twin));
    ready(hub, HOME, "hr/twin", "twin.member1 and HelmRelease kogge-system/cni.member1 both have");
    // The removal of another step would take it for its successor.
    hub.delete(format!("-n {HOME} hr twin"));
}

pub(super) fn release_that_runs_for_the_fleet_stays_there(fleet: &Instances) {
    let hub = &fleet.hub;
    apply(hub, &release(HOME, "web", "shop", &format!("targetNamespace: default, {NO_HOOKS}")));
    ready(hub, HOME, "hr/web", "True InstallSucceeded");
    apply(hub, &policy(KIND, "web", ""));
    watch(hub, HOME, "hr/web", "{.status.conditions[*].reason}", |it| it.contains("RunsForFleet"));
    hub.kubectl(format!("-n {HOME} get hr web.member1")).fails("NotFound");

    let spec = format!(
        "releaseName: default-web, targetNamespace: default, storageNamespace: default, {NO_HOOKS}"
    );
    apply(hub, &(policy(KIND, "late", "") + &release(HOME, "late", "shop", &spec)));
    ready(hub, HOME, "hr/late", "which a policy has placed on cluster member1");
}

pub(super) fn cluster_that_leaves_keeps_its_release(fleet: &mut Instances) {
    fleet.hub.kogge("unjoin member2 --force").ok();
    ready(&fleet.hub, HOME, "hr/mesh", "True ReconciliationSucceeded: 1 of 1 cluster");
    fleet.hub.wait_gone(["-n", HOME, "get", "hr", "mesh.member2"]);
    assert_eq!(fleet.on_members("-n kube-system deploy/mesh", ".kind"), ["Deployment"; 2]);

    fleet.running.process.terminate().unwrap();
    fleet.running.process.wait_exit(SOON).unwrap();
    fleet.running.restart();
    let hub = &fleet.hub;
    hub.annotate(format!("-n {HOME} hr mesh"), "reconcile.fluxcd.io/requestedAt=again");
    watch(hub, HOME, "hr/mesh.member1", "{.status.lastHandledReconcileAt}", |it| it == "again");
    ready(
        hub,
        HOME,
        "hr/mesh.member1",
        "True InstallSucceeded: Helm install succeeded for release kube-system/mesh.v1 ",
    );
}
