//! Clusters that leave the fleet, by request or by silence.

use kogge_rig::Rig;

const WEB: &str = "---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: default}, spec: {replicas: 2,
 selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}}
---
{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default},
 spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {
   clusterTolerations: [{key: cluster.karmada.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 600}],
   replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted},
   clusterAffinity: {clusterNames: [member1, member2]}}}}
";

#[test]
fn unjoin_deletes_the_roles_that_the_hub_has_granted_itself() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    hub.kogge("backup grant").ok();
    cluster.apply(hub.kogge("backup grant --restore --print").ok());
    cluster.shows("get clusterrolebindings", "kogge-backup");
    rig.unjoin("member1");
    for kind in ["clusterrolebinding", "clusterrole"] {
        cluster.lacks([kind, "kogge-backup"]);
        cluster.get([kind, "kogge-restore"]);
    }
}

#[test]
fn failover_status_counts_down_and_a_dead_cluster_has_a_note() {
    let Some(mut rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    hub.apply(WEB);
    hub.annotate("cluster member1", "kogge.dev/dead-after=10m");
    rig.pass_seconds(10);
    rig.kill_agent("member1");
    rig.pass_seconds(120);
    let status = hub.kogge("failover status").ok();
    assert!(status.contains("counts as dead in "), "{status}");
    assert!(status.contains("kogge failover approve member1"), "{status}");
    assert!(!hub.get("cluster member1").contains("Dead"));

    rig.pass_seconds(600);
    let status = hub.kogge("failover status").ok();
    assert!(status.contains("moves in ") && !status.contains("counts as dead"), "{status}");
    let table = hub.get("cluster member1");
    assert!(table.contains(" Dead"), "{table}");
}
