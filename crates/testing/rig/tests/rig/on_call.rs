//! The role for on-call duty.

use kogge_rig::{
    Rig,
    instances::{binding, config_map, namespace},
};

const ROLLOUT: &str = "---
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: all, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap}]
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}}
  - {name: production, approval: true}
";
const VALUE: &str = "get configmap settings -n shop -o jsonpath=<{.data.value}>";

#[test]
fn on_call_duty_operates_clusters_and_changes_nothing_else() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let [first, second] = rig.members();
    hub.apply(binding("", "system:kogge:on-call", "kind: User, name: sam"));
    hub.apply(namespace("shop") + &config_map("shop", "settings", 1));
    second.shows(VALUE, "<1>");
    hub.apply(ROLLOUT);
    hub.shows("get stagedrollout all -n shop", "Complete");
    let sam = hub.as_user("sam");

    hub.apply(config_map("shop", "settings", 2));
    first.shows(VALUE, "<2>");
    rig.pass_seconds(10);
    sam.kogge("rollout approve all -n shop").ok();
    second.shows(VALUE, "<2>");
    hub.shows("get stagedrollout all -n shop", "Complete");
    sam.kogge("rollout undo all -n shop").ok();
    first.shows(VALUE, "<1>");
    for command in [
        "cordon member1",
        "drain member1 --no-wait",
        "uncordon member1",
        "freeze member1 --for 1h",
        "unfreeze member1 --for 10m",
        "unfreeze member1",
    ] {
        sam.kogge(command).ok();
    }

    for (patch, field) in [
        (r#"{"metadata":{"labels":{"env":"production"}}}"#, "metadata.labels.env"),
        (r#"{"spec":{"apiEndpoint":"https://other.invalid"}}"#, "spec.apiEndpoint"),
        (r#"{"spec":{"taints":[{"key":"own","effect":"NoExecute"}]}}"#, "spec.taints"),
        (r#"{"metadata":{"annotations":{"kogge.dev/learn-kinds":"false"}}}"#, "learn-kinds"),
    ] {
        sam.kubectl(["patch", "cluster", "member1", "--type=merge", "-p", patch]).fails(field);
    }
    sam.kubectl("delete cluster member1").fails("cannot delete");
    assert_eq!(sam.kubectl("auth can-i patch clusters --subresource=status -A").out, "no\n");
    sam.kubectl(r#"patch stagedrollout all -n shop --type=json -p [{"op":"remove","path":"/spec/stages/1"}]"#)
        .fails("spec.stages");
    sam.kubectl("get secrets -n kogge-system").fails("cannot list");
}
