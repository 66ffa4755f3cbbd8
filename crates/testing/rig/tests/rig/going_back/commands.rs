//! A command that exits with 0 has done what it says.

use kogge_rig::{
    Rig,
    instances::{binding, claim, config_map, definition, kustomization, namespace},
};
use kogge_testkit::kubectl;

use super::{CANARY, Way, both_ways, lose_copies, reports, start, tags, web};
use crate::shop::Shop;

const UNDO: &str = "rollout undo all --cluster-wide";

const DATABASE: &str = "---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: retained}
provisioner: PROVISIONER
reclaimPolicy: Retain
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: orders}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}, annotations: {backup.velero.io/backup-volumes: data}}
    spec: {containers: [{name: db, image: db}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: retained, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
";

pub(super) fn has_programs() -> bool {
    kubectl::or_skip(kubectl::Version::V1_37).is_some()
}

#[test]
fn undo_fails_while_its_source_is_lost_or_its_instance_is_suspended() {
    if !has_programs() {
        return;
    }
    let mut shop = start(Way::Instances, &format!("stages: [{{{CANARY}, soak: 1h}}]"));
    shop.commit("app", &web("2"));
    reports(&shop, "soaks");
    let [git, away] = [".git", "away"].map(|it| shop.repository.path().join(it));
    std::fs::rename(&git, &away).unwrap();
    lose_copies(&mut shop);
    shop.rig.pass_seconds(10);
    shop.hub.kogge(format!("{UNDO} --no-wait")).ok();
    reports(&shop, "the hub has no copy");
    shop.hub.kogge(format!("{UNDO} --timeout 1s")).fails("revision 1 is not back on member1");
    shop.hub.shows("get events -n kogge-system", "EarlierRevisionLost");

    let instance = "kustomization app.member1 -n kogge-system";
    shop.hub.patch(instance, r#"{"spec": {"suspend": true}}"#);
    std::fs::rename(&away, &git).unwrap();
    shop.rig.pass_seconds(60);
    shop.hub.kogge(UNDO).fails("it is suspended");
    shop.hub.patch(instance, r#"{"spec": {"suspend": false}}"#);
    shop.hub.kogge(UNDO).ok();
    assert_eq!(tags(&shop), ["1", "1"]);
}

#[test]
fn preview_of_a_recovery_has_only_real_changes() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = start(way, "stages: [{name: all, approval: true}]");
        shop.hub.apply(namespace("shop") + &web("1").replace("default", "shop"));
        shop.hub.kubectl("create deployment plain -n shop --image=plain").ok();
        shop.hub.kubectl("expose deployment web -n shop --port=80 --type=NodePort").ok();
        shop.rig.pass_seconds(10);
        let backup = shop.rig.copy_store();
        shop.commit("app", &web("2"));
        reports(&shop, "waits for an approval");
        shop.hub.kogge("rollout approve all --cluster-wide").ok();
        reports(&shop, "revision 2 is on all stages");
        shop.rig.recover(backup);
        shop.rig.pass_seconds(20);
        shop.hub.kogge("rebalance deploy/web").fails("nothing was changed");

        let preview = shop.hub.kogge("identity recovered --dry-run").ok();
        assert!(preview.contains(r#""web:2" -> "web:1""#), "{preview}");
        assert_eq!(preview.matches(" -> ").count(), 1, "{preview}");
        assert!(preview.contains("Plan for 2 clusters: 2 suspended."), "{preview}");
        shop.hub.kogge("identity recovered").ok();
        shop.hub.annotate("cluster member1", "kogge.dev/ahead-of-hub-");
        shop.rig.pass_seconds(30);
        assert_eq!(tags(&shop), ["1", "2"]);
    });
}

#[test]
fn preview_of_a_recovery_keeps_an_object_that_was_applied_again() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    rig.pass_seconds(10);
    let backup = rig.copy_store();
    rig.hub().apply(web("1"));
    rig.cluster("member1").shows("get deploy web", "1/1");
    rig.recover(backup);
    rig.pass_seconds(20);
    let preview = || rig.hub().kogge("identity recovered --dry-run").ok();
    assert!(preview().contains("delete deployment.apps/web"), "{}", preview());
    rig.hub().apply(web("1"));
    rig.pass_seconds(1);
    assert!(!preview().contains("deployment.apps/web"), "{}", preview());
}

#[test]
fn freeze_during_a_recovery_is_stored_for_its_end() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    rig.recover(rig.copy_store());
    let printed = rig.hub().kogge("freeze member1");
    assert!(printed.is_success && printed.err.contains("after the recovery"), "{printed:?}");
    rig.end_recovery();
    let frozen = "get cluster member1 -o jsonpath={.status.conditions[?(@.type=='Frozen')].status}";
    rig.hub().shows(frozen, "True");
}

#[test]
fn preview_of_a_recovery_has_new_kinds_and_the_objects_of_a_removed_child() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let root = web("1") + &kustomization("db", "shop", "db", "");
    let mut shop = Shop::on(rig, &[("app", root), ("db", claim("default", "data"))]);
    shop.add("app", "");
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    shop.rig.recover(shop.rig.copy_store());
    let queue = "---\n{apiVersion: example.com/v1, kind: Queue, metadata: {name: jobs, namespace: default}}";
    shop.commit("app", &(web("1") + &definition("Queue", "size") + queue));
    shop.rig.pass_seconds(20);
    let preview = shop.hub.kogge("identity recovered --dry-run").ok();
    for line in ["create queue.example.com/jobs", "delete persistentvolumeclaim/data"] {
        assert!(preview.contains(line), "{preview}");
    }
}

#[test]
fn restore_fails_for_a_claim_with_another_volume_and_binds_the_old_one_on_request() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let cluster = rig.cluster("member1");
    let volume = || {
        rig.pass_seconds(60);
        cluster.shows("get pod db-0 -n orders", "Running");
        cluster.get("pvc data-db-0 -n orders -o jsonpath={.spec.volumeName}")
    };
    let provisioner = cluster.get("storageclasses -o jsonpath={.items[0].provisioner}");
    hub.apply(namespace("orders") + &DATABASE.replace("PROVISIONER", &provisioner));
    let old = volume();
    cluster.apply(config_map("orders", "wanted", 1) + &config_map("orders", "other", 1));
    let vault = tempfile::tempdir().unwrap();
    let taken = hub.kogge(format!("backup create monday --to {}", vault.path().display())).ok();
    assert!(
        taken.contains("monday.member1: it lacks the data of 1 bound PVC; 1 warning"),
        "{taken}"
    );
    hub.kogge("backup grant --restore").ok();
    cluster.delete("namespace orders --wait=false");
    let newer = volume();
    assert_ne!(newer, old);

    let restore = |flags: &str| {
        hub.kogge(format!("restore monday.member1 --include-namespaces orders {flags}"))
    };
    let printed = restore("--include-resources cm/wanted,cm/mistyped");
    assert!(!printed.is_success && printed.out.contains("has no cm/mistyped"), "{printed:?}");
    cluster.get("configmap wanted -n orders");
    cluster.lacks("configmap other -n orders");

    let printed = restore("");
    assert!(
        !printed.is_success && printed.out.contains(&format!("still on volume {old}")),
        "{printed:?}"
    );
    restore("--restore-volumes=false").ok();
    let printed = restore("--rebind-volumes").ok();
    assert!(printed.contains(&newer) && !printed.contains("data-db-0: not restored"), "{printed}");
    assert_eq!(volume(), old);
    cluster.shows(["get", "pv", &newer], "Released");
    restore("").ok();
}

#[test]
fn failover_status_lists_an_instance_once_no_other_cluster_stands_in() {
    if !has_programs() {
        return;
    }
    let mut shop = start(Way::Instances, "stages: [{name: all}]");
    shop.rig.kill_agent("member1");
    shop.rig.pass_seconds(120);
    let status = shop.hub.kogge("failover status").ok();
    assert!(status.contains("member1") && !status.contains("web"), "{status}");

    shop.rig.cluster("member2").annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    shop.rig.pass_seconds(60);
    let status = shop.hub.kogge("failover status").ok();
    assert!(
        status.contains("web.member1 -n default  Instance  member1  -   it is DOWN"),
        "{status}"
    );
}

#[test]
fn drill_passes_after_an_approval() {
    if !has_programs() {
        return;
    }
    let shop = start(Way::Templates, "stages: [{name: all, approval: true}]");
    shop.commit("app", &web("2"));
    reports(&shop, "waits for an approval");
    shop.hub.kogge("rollout approve all --cluster-wide").ok();
    let vault = tempfile::tempdir().unwrap();
    shop.hub.kogge(format!("backup create monday --hub-only --to {}", vault.path().display())).ok();
    shop.hub.kogge("backup drill monday").ok();
}

#[test]
fn command_without_its_right_fails_and_names_the_rest() {
    if !has_programs() {
        return;
    }
    let shop = start(Way::Templates, "stages: [{name: all, approval: true}]");
    let hub = &shop.hub;
    shop.commit("app", &web("2"));
    reports(&shop, "waits for an approval");
    let vault = tempfile::tempdir().unwrap();
    hub.kogge(format!("backup create monday --hub-only --to {}", vault.path().display())).ok();
    hub.apply("{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: second}, rules: [
        {apiGroups: ['*'], resources: ['*'], verbs: [get, list]},
        {apiGroups: ['*'], resources: [clusters], resourceNames: [member2], verbs: [patch, update]}]}");
    hub.apply(binding("", "second", "kind: User, name: sam"));
    std::fs::write(shop.rig.dir().join("new.yaml"), config_map("default", "new", 1)).unwrap();
    let sam = hub.as_user("sam");
    for command in ["cordon", "drain", "uncordon", "freeze", "unfreeze"] {
        let printed = sam.kogge(format!("{command} member1 member2"));
        assert!(printed.err.contains("could not change cluster member1"), "{printed:?}");
        printed.fails("has worked only for member2");
    }
    for command in [
        "apply -f new.yaml",
        "backup create tuesday --hub-only",
        "backup delete monday",
        "backup grant --restore",
        "backup schedule nightly --schedule @daily --hub-only",
        "identity rotate",
        "identity ca rotate",
        "rebalance deploy/web",
        "restore monday",
        "rollout approve all --cluster-wide",
        "rollout unfreeze all --cluster-wide --for 1h",
        "token create",
        "trust default",
        "unjoin member1 --force",
        UNDO,
    ] {
        sam.kogge(command).fails("sam");
    }
}
