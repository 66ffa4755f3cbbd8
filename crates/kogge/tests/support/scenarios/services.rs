//! ServiceExport and ServiceImport, on simulated and on real clusters.

use kogge_testkit::{Api, SOON, wait_until};

const GUIDE: &str = include_str!("../../../../../docs/guide/services.md");

pub const DEFINITIONS: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: service-definitions}
spec:
  placement: {}
  resourceSelectors:
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    name: serviceexports.multicluster.x-k8s.io
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    name: serviceimports.multicluster.x-k8s.io";

/// Services of the same name go in opposite directions, in two namespaces.
pub fn run(hub: &Api, [one, two]: &[Api; 2]) {
    follow_guide(hub, "east", block("yaml\n"));
    let reversed =
        block("yaml\n").replace("[member2]", "[ member1 ]").replace("[member1]", "[member2]");
    follow_guide(hub, "west", &reversed.replace("ClusterSetIP", "Headless"));
    two.shows("-n east get service derived-cart", "ClusterIP 10.");
    one.shows("-n west get service derived-cart", "ClusterIP None");
    one.shows("-n west get endpointslices -l service.kubernetes.io/headless", "imported-member2-");
    for (namespace, from, to) in [("east", one, two), ("west", two, one)] {
        for pods in [2, 0, 3] {
            hub.kubectl(format!("-n {namespace} scale deployment cart --replicas={pods}")).ok();
            wait_copied(namespace, from, to, pods);
        }
    }
    hub.kubectl("-n east wait resourcebindings --all --for=condition=FullyApplied").ok();

    hub.apply(DEFINITIONS);
    one.shows("get crds", "serviceexports.multicluster.x-k8s.io");
    two.shows("get crds", "serviceimports.multicluster.x-k8s.io");
    hub.delete("-n west serviceexport cart");
    hub.shows("-n west get serviceimports", "False no ServiceExport cart");
    one.shows("-n west get endpointslices -o jsonpath={.items}", "[]");
    assert!(hub.kogge("why serviceimport/cart -n west").out.contains("NoExport"));
    hub.delete("namespace west --wait=false");
    one.wait_gone(["-n", "west", "get", "service", "derived-cart"]);
    wait_copied("east", one, two, 3);
}

pub fn block(tag: &str) -> &'static str {
    let (_, section) = GUIDE.split_once("## Choose the importers yourself").expect("a heading");
    section.split("```").find_map(|it| it.strip_prefix(tag)).expect("a block")
}

pub fn follow_guide(hub: &Api, namespace: &str, manifests: &str) {
    hub.create(format!("namespace {namespace}"));
    hub.kubectl_with(&format!("-n {namespace} apply"), manifests).ok();
    for line in block("sh\n").lines().skip(1) {
        hub.kubectl(line.replace("kubectl", &format!("-n {namespace}"))).ok();
    }
}

/// Waits until the importer has the exporter's endpoints, and no others.
#[track_caller]
pub fn wait_copied(namespace: &str, from: &Api, to: &Api, count: usize) {
    let endpoints = |cluster: &Api, service: &str| {
        let get = format!("get endpointslices -l kubernetes.io/service-name={service}");
        cluster.kubectl(format!("-n {namespace} {get} -o jsonpath={{..endpoints[*]}}")).ok()
    };
    wait_until(SOON, &format!("{count} endpoints are imported in {namespace}"), || {
        let copied = endpoints(to, "derived-cart");
        (copied.matches("addresses").count() == count && copied == endpoints(from, "cart"))
            .then_some(())
    });
}
