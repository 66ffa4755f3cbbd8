//! Objects stay for their next owner when a Kustomization with instances is renamed, moved or deleted.

use kogge_rig::instances::{claim, config_map, definition, kustomization, policy};

use crate::shop::Shop;

#[test]
fn preserved_objects_stay_if_the_policy_goes_first() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    shop.hub.apply(policy("app", "", "preserveResourcesOnDeletion: true"));
    let before = shop.uid("pvc data");
    shop.rig.pass_seconds(1);
    shop.hub.delete("clusterpropagationpolicy app");
    shop.rig.pass_seconds(1);
    shop.delete("app");
    shop.wait_gone("app.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn rename_with_a_typo_deletes_nothing() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(policy("next", "", "") + &kustomization("next", "shop", "typo", ""));
    shop.rig.pass_seconds(400);
    shop.delete("app");
    shop.rig.pass_seconds(700);
    shop.shows_ready("app.member1", "until Kustomization kogge-system/next.member1 has run");

    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.wait_gone("app.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn approval_from_before_a_rename_ends_no_wait_for_the_next_owner() {
    let mut shop = Shop::with(&[("old", claim("default", "data"))]);
    shop.add("old", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(policy("new", "", "") + &kustomization("new", "shop", "typo", ""));
    shop.shows_ready("new", "InstanceFailed");
    shop.rig.kill_agent("member1");
    shop.rig.pass_seconds(20);
    let instance = "kustomization old.member1 -n kogge-system";
    shop.hub.annotate(instance, "kogge.dev/approve-deletions=true");
    shop.rig.pass_seconds(5);
    assert!(shop.hub.get(format!("{instance} -o json")).contains("approve-deletions"));
    shop.delete("old");
    shop.rig.start_agent("member1");
    shop.shows_ready("old.member1", "RemovalWaits");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn instance_moves_between_a_parent_and_a_directory() {
    let own = policy("db", "", "") + &kustomization("db", "shop", "db", "");
    let nested = policy("outer", "", "") + &kustomization("outer", "shop", "outer", "");
    let shop = Shop::with(&[
        ("db", claim("default", "data")),
        ("outer", kustomization("db", "shop", "db", "")),
        ("fleet", own.clone()),
    ]);
    shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
    shop.shows_ready("db", "1 of 1");
    let before = shop.uid("pvc data");
    shop.commit("fleet", &nested);
    shop.rig.pass_seconds(200);
    shop.shows_ready("outer", "1 of 1");
    shop.wait_gone("db");
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    assert_eq!(shop.uid("pvc data"), before);

    shop.commit("fleet", &own);
    shop.rig.pass_seconds(200);
    shop.wait_gone("outer.member1");
    shop.shows_ready("db", "1 of 1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn policy_that_gives_a_nested_instance_to_another_parent_deletes_no_data() {
    let rest = config_map("default", "settings", 1);
    let child = |directory| kustomization("db", "shop", directory, "");
    let shop = Shop::with(&[
        ("large", claim("default", "data") + &rest),
        ("small", rest),
        ("production", child("large")),
        ("staging", child("small")),
    ]);
    shop.add("production", "");
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    let before = shop.uid("pvc data");
    shop.hub.apply(policy("production", "clusterNames: [other]", ""));
    shop.add("staging", "");
    shop.shows_ready("db.member1", "PruneHeld: the labels of member1 or the owner");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn removal_waits_for_a_kustomization_that_has_just_broken() {
    let rest = |name| config_map("default", name, 1);
    let data = claim("default", "data");
    let shop = Shop::with(&[("db", rest("db") + &data), ("apps", rest("apps"))]);
    shop.add("db", "");
    shop.add("apps", "");
    let before = shop.uid("pvc data");
    shop.commit("apps", &(rest("apps") + &data + "---\nkind: [typo"));
    shop.shows_ready("apps.member1", "BuildFailed");
    shop.delete("db");
    shop.rig.pass_seconds(200);
    shop.shows_ready("db.member1", "until Kustomization kogge-system/apps.member1 has run");
    shop.commit("apps", &(rest("apps") + &data));
    shop.wait_gone("db.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn data_moves_to_a_kustomization_that_the_same_commit_creates() {
    let parent = |name| policy(name, "", "") + &kustomization(name, "shop", name, "");
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[("fleet", parent("app")), ("app", claim("default", "data") + &rest)]);
    shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
    shop.shows_ready("app.member1", "ReconciliationSucceeded");
    let before = shop.uid("pvc data");
    shop.repository.commit(&[
        ("fleet/all.yaml", parent("app") + &parent("db")),
        ("app/all.yaml", rest),
        ("db/all.yaml", claim("default", "data")),
    ]);
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data"), before);

    shop.commit("db", &config_map("default", "rest", 1));
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn revert_of_a_broken_rename_deletes_nothing() {
    for is_nested in [true, false] {
        let owner = |name: &str, more| {
            let own = kustomization(name, "shop", "app", more);
            if is_nested { own } else { policy(name, "", "") + &own }
        };
        let shop = Shop::with(&[("fleet", owner("old", "")), ("app", claim("default", "data"))]);
        if is_nested {
            shop.add("fleet", "");
        } else {
            shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
        }
        shop.shows_ready("old.member1", "ReconciliationSucceeded");
        let before = shop.uid("pvc data");
        shop.commit("fleet", &owner("new", "dependsOn: [{name: typo}]"));
        shop.shows_ready("old.member1", "RemovalWaits");
        shop.commit("fleet", &owner("old", ""));
        shop.wait_gone("new.member1");
        shop.shows_ready("old.member1", "ReconciliationSucceeded");
        assert_eq!(shop.uid("pvc data"), before);
    }
}

#[test]
fn rename_that_its_policy_has_missed_deletes_nothing() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.delete("app");
    shop.rig.pass_seconds(120);
    shop.shows_ready("app.member1", "check its policy");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn broken_newcomer_of_another_source_holds_only_a_removal_of_data() {
    let shop =
        Shop::with(&[("web", config_map("default", "web", 1)), ("db", claim("default", "data"))]);
    shop.add("web", "");
    shop.add("db", "");
    shop.hub.apply(policy("broken", "", "") + &kustomization("broken", "missing", "app", ""));
    shop.delete("web");
    shop.delete("db");
    shop.wait_gone("web.member1");
    shop.shows_ready("db.member1", "RemovalWaits");
    shop.hub
        .annotate("kustomization db.member1 -n kogge-system", "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn prune_that_waits_for_an_heir_names_the_command_that_ends_the_wait() {
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[("app", claim("default", "data") + &rest)]);
    shop.add("app", "");
    shop.hub.apply(policy("next", "", "") + &kustomization("next", "shop", "typo", ""));
    shop.shows_ready("next", "InstanceFailed");
    let before = shop.uid("pvc data");
    shop.commit("app", &rest);
    shop.rig.pass_seconds(120);
    let why = shop.hub.why("kustomization/app", "kogge-system");
    assert!(why.contains("stay until Kustomization kogge-system/next.member1 has run"), "{why}");
    assert!(why.contains("app.member1") && why.contains("approve-deletions=true"), "{why}");
    assert_eq!(shop.uid("pvc data"), before);

    let instance = "kustomization app.member1 -n kogge-system";
    shop.hub.annotate(instance, "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");
    shop.hub.wait_for(format!("get {instance} -o json"), "waits no more", |it| {
        !it.contains("RemovalWaits")
    });
}

#[test]
fn end_of_the_wait_for_an_heir_approves_no_definition_with_objects() {
    let rest = config_map("default", "settings", 1);
    let shop =
        Shop::with(&[("app", claim("default", "data") + &definition("Database", "size") + &rest)]);
    shop.add("app", "");
    shop.cluster.apply("{apiVersion: example.com/v1, kind: Database, metadata: {name: orders, namespace: default}}");
    shop.hub.apply(policy("next", "", "") + &kustomization("next", "shop", "typo", ""));
    shop.shows_ready("next", "InstanceFailed");
    shop.commit("app", &rest);
    let instance = "kustomization app.member1 -n kogge-system";
    shop.hub.shows(format!("get {instance} -o json"), "persistentvolumeclaim/data");
    shop.hub.annotate(instance, "kogge.dev/approve-deletions=true");
    shop.rig.pass_seconds(60);
    shop.shows_ready("app.member1", "PruneHeld");
    shop.cluster.get("databases orders");

    shop.hub.annotate(instance, "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");
}

#[test]
fn wait_for_an_heir_that_has_just_broken_outlasts_a_restart_and_a_commit() {
    let rest = |name| config_map("default", name, 1);
    let data = claim("default", "data");
    let mut shop = Shop::with(&[("db", rest("db") + &data), ("apps", rest("apps"))]);
    shop.add("db", "");
    shop.hub.apply(shop.repository.source("kogge-system", "other", "10s"));
    shop.hub.apply(policy("apps", "", "") + &kustomization("apps", "other", "apps", ""));
    shop.shows_ready("apps.member1", "ReconciliationSucceeded");
    shop.rig.pass_seconds(400);
    let before = shop.uid("pvc data");
    shop.commit("apps", &(rest("apps") + &data + "---\nkind: [typo"));
    shop.shows_ready("apps.member1", "BuildFailed");
    shop.commit("db", &rest("db"));
    shop.rig.pass_seconds(400);
    shop.rig.restart_hub();
    shop.commit("unrelated", &rest("unrelated"));
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data"), before);
}
