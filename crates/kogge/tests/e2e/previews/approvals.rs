//! Each approval lists its effect by cluster, and its dry run changes nothing.

use std::fs;

use kogge_git::{Author, commit_all};
use kogge_testkit::{
    Api, Fleet, SOON,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};

use super::{assert_has, claim, config_maps};
use crate::pulled::now;

fn shop_on(cluster: &str) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: shop, namespace: shop}}
spec:
  resourceSelectors: [{{apiVersion: v1, kind: ConfigMap}}, {{apiVersion: v1, kind: PersistentVolumeClaim}}]
  placement: {{clusterAffinity: {{clusterNames: [{cluster}]}}}}
"
    )
}

#[test]
fn held_deletions_of_a_cluster_are_listed() {
    let fleet = Fleet::start(&["--members=2"]);
    let hub = fleet.hub.clone();
    let member = hub.member("member1");
    hub.apply([NAMESPACE, &shop_on("member1"), &claim("shop"), &config_maps("shop", 20)].concat());
    member.shows("-n shop get cm c19", "c19");
    member.create("-n shop configmap copy");
    member.label("-n shop configmap copy", "kogge.dev/managed=true");
    hub.apply(shop_on("member2"));
    hub.shows("get cluster member1 -o yaml", "kogge approve cluster/member1 --dry-run");
    let listed = wait_until(SOON, "all objects have left", || {
        let listed = hub.kogge("approve cluster/member1 --dry-run").out;
        listed.contains("left on member1, since it may hold data").then_some(listed)
    });
    assert_has(&listed, &["member1 - delete configmap/c", "Nothing was changed"]);
    assert!(!listed.contains("copy") && !listed.contains("delete namespace"), "{listed}");
    hub.shows("get cluster member1 -o yaml", "WaitsForApproval");
    wait_until(SOON, "the deletions are approved", || {
        hub.kogge("approve cluster/member1").is_success.then_some(())
    });
    for it in listed.lines().filter_map(|it| it.strip_prefix("  - delete ")) {
        member.wait_gone([vec!["get"], it.split(' ').collect()].concat());
    }
    member.get("-n shop get pvc/data cm/copy");
}

#[test]
fn held_prune_is_listed() {
    let fleet = Fleet::start(&["--members=2"]);
    let hub = fleet.hub.clone();
    let repository = hub.kubeconfig.with_file_name("my-project");
    let commit = |content: &str| {
        fs::write(repository.join("manifests/many.yaml"), content).unwrap();
        let author = Author { name: "test".into(), email: "test@localhost".into() };
        commit_all(&repository, "change", &author, now()).unwrap();
    };
    commit(&config_maps("my-project", 20));
    hub.member("member2").shows("-n my-project get cm c19", "c19");
    commit("");
    hub.shows("-n kogge-system get kustomization my-project -o yaml", "PruneHeld");
    let approve = "approve kustomization/my-project -n kogge-system";
    let listed = hub.kogge(format!("{approve} --dry-run")).ok();
    assert_has(&listed, &["member1, member2 - delete configmap/c0 -n my-project", "40 to delete"]);
    hub.get("-n my-project get cm c19");
    assert_has(&hub.kogge(approve).ok(), &["40 to delete", "are approved"]);
    hub.member("member2").wait_gone(["-n", "my-project", "get", "cm", "c19"]);
}

fn federation(hub: &Api, members: &[&str]) -> String {
    let member = |name: &&str| {
        let url = hub.get(format!("cluster {name} -o jsonpath={{.spec.apiEndpoint}}"));
        format!("{{name: {name}, url: '{url}'}}")
    };
    let members: Vec<String> = members.iter().map(member).collect();
    format!(
        "{{apiVersion: federation.k8s.io/v1beta1, kind: Federation, metadata: {{name: all}}, members: [{}]}}",
        members.join(", ")
    )
}

#[test]
fn held_departures_of_a_federation_are_listed() {
    let Some(fleet) = Fleet::or_skip(&["--members=3"]) else { return };
    let hub = fleet.hub.clone();
    hub.apply(format!("{NAMESPACE}{}{}", policy("web").divided(), deployment("web", 6)));
    hub.shows("-n shop get deploy web", "6/6");
    hub.apply(federation(&hub, &["member1", "member2", "member3"]));
    hub.label("cluster member1 member2 member3", "kogge.dev/federation=all");
    hub.apply(federation(&hub, &["member1"]));
    hub.shows("get federation all -o yaml", "RemovalHeld");
    let listed = hub.kogge("approve federation/all --dry-run").ok();
    let parts = [
        "- delete cluster.cluster.karmada.io/member3",
        "member1 ~ change deployment.apps/web -n shop spec.replicas: 2 -> 6",
        "member2, member3 - delete",
        "- delete deployment.apps/web -n shop (2 replicas)",
    ];
    assert_has(&listed, &parts);
    assert_eq!(hub.get("cluster member2 -o jsonpath={.spec.taints}"), "");
    hub.kogge("approve federation/all").ok();
    hub.member("member1").shows("-n shop get deploy web", "6/6");
}

const STAGES: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: shop, namespace: shop}
spec:
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}, timeout: 14s}
  - {name: production, approval: true}
";

#[test]
fn stage_shows_its_changed_fields() {
    let Some(fleet) = Fleet::or_skip(&["--members=2"]) else { return };
    let hub = fleet.hub.clone();
    hub.apply([NAMESPACE, &deployment("web", 1), &config_maps("shop", 1)].concat());
    hub.shows("-n shop get deploy web", "1/1");
    hub.apply(STAGES);
    hub.shows("-n shop get stagedrollout shop", "1 Complete");
    hub.delete("-n shop cm c0 --wait=false");
    hub.kubectl("-n shop create secret generic token --from-literal=key=hunter2").ok();
    hub.kubectl("-n shop set image deploy/web web=nginx:1.30").ok();
    hub.member("member1").shows("-n shop get deploy web -o wide", "nginx:1.30");
    hub.shows("-n shop get stagedrollout shop", "WaitingForApproval");
    let parts = [
        "member2 - delete configmap/c0 -n shop + create secret/token -n shop",
        "image: \"nginx:1.29\" -> \"nginx:1.30\"",
        "Plan for 1 cluster",
    ];
    for command in ["status shop", "approve shop --dry-run", "approve shop"] {
        assert_has(&hub.kogge(format!("rollout {command} -n shop")).ok(), &parts);
    }
    hub.shows("-n shop get stagedrollout shop", "Complete");

    hub.kubectl("-n shop set resources deploy/web --requests=cpu=500").ok();
    hub.shows("-n shop get stagedrollout shop", "Stopped");
    hub.shows("-n shop get stagedrollout shop", "fits on no node");
    assert_has(&hub.kogge("rollout undo shop -n shop").ok(), &["member1 ~ change", "500"]);
    hub.shows("-n shop get stagedrollout shop", "Undone");
    let report = hub.kogge("check --rule staged-rollout-halted").ok();
    assert_has(&report, &["The clusters differ from the hub"]);
}
