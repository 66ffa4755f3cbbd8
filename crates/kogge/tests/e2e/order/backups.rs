//! Restored objects return to their policies, and an empty backup protects nothing.

use kogge_testkit::{Api, Fleet, Hub};

use super::{CONFIG_MAPS, config_map, namespace, on, policies, policy, run_all, runs_on};
use crate::scenarios::helm::charts::apply;

#[test]
fn objects_get_their_own_policy_in_any_order() {
    let dir = tempfile::tempdir().unwrap();
    let Some(fleet) = Fleet::or_skip(&["--members=2"]) else { return };
    let hub = fleet.hub.clone();
    hub.kogge(format!("backup location add disk {}", dir.path().join("backups").display())).ok();
    run_all(
        &hub,
        &[
            policies::policy_below_its_object_takes_it_from_the_wildcard,
            policies::object_of_an_earlier_release_moves_on_request,
            policies::apply_writes_no_object_without_its_policy,
            restored_object_returns_to_its_policy_and_its_cluster,
            restored_object_obeys_the_present_policy,
            restore_writes_no_object_without_its_policy,
            filtered_backup_keeps_a_secret_from_a_broader_policy,
            empty_backup_protects_nothing,
            |hub| {
                hub.kogge("backup list --cluster membr1").fails("the fleet has no cluster membr1");
            },
        ],
    );
}

fn back_up(hub: &Api, name: &str) {
    hub.kogge(format!("backup create {name} --hub-only --include-namespaces {name}")).ok();
}

/// A new object would get the other policy, and by this one it would get the first group.
fn restored_object_returns_to_its_policy_and_its_cluster(hub: &Api) {
    let selector = "{apiVersion: v1, kind: ConfigMap, namespace: shop}";
    let groups = |first: &str| {
        let placement = format!(
            "clusterAffinities: [{{affinityName: a, labelSelector: {{matchLabels: {{{first}}}}}}}, \
             {{affinityName: b, clusterNames: [member2]}}]"
        );
        policy("shop", "holder", selector, &placement)
    };
    let overrides = format!(
        "apiVersion: policy.karmada.io/v1alpha1\nkind: OverridePolicy\n\
         metadata: {{name: value, namespace: shop}}\nspec: {{resourceSelectors: [{selector}], \
         overrideRules: [{{overriders: {{plaintext: \
         [{{path: /data/value, operator: replace, value: overridden}}]}}}}]}}\n---\n"
    );
    apply(
        hub,
        &(namespace("shop")
            + &groups("shop: first")
            + &overrides
            + &config_map("shop", "web", "1")),
    );
    runs_on(hub, "-n shop cm/web", &["member2"]);
    hub.label("cluster member1", "shop=first");
    apply(
        hub,
        &policy("shop", "better", "{apiVersion: v1, kind: ConfigMap, name: web}", &on("member1")),
    );
    back_up(hub, "shop");
    hub.delete("namespace shop");
    runs_on(hub, "-n shop cm/web", &[]);
    for (flags, namespace) in [("", "shop"), (" --namespace-mappings shop:copy", "copy")] {
        hub.kogge(format!("restore shop{flags}")).ok();
        runs_on(hub, &format!("-n {namespace} cm/web"), &["member2"]);
        let value = hub
            .member("member2")
            .kubectl(format!("get -n {namespace} cm/web -o jsonpath={{.data.value}}"));
        assert_eq!(value.ok(), "overridden");
        assert!(hub.why("cm/web", namespace).contains(&format!("Policy {namespace}/holder: ")));
    }
}

fn restored_object_obeys_the_present_policy(hub: &Api) {
    let own = |cluster| {
        policy("", "strict", "{apiVersion: v1, kind: ConfigMap, namespace: strict}", &on(cluster))
    };
    apply(hub, &(namespace("strict") + &own("member1") + &config_map("strict", "web", "1")));
    runs_on(hub, "-n strict cm/web", &["member1"]);
    back_up(hub, "strict");
    hub.delete("-n strict cm/web");
    runs_on(hub, "-n strict cm/web", &[]);
    apply(hub, &own("member9"));
    hub.kogge("restore strict").ok();
    hub.shows("get events -n strict", "ScheduleBindingFailed");
    assert_eq!(
        hub.kubectl("get -n strict resourcebinding/web-configmap -o jsonpath={.spec.clusters[*]}")
            .ok(),
        ""
    );
    let mapped = hub.kogge("restore strict --namespace-mappings strict:loose");
    assert!(mapped.out.contains("does not select it in namespace loose"), "{mapped:?}");
    hub.lacks("-n loose cm/web");
}

fn restore_writes_no_object_without_its_policy(hub: &Api) {
    let own = policy("vault", "own", CONFIG_MAPS, &on("member1"));
    apply(hub, &(namespace("vault") + &own + &config_map("vault", "key", "1")));
    runs_on(hub, "-n vault cm/key", &["member1"]);
    back_up(hub, "vault");
    hub.delete("namespace vault");
    let dry_run = |flags| hub.kogge(format!("restore vault --dry-run{flags}")).out;
    assert!(dry_run(" --include-resources configmaps").contains("restore that policy too"));
    assert!(!dry_run("").contains("the hub lacks"));
    hub.kogge("restore vault --include-resources configmaps").fails("1 error");
    let refused = "
apiVersion: v1
kind: ConfigMap
metadata: {name: damage, namespace: kogge-system}
data:
  rules: |
    version: v1
    resourceModifierRules:
    - conditions: {groupResource: propagationpolicies.policy.karmada.io}
      patches: [{operation: add, path: /spec/preemption, value: Sometimes}]
---
apiVersion: velero.io/v1
kind: Restore
metadata: {name: damaged, namespace: kogge-system}
spec: {backupName: vault, resourceModifier: {kind: ConfigMap, name: damage}}";
    apply(hub, refused);
    hub.shows(
        "get -n kogge-system restores.velero.io damaged -o jsonpath={.status.phase}",
        "PartiallyFailed",
    );
    hub.shows(
        "get -n kogge-system restores.velero.io damaged -o yaml",
        "it was not restored, since",
    );
    hub.lacks("-n vault cm/key");
}

fn filtered_backup_keeps_a_secret_from_a_broader_policy(hub: &Api) {
    let own = policy("safe", "own", "{apiVersion: v1, kind: Secret}", &on("member1"));
    let secret = "apiVersion: v1\nkind: Secret\n\
                  metadata: {name: key, namespace: safe, labels: {app: safe}}\n";
    apply(hub, &(namespace("safe") + &own + secret));
    runs_on(hub, "-n safe secret/key", &["member1"]);
    hub.kogge("backup create label --hub-only -l app=safe").ok();
    hub.kogge(
        "backup create kind --hub-only --include-namespaces safe --include-resources secrets",
    )
    .ok();
    hub.kogge("backup drill label").ok();
    hub.delete("namespace safe");
    runs_on(hub, "-n safe secret/key", &[]);
    for name in ["label", "kind"] {
        let restored = hub.kogge(format!("restore {name}"));
        assert!(restored.out.contains("create that policy, and restore again"), "{restored:?}");
        hub.lacks("-n safe secret/key");
    }
    apply(hub, &own);
    hub.kogge("restore kind --namespace-mappings safe:unsafe").fails("1 error");
    hub.kogge("restore label").ok();
    runs_on(hub, "-n safe secret/key", &["member1"]);
}

fn empty_backup_protects_nothing(hub: &Api) {
    hub.kogge("backup create typo --cluster member1 --include-namespaces shpo")
        .fails("has no object");
    let listed = hub.kogge("backup list").ok().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(listed.contains("member1 Unprotected - - typo: it has no object"), "{listed}");
    hub.shows(
        "get --raw /metrics",
        r#"kogge_backup_last_failed{source="cluster",cluster="member1"} 1.0"#,
    );
    let plan = hub.kogge("upgrade plan --to 1.38 --cluster member1");
    assert!(plan.out.contains("has completed with any object"), "{plan:?}");
    for flag in ["", " --dry-run"] {
        assert!(!hub.kogge(format!("restore typo{flag}")).is_success);
    }
}

#[test]
fn new_hub_without_clusters_takes_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let running = Hub::start(&[]);
    let hub = &running.api;
    hub.kogge(format!("backup create --to {}", dir.path().join("backups").display())).ok();
}
