//! ClusterTaintPolicies, together with the guard of failover.

use kogge_testkit::manifests::{deployment, policy};

use crate::karmada::shop::{Shop, block};

const GUIDE: &str = include_str!("../../../../../docs/guide/workloads.md");

/// Sets a condition of a cluster, as a program that monitors its DNS would.
fn report_dns(shop: &Shop, cluster: &str, status: &str) {
    let manifest = format!(
        "apiVersion: cluster.karmada.io/v1alpha1\nkind: Cluster\nmetadata: {{name: {cluster}}}\n\
         status: {{conditions: [{{type: DNSReady, status: '{status}'}}]}}"
    );
    shop.hub.kubectl_with("apply --server-side --subresource=status", &manifest).ok();
}

#[test]
fn taint_policy_that_hits_most_clusters_moves_nothing_without_approval() {
    let Some(mut shop) = Shop::or_skip() else { return };
    let rule = block(GUIDE, "yaml\n# dns.yaml");
    shop.hub.apply(format!("{rule}{}{}", policy("web").divided(), deployment("web", 3)));
    shop.runs("member3", 1);
    shop.hub.annotate("namespace kube-system", "kogge.dev/taint-policies-recorded-");
    shop.running.restart();
    let hub = &shop.hub;
    hub.kubectl("label clustertaintpolicy dns a=b").warns("has no effect until");
    for cluster in ["member1", "member2"] {
        report_dns(&shop, cluster, "False");
    }
    shop.running.pass_seconds(30);
    assert_eq!(hub.get("clusters -o jsonpath={..taints}"), "");
    hub.annotate("clustertaintpolicy dns", "kogge.dev/inactive-");
    shop.reports("WaitsForApproval");
    hub.kubectl("delete clustertaintpolicy dns").warns("clusters keep the taints");
    hub.shows("get cluster member2 -o yaml", "MajorityGone");
    assert!(hub.kogge("failover status").ok().contains("workloads stay on member1"));
    hub.kogge("failover approve").ok();
    shop.runs("member3", 3);
    shop.reports("from ClusterTaintPolicy dns");

    hub.apply(rule);
    report_dns(&shop, "member1", "True");
    hub.shows("get cluster member1 -o jsonpath=<{.spec.taints}>", "<>");
}
