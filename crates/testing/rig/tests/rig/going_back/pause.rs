//! kogge leaves a namespace alone while its data is restored, and then takes the restored objects over.

use kogge_model::ObjectKey;
use kogge_rig::{
    Rig,
    instances::{claim, config_map, namespace},
};
use kogge_testkit::Api;
use serde_json::{Value, json};

use super::{CANARY, Way, both_ways, reports, start, tags, web};
use crate::shop::Shop;

fn pause(shop: &Shop) {
    shop.hub.annotate("cluster member1", "kogge.dev/paused-namespaces=default");
    shop.hub.shows("get cluster member1 -o jsonpath={.status.pausedNamespaces}", "default");
}

/// Creates a saved object as Velero does: with a new uid, and then with its old field managers.
pub fn restore(cluster: &Api, saved: &Value, restore: &str) -> Value {
    let old = &saved["metadata"];
    let mut object = json!({"apiVersion": saved["apiVersion"], "kind": saved["kind"], "spec": saved["spec"],
        "metadata": {"name": old["name"], "namespace": old["namespace"], "labels": old["labels"]}});
    object["metadata"]["labels"]["velero.io/restore-name"] = restore.into();
    object["spec"].as_object_mut().unwrap().remove("volumeName");
    cluster.apply(&object);
    let managers = json!({"metadata": {"managedFields": old["managedFields"]}});
    cluster.merge(&ObjectKey::of(saved), None, &managers).unwrap()
}

#[test]
fn pause_outlasts_restarts_and_its_end_takes_the_copies_over() {
    both_ways(|way| {
        let mut shop = start(way, "stages: [{name: all}]");
        shop.hub.delete("clusterstagedrollout all");
        shop.hub.apply(namespace("other") + &config_map("other", "repaired", 1));
        let version = |tag| web(tag) + &claim("default", "data");
        shop.commit("app", &version("1"));
        shop.rig.pass_seconds(60);
        let keys = [
            ObjectKey::new("apps", "Deployment", "default", "web"),
            ObjectKey::new("", "PersistentVolumeClaim", "default", "data"),
        ];
        let [workload, mut data] = keys.each_ref().map(|it| shop.cluster.find(it).unwrap());

        pause(&shop);
        for object in ["deploy web", "pvc data", "configmap repaired -n other"] {
            shop.cluster.delete(format!("{object} --wait=false"));
        }
        if way == Way::Templates {
            shop.hub.shows("get deploy web", "0/1");
        }
        shop.commit("app", &version("2"));
        shop.rig.pass_seconds(20);
        shop.rig.restart();
        shop.rig.pass_seconds(40);
        assert_eq!(keys.each_ref().map(|it| shop.cluster.find(it)), [None, None]);
        shop.cluster.get("configmap repaired -n other");
        let states = || shop.hub.get("resourcebindings,kustomizations -A -o json");
        assert!(states().contains("while its data is restored"));

        data["spec"]["resources"]["requests"]["storage"] = "3Gi".into();
        let copies = [workload, data]
            .map(|it| restore(&shop.cluster, &it, "monday")["metadata"]["uid"].take());
        shop.hub.annotate("cluster member1", "kogge.dev/paused-namespaces-");
        shop.rig.pass_seconds(30);
        assert_eq!(tags(&shop), ["2", "2"]);
        assert_eq!(shop.hub.get("cluster member1 -o jsonpath={.status.pausedNamespaces}"), "");
        assert_eq!(
            keys.map(|it| shop.cluster.find(&it).unwrap()["metadata"]["uid"].take()),
            copies
        );
        assert_eq!(
            shop.cluster.get("pvc data -o jsonpath={.spec.resources.requests.storage}"),
            "3Gi"
        );
        let applied = shop.hub.get("resourcebindings -A -o jsonpath={.items[*].status.conditions[?(@.type=='FullyApplied')].status}");
        assert!(applied.split(' ').all(|it| it == "True"), "{}", states());
    });
}

#[test]
fn workload_that_a_restore_has_stopped_undoes_no_rollout() {
    both_ways(|way| {
        let shop = start(way, &format!("onFailure: Undo, stages: [{{{CANARY}, soak: 1h}}]"));
        shop.commit("app", &web("2"));
        reports(&shop, "soaks");
        pause(&shop);
        shop.cluster.delete("deploy web");
        reports(&shop, "has no verdict");
        shop.hub.shows("get clusterstagedrollout all", "Stopped");
    });
}

#[test]
fn unready_pods_fail_over_only_after_the_pause() {
    let shop = Shop::on(Rig::up(2), &[]);
    shop.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default},
          spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], propagateDeps: true,
            failover: {application: {decisionConditions: {tolerationSeconds: 20}}},
            placement: {clusterAffinities: [{affinityName: main, clusterNames: [member1]},
              {affinityName: spare, clusterNames: [member2]}]}}}",
    );
    shop.hub.apply(web("1"));
    shop.rig.pass_seconds(20);
    pause(&shop);
    shop.cluster.annotate("pods -l app=web", "kogge.dev/sim-fault=crash");
    shop.rig.pass_seconds(120);
    shop.rig.cluster("member2").lacks("deploy web");
    shop.hub.annotate("cluster member1", "kogge.dev/paused-namespaces-");
    shop.rig.pass_seconds(120);
    shop.rig.cluster("member2").get("deploy web");
}
