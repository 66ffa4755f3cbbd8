//! Federations: members become Clusters, join, and leave without losing workloads.

use kogge_testkit::{
    Fleet, Hub, SOON,
    kube::{self, Cluster, Options},
    wait_until,
};

/// The first version of a user's manifest.
const FEDERATION: &str = "\
apiVersion: federation.k8s.io/v1beta1
kind: Federation
metadata: {name: my-federation}
members:
  - {name: cluster1, url: https://cluster1.example.com}
  - {name: cluster2, url: https://cluster2.example.com}
";

const POLICY: &str = "\
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: all}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*'}]
  placement: {clusterAffinity: {}}
";

const WEB: [&str; 5] = ["get", "deployment", "web", "-n", "shop"];
const READY: [&str; 5] = ["get", "federation", "my-federation", "-o", "jsonpath={.status.ready}"];
const CONDITIONS: [&str; 5] = [
    "get",
    "federation",
    "my-federation",
    "-o",
    "jsonpath={.status.conditions[*].reason}: {.status.conditions[*].message}",
];
const MEMBERS: [&str; 5] = [
    "get",
    "federation",
    "my-federation",
    "-o",
    "jsonpath={range .status.members[*]}{.name} {.state} {.reason}: {.message}\n{end}",
];

/// Returns the manifest without the line of a member.
fn without(manifest: &str, member: &str) -> String {
    let lines = manifest.lines().filter(|it| !it.contains(member));
    lines.fold(String::new(), |text, line| text + line + "\n")
}

#[test]
fn real_clusters_join_and_leave_a_federation() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(running) = Hub::or_skip(&[]) else { return };
    let hub = running.api.clone();
    // The error for a duplicate name contains the field.
    let twice = FEDERATION.replace("cluster2", "cluster1");
    let refused = hub.kubectl_with("apply", &twice).result().expect_err("a name is listed twice");
    assert!(refused.contains("members[1]") && refused.contains("Duplicate"), "{refused}");
    let named = FEDERATION.replace("cluster2", "Cluster_2");
    let refused =
        hub.kubectl_with("apply", &named).result().expect_err("a name that is not allowed");
    assert!(refused.contains("members[1].name"), "{refused}");

    hub.kubectl_with("apply", FEDERATION).ok();
    let output = hub.shows(CONDITIONS, "NoCredentials");
    for name in ["cluster1", "cluster2"] {
        assert!(
            output.contains(&format!("kogge join {name} --cluster-kubeconfig FILE")),
            "{output}"
        );
        hub.get(["cluster", name]);
    }

    let clusters = ["cluster1", "cluster2"].map(|name| {
        let cluster = Cluster::start(&binary, &Options::named(name)).expect("a cluster");
        let kubeconfig = cluster.kubeconfig().to_str().expect("text").to_owned();
        hub.kogge(["join", name, "--cluster-kubeconfig", &kubeconfig]).ok();
        cluster
    });
    hub.shows(READY, "2/2");
    hub.kubectl("wait --for=condition=Ready federation/my-federation --timeout=60s").ok();

    let seen_by = "jsonpath={.status.members[0].seenBy[0]} at {.status.members[0].lastSeen}";
    hub.wait_for(
        ["get", "federation", "my-federation", "-o", seen_by],
        "has the hub and a time",
        |it| it.starts_with("hub at 20"),
    );

    let member = |index: usize| clusters[index].api();
    hub.kubectl_with("apply", POLICY).ok();
    hub.create("namespace shop");
    hub.kubectl("create deployment web -n shop --image=nginx --replicas=2").ok();
    for index in [0, 1] {
        member(index).shows(WEB, "web");
    }

    // The hub loses its rights on a member. It reports this, and a second join restores them.
    member(0).delete("clusterrolebinding kogge");
    let ready = "jsonpath={.status.conditions[?(@.type=='Ready')].reason}: \
                 {.status.conditions[?(@.type=='Ready')].message}";
    let output = hub.shows(["get", "cluster", "cluster1", "-o", ready], "CredentialsRefused");
    assert!(output.contains("kogge join cluster1 --cluster-kubeconfig FILE"), "{output}");
    hub.shows(CONDITIONS, "MembersNotReady: cluster1: ");
    let kubeconfig = clusters[0].kubeconfig().to_str().expect("text");
    hub.kogge(["join", "cluster1", "--cluster-kubeconfig", kubeconfig]).ok();
    hub.shows(READY, "2/2");

    let one = without(FEDERATION, "cluster2");
    hub.kubectl_with("apply", &one).ok();
    hub.wait_gone(["get", "cluster", "cluster2"]);
    member(1).wait_gone(WEB);
    member(1).wait_gone(["get", "clusterrolebinding", "kogge"]);
    hub.shows(READY, "1/1");
    let events = hub.shows("get events", "MemberLeft");
    assert!(events.contains("MemberLeaving"), "{events}");
    member(0).kubectl(WEB).ok();

    // Deleting the Federation keeps its clusters in the fleet.
    hub.delete("federation my-federation");
    hub.shows("get events", "FederationDeleted");
    let labels = ["get", "cluster", "cluster1", "-o", "jsonpath={.metadata.labels}"];
    wait_until(SOON, "the label is gone", || {
        hub.kubectl(labels).result().ok().filter(|it| !it.contains("kogge.dev/federation"))
    });
    hub.kubectl("wait --for=condition=Ready cluster/cluster1").ok();
    member(0).kubectl(WEB).ok();
}

const PINNED: &str = "\
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: pinned, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: pinned}]
  placement: {clusterAffinity: {clusterNames: [cluster3]}}
";

/// Returns a Federation with two members that joined by hand, and one with a kubeconfig in a
/// Secret.
fn three(server: &str) -> String {
    format!(
        "apiVersion: federation.k8s.io/v1beta1\nkind: Federation\nmetadata: {{name: my-federation}}\n\
         members:\n  - {{name: member1, url: 'https://x'}}\n  - {{name: member2, url: 'https://x'}}\n  \
         - {{name: cluster3, url: '{server}', secretRef: {{name: mine}}}}\n"
    )
}

#[test]
fn cluster_stays_until_its_workloads_can_leave() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    hub.kogge(["unjoin", "member3"]).ok();
    let config =
        ["config", "view", "-o", "jsonpath={.clusters[?(@.name=='member3')].cluster.server}"];
    let server = hub.member("member3").kubectl(config).ok();
    let from = format!("--from-file=kubeconfig={}", hub.member("member3").kubeconfig.display());
    hub.kubectl(["create", "secret", "generic", "mine", "-n", "kogge-system", &from]).ok();
    hub.kubectl_with("apply", three(&server)).ok();
    hub.shows(READY, "3/3");

    hub.create("namespace shop");
    hub.kubectl_with("apply", PINNED).ok();
    hub.create("configmap pinned -n shop");
    let pinned = ["get", "configmap", "pinned", "-n", "shop"];
    hub.member("member3").shows(pinned, "pinned");
    hub.member("member3").shows("get deploy -n my-project", "web");

    // The cluster is removed from the list. Workloads that also run elsewhere leave it. A workload
    // that can run only here stays and is reported.
    let two = without(&three(&server), "cluster3");
    hub.kubectl_with("apply", &two).ok();
    hub.member("member3").wait_gone(["get", "deploy", "web", "-n", "my-project"]);
    let output = hub.shows(MEMBERS, "configmap/pinned -n shop");
    assert!(output.contains("cluster3 Leaving Draining: still placed there: "), "{output}");
    assert!(output.contains("kogge unjoin cluster3"), "{output}");
    hub.member("member3").kubectl(pinned).ok();
    hub.shows(READY, "2/2");

    hub.delete("configmap pinned -n shop");
    hub.wait_gone(["get", "cluster", "cluster3"]);
    hub.member("member3").wait_gone(pinned);
    // The user's Secret stays. Only Secrets of `kogge join` are deleted.
    hub.get("secret mine -n kogge-system");

    // A cluster that joined by hand stays in the fleet, and an event reports it.
    hub.kubectl_with("apply", without(&two, "member2")).ok();
    hub.shows("get events", "kogge unjoin member2");
    hub.kubectl("wait --for=condition=Ready cluster/member2").ok();
    assert!(
        hub.kubectl(READY).result().is_ok_and(|it| it == "1/1"),
        "{}",
        fleet.process.log_tail(20)
    );
}
