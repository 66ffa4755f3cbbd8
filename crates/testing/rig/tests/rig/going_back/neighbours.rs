//! A cluster that is ahead of a restored hub holds only the objects of the rollouts that are behind.

use kogge_rig::instances::{config_map, namespace};

use super::{
    Way, both_ways,
    commands::has_programs,
    recovery::{APPROVE, end_recovery, generations, start_in_two_stages},
    reports, tags, web,
};
use crate::shop::Shop;

const HOLD: &str =
    "get cluster member2 -o jsonpath={.status.conditions[?(@.type=='AheadOfHub')].message}";

/// Production runs version 2, the backup has version 1, and Git has version 3.
fn lose_a_release(way: Way) -> Shop {
    let mut shop = start_in_two_stages(way);
    shop.hub.apply(namespace("bank") + &web("1").replace("default", "bank"));
    shop.hub.apply(config_map("bank", "retired", 1));
    shop.rig.pass_seconds(10);
    let backup = shop.rig.copy_store();
    shop.commit("app", &web("2"));
    reports(&shop, "waits for an approval");
    shop.hub.kogge(APPROVE).ok();
    reports(&shop, "is on all stages");
    shop.commit("app", &web("3"));
    shop.rig.recover(backup);
    end_recovery(&shop);
    reports(&shop, "waits for an approval");
    shop
}

#[test]
fn another_namespace_is_scaled_repaired_and_pruned_on_a_cluster_that_is_ahead() {
    if !has_programs() {
        return;
    }
    both_ways(|way| {
        let mut shop = lose_a_release(way);
        let production = shop.rig.cluster("member2");
        shop.rig.kill_agent("member2");
        shop.rig.start_agent("member2");
        shop.hub.scale("deployment web -n bank", 3);
        shop.hub.delete("configmap retired -n bank");
        production.delete("deployment web -n bank");
        shop.rig.pass_seconds(30);
        assert_eq!(production.get("deploy web -n bank -o jsonpath={.spec.replicas}"), "3");
        production.lacks("configmap retired -n bank");
        assert_eq!(tags(&shop), ["3", "2"]);
        let held = if way == Way::Templates { "namespace default" } else { "/app -n kogge-system" };
        shop.hub.shows(HOLD, held);

        shop.hub.kogge(APPROVE).ok();
        reports(&shop, "is on all stages");
        assert_eq!(generations(&shop), ["3", "3"]);
    });
}

#[test]
fn hold_names_the_parent_whose_override_fails() {
    if !has_programs() {
        return;
    }
    let shop = lose_a_release(Way::Instances);
    shop.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: OverridePolicy, metadata: {name: broken, namespace: kogge-system},
          spec: {resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: app}],
            overrideRules: [{targetCluster: {clusterNames: [member2]},
              overriders: {plaintext: [{path: /spec/absent/field, operator: replace, value: 1}]}}]}}",
    );
    shop.rig.pass_seconds(30);
    reports(&shop, "waits for an approval");
    shop.hub.kogge(APPROVE).ok();
    shop.hub.scale("deployment web -n bank", 3);
    shop.rig.pass_seconds(30);
    let replicas = "deploy web -n bank -o jsonpath={.spec.replicas}";
    assert_eq!(shop.rig.cluster("member2").get(replicas), "3");
    shop.hub.shows(HOLD, "kogge why kustomization.kustomize.toolkit.fluxcd.io/app");
    assert_eq!(tags(&shop), ["3", "2"]);
}
