//! FederatedResourceQuotas, from kubectl to the clusters.

use kogge_testkit::manifests::{deployment, policy};

use crate::karmada::shop::{Shop, block, replicas_override};

const GUIDE: &str = include_str!("../../../../../docs/guide/quotas.md");
const QUOTA: &str = "-n shop get federatedresourcequota team -o yaml";
const CPU: &str = "-n shop get deploy web -o jsonpath=<{..requests.cpu}>";
const ROLLOUT: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: web, namespace: shop}
spec: {stages: [{name: all}]}";

fn limit(shop: &Shop, overall: &str) -> crate::lines::Printed {
    let patch = format!(r#"{{"spec":{{"overall":{overall}}}}}"#);
    shop.hub.line(&format!("-n shop patch federatedresourcequota team --type=merge -p {patch}"))
}

#[test]
fn growth_beyond_a_quota_reaches_no_cluster_even_after_a_restart() {
    let Some(mut shop) = Shop::or_skip() else { return };
    shop.hub.send("apply", block(GUIDE, "yaml"));
    for line in block(GUIDE, "sh").lines().skip(2) {
        shop.hub.line(line.trim_start_matches("kubectl ")).ok();
    }
    shop.reports("QuotaExceeded");
    assert!(shop.hub.why("deploy/web", "shop").contains("team has too little pods left"));
    shop.hub.shows(QUOTA, r#"overallUsed: cpu: "0" pods: "6""#);
    shop.hub.line("-n shop set resources deploy/web --requests=cpu=200m").ok();
    shop.reports("its earlier pod template");
    let before = shop.versions("member1", "deploy/web quota/team");
    assert!(before.ends_with(",1"), "{before}");
    shop.restart();
    assert_eq!(shop.versions("member1", "deploy/web quota/team"), before);

    limit(&shop, r#"{"pods":2}"#).fails("spec.overall[pods]");
    limit(&shop, r#"{"pods":9,"cpu":null,"services":1}"#).warns("spec.overall[services]");
    shop.runs("member2", 3);
    let hub = &shop.hub;
    hub.member("member2").shows(CPU, "<200m>");
    hub.shows(QUOTA, r#"overallUsed: pods: "9""#);
    hub.send("apply", &replicas_override(4));
    hub.shows(QUOTA, "UncountedOverrides");

    hub.line("-n shop create rolebinding jane --clusterrole=admin --user=jane").ok();
    hub.shows("-n shop auth can-i patch deployments --as=jane", "yes");
    hub.line("-n shop delete federatedresourcequota team --as=jane").fails("Forbidden");
    hub.line("-n shop label federatedresourcequota team a=b --as=jane").fails("Forbidden");
    hub.line("-n shop delete federatedresourcequota team").ok();
    hub.member("member1").wait_gone(&["-n", "shop", "get", "quota", "team"]);
}

#[test]
fn full_quota_blocks_neither_failover_nor_scaling_down() {
    let Some(shop) = Shop::or_skip() else { return };
    let hub = &shop.hub;
    let divided = policy("web").on(&["member2", "member3"]).divided();
    hub.send("apply", &format!("{}{divided}{}", block(GUIDE, "yaml"), deployment("web", 6)));
    shop.runs("member2", 3);
    hub.line(r#"-n shop patch deploy web -p {"spec":{"revisionHistoryLimit":0}}"#).ok();
    hub.line("-n shop set resources deploy/web --requests=cpu=2").ok();
    hub.line("-n shop scale deploy/web --replicas=8").ok();
    shop.reports("needs 16 in all");
    let taint = r#"{"spec":{"taints":[{"key":"broken","effect":"NoExecute"}]}}"#;
    hub.line(&format!("patch cluster member3 --type=merge -p {taint}")).ok();
    shop.runs("member2", 6);
    assert_eq!(hub.member("member2").line(CPU).ok(), "<>");

    // Each of these needs two pods, and all of them compete for the freed capacity at once.
    hub.send("apply", &(0..12).map(|it| deployment(&format!("w{it}"), 1)).collect::<String>());
    hub.shows("-n shop get resourcebinding w11-deployment -o yaml", "QuotaExceeded");
    hub.line("-n shop scale deploy/web --replicas=1").ok();
    shop.runs("member2", 1);
    hub.shows(QUOTA, r#"overallUsed: cpu: "0" pods: "5""#);
    assert!(shop.versions("member1", "deployments").ends_with(",1 1"));
}

#[test]
fn staged_revision_beyond_a_quota_neither_passes_nor_loses_the_workload() {
    let Some(shop) = Shop::or_skip() else { return };
    let (hub, rollout) = (&shop.hub, "-n shop get stagedrollout web");
    let place = |cluster: &str| policy("web").on(&[cluster]).to_string();
    hub.send(
        "apply",
        &format!("{}{}{}", block(GUIDE, "yaml"), place("member2"), deployment("web", 2)),
    );
    shop.runs("member2", 2);
    // The healthy ConfigMap must not let the stage pass.
    hub.line("-n shop create configmap settings").ok();
    hub.send("apply", ROLLOUT);
    hub.shows(rollout, "1 Complete");
    hub.line("-n shop set resources deploy/web --requests=cpu=2").ok();
    hub.shows(rollout, "too little cpu");
    hub.line("-n shop scale deploy/web --replicas=1").ok();
    hub.send("apply", &place("member3"));
    shop.runs("member3", 1);
    assert_eq!(hub.member("member3").line(CPU).ok(), "<>");

    hub.line("-n shop set image deploy/web web=nginx:2").ok();
    hub.shows(rollout, "3 Progressing");
    hub.shows(rollout, "too little cpu");
    hub.send("apply", &place("member1"));
    shop.reports("keptObjects");
    assert!(shop.versions("member3", "deploy/web").ends_with(",1"));
    limit(&shop, r#"{"cpu":2}"#).ok();
    hub.member("member1").shows(CPU, "<2>");
    hub.member("member3").wait_gone(&["-n", "shop", "get", "deploy", "web"]);
}
