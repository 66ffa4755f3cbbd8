//! FederatedResourceQuotas, from kubectl to the clusters.

use kogge_testkit::{
    Printed,
    manifests::{deployment, policy},
};

use crate::karmada::shop::{Shop, block, replicas_override};

const GUIDE: &str = include_str!("../../../../../docs/guide/quotas.md");
const QUOTA: &str = "-n shop get federatedresourcequota team -o yaml";
const CPU: &str = "-n shop get deploy web -o jsonpath=<{..requests.cpu}>";
const ROLLOUT: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: web, namespace: shop}
spec: {stages: [{name: all}]}";

fn limit(shop: &Shop<impl Sized>, overall: &str) -> Printed {
    let patch = format!(r#"{{"spec":{{"overall":{overall}}}}}"#);
    shop.hub.kubectl(format!("-n shop patch federatedresourcequota team --type=merge -p {patch}"))
}

#[test]
fn growth_beyond_a_quota_reaches_no_cluster_even_after_a_restart() {
    let Some(mut shop) = Shop::or_skip() else { return };
    shop.hub.apply(block(GUIDE, "yaml"));
    for line in block(GUIDE, "sh").lines().skip(2) {
        shop.hub.kubectl(line.trim_start_matches("kubectl ")).ok();
    }
    shop.reports("QuotaExceeded");
    assert!(shop.hub.why("deploy/web", "shop").contains("team has too little pods left"));
    shop.hub.shows(QUOTA, r#"overallUsed: cpu: "0" pods: "6""#);
    shop.hub.kubectl("-n shop set resources deploy/web --requests=cpu=200m").ok();
    shop.reports("its earlier pod template");
    let before = shop.versions("member1", "deploy/web quota/team");
    assert!(before.ends_with(",1"), "{before}");
    shop.running.restart();
    assert_eq!(shop.versions("member1", "deploy/web quota/team"), before);

    limit(&shop, r#"{"pods":2}"#).fails("spec.overall[pods]");
    limit(&shop, r#"{"pods":9,"cpu":null,"services":1}"#).warns("spec.overall[services]");
    shop.runs("member2", 3);
    let hub = &shop.hub;
    hub.member("member2").shows(CPU, "<200m>");
    hub.shows(QUOTA, r#"overallUsed: pods: "9""#);
    hub.apply(replicas_override(4));
    hub.shows(QUOTA, "UncountedOverrides");

    hub.kubectl("-n shop create rolebinding jane --clusterrole=admin --user=jane").ok();
    hub.shows("-n shop auth can-i patch deployments --as=jane", "yes");
    hub.kubectl("-n shop delete federatedresourcequota team --as=jane").fails("Forbidden");
    hub.kubectl("-n shop label federatedresourcequota team a=b --as=jane").fails("Forbidden");
    hub.delete("-n shop federatedresourcequota team");
    hub.member("member1").wait_gone(["-n", "shop", "get", "quota", "team"]);
}

#[test]
fn full_quota_blocks_neither_failover_nor_scaling_down() {
    let Some(shop) = Shop::with_threads() else { return };
    let hub = &shop.hub;
    let divided = policy("web").on(&["member2", "member3"]).divided();
    hub.apply(format!("{}{divided}{}", block(GUIDE, "yaml"), deployment("web", 6)));
    shop.runs("member2", 3);
    hub.patch("-n shop deploy web", r#"{"spec":{"revisionHistoryLimit":0}}"#);
    hub.kubectl("-n shop set resources deploy/web --requests=cpu=2").ok();
    hub.scale("-n shop deploy/web", 8);
    shop.reports("needs 16 in all");
    let taint = r#"{"spec":{"taints":[{"key":"broken","effect":"NoExecute"}]}}"#;
    hub.patch("cluster member3", taint);
    shop.runs("member2", 6);
    assert_eq!(hub.member("member2").kubectl(CPU).ok(), "<>");

    // Each of these needs two pods, and all of them compete for the freed capacity at once.
    hub.apply((0..12).map(|it| deployment(&format!("w{it}"), 1)).collect::<String>());
    hub.shows("-n shop get resourcebinding w11-deployment -o yaml", "QuotaExceeded");
    hub.scale("-n shop deploy/web", 1);
    shop.runs("member2", 1);
    hub.shows(QUOTA, r#"overallUsed: cpu: "0" pods: "5""#);
    assert!(shop.versions("member1", "deployments").ends_with(",1 1"));
}

#[test]
fn staged_revision_beyond_a_quota_neither_passes_nor_loses_the_workload() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let rollout = "-n shop get stagedrollout web";
    let place = |cluster: &str| policy("web").on(&[cluster]).to_string();
    hub.apply(format!("{}{}{}", block(GUIDE, "yaml"), place("member2"), deployment("web", 2)));
    shop.runs("member2", 2);
    // The healthy ConfigMap must not let the stage pass.
    hub.create("-n shop configmap settings");
    hub.apply(ROLLOUT);
    hub.shows(rollout, "1 Complete");
    hub.kubectl("-n shop set resources deploy/web --requests=cpu=2").ok();
    hub.shows(rollout, "too little cpu");
    hub.scale("-n shop deploy/web", 1);
    hub.apply(place("member3"));
    shop.runs("member3", 1);
    assert_eq!(hub.member("member3").kubectl(CPU).ok(), "<>");

    hub.kubectl("-n shop set image deploy/web web=nginx:2").ok();
    hub.shows(rollout, "3 Progressing");
    hub.shows(rollout, "too little cpu");
    hub.apply(place("member1"));
    shop.reports("old replicas stay on member3");
    assert!(shop.versions("member3", "deploy/web").ends_with(",1"));
    limit(&shop, r#"{"cpu":2}"#).ok();
    hub.member("member1").shows(CPU, "<2>");
    hub.member("member3").wait_gone(["-n", "shop", "get", "deploy", "web"]);
}
