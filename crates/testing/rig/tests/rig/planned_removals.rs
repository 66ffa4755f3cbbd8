//! A plan lists each deletion of data that can follow its merge.

use kogge_rig::instances::{claim, config_map, kustomization, namespace, policy};

use crate::shop::Shop;

pub const DELETED: &str = "delete persistentvolumeclaim/data";
pub const LEFT: &str = "persistentvolumeclaim/data -n default stays without an owner";
const MAY_STAY: &str = "persistentvolumeclaim/data -n default may stay";

fn without_data() -> String {
    config_map("default", "db", 1)
}

fn neighbour(version: u32) -> String {
    namespace("far") + &config_map("far", "far", 1) + &config_map("default", "near", version)
}

/// Two Kustomizations of one repository with objects in one namespace.
fn shop(has_instances: bool) -> Shop {
    let shop =
        Shop::with(&[("db", without_data() + &claim("default", "data")), ("near", neighbour(1))]);
    for name in ["db", "near"] {
        if has_instances {
            shop.add(name, "");
        } else {
            shop.hub.apply(kustomization(name, "shop", name, ""));
            shop.shows_ready(name, "ReconciliationSucceeded");
        }
    }
    shop.cluster.shows("get pvc", "data");
    shop.rig.pass_seconds(5);
    shop
}

/// Plans and merges a commit that drops the PVC, and gives the neighbour these objects.
#[track_caller]
fn check(next: &str, is_deleted: bool) {
    for has_instances in [false, true] {
        let shop = shop(has_instances);
        shop.repository.propose(&[("db/all.yaml", &*without_data()), ("near/all.yaml", next)]);
        let plan = shop.hub.kogge("plan --from next").ok();
        let shown = [DELETED, LEFT, MAY_STAY].map(|text| plan.contains(text));
        assert_eq!(shown, [is_deleted, !is_deleted, false], "instances: {has_instances}\n{plan}");
        shop.repository.merge();
        shop.rig.pass_seconds(60);
        let events = shop.hub.get("events -A");
        assert_eq!(shop.cluster.get("pvc -o name").is_empty(), is_deleted, "{events}");
    }
}

#[test]
fn unchanged_neighbour_keeps_no_data() {
    check(&neighbour(1), true);
}

#[test]
fn changed_neighbour_keeps_the_data() {
    check(&neighbour(2), false);
}

#[test]
fn neighbour_that_leaves_the_namespace_keeps_no_data() {
    check(&(namespace("far") + &config_map("far", "far", 1)), true);
}

#[test]
fn owner_that_came_after_the_last_commit_is_no_part_of_the_planned_one() {
    let shop = shop(false);
    shop.commit("later", &config_map("default", "later", 1));
    shop.rig.pass_seconds(20);
    shop.hub.apply(kustomization("later", "shop", "later", ""));
    shop.shows_ready("later", "ReconciliationSucceeded");
    shop.rig.pass_seconds(5);
    shop.repository.propose(&[("db/all.yaml", without_data())]);
    let plan = shop.hub.kogge("plan --from next").ok();
    assert!(plan.contains(DELETED) && !plan.contains(MAY_STAY), "{plan}");
}

#[test]
fn doubt_that_may_end_before_the_merge_hides_no_deletion() {
    for has_instances in [false, true] {
        let shop = shop(has_instances);
        let placed = if has_instances { policy("new", "", "") } else { String::new() };
        shop.commit("new", &config_map("default", "new", 1));
        shop.hub
            .apply(placed + &kustomization("new", "shop", "new", "dependsOn: [{name: absent}]"));
        let name = if has_instances { "new.member1" } else { "new" };
        shop.rig.pass_seconds(20);
        shop.shows_ready(name, "DependencyNotReady");
        shop.repository.propose(&[("db/all.yaml", without_data())]);
        let plan = shop.hub.kogge("plan --from next").ok();
        assert!(plan.contains(DELETED) && plan.contains(MAY_STAY), "{plan}");

        shop.hub.apply(kustomization("new", "shop", "new", ""));
        shop.shows_ready(name, "ReconciliationSucceeded");
        shop.rig.pass_seconds(5);
        shop.repository.merge();
        shop.cluster.wait_gone("get pvc data");
    }
}

#[test]
fn deletion_policy_of_a_dropped_kustomization_counts() {
    let child = kustomization("db", "shop", "db", "deletionPolicy: Delete");
    let child = child.replace("prune: true", "prune: false");
    let shop = Shop::with(&[("root", without_data() + &child), ("db", claim("default", "data"))]);
    shop.add("root", "");
    shop.cluster.shows("get pvc", "data");
    shop.rig.pass_seconds(5);
    shop.repository.propose(&[("root/all.yaml", without_data())]);
    let plan = shop.hub.kogge("plan --from next").ok();
    assert!(plan.contains(DELETED), "{plan}");
    shop.repository.merge();
    shop.cluster.wait_gone("get pvc data");
}
