//! Objects stay for their next owner when a Kustomization with instances is renamed, moved or deleted,
//! and data stays in doubt.

use kogge_api::kind::KUSTOMIZATION;
use kogge_rig::instances::{
    claim, config_map, definition, kustomization, namespace, policy, secret,
};

use crate::shop::Shop;

/// The seconds for which a removal waits for other owners, and a few more.
const WHOLE_WAIT: u64 = 620;
const LEFT: &str = "get cluster member1 -o jsonpath=<{.status.notices[*].name}>";

fn annotated(object: &str, annotation: &str) -> String {
    object.replace("metadata: {name:", &format!("metadata: {{annotations: {{{annotation}}}, name:"))
}

/// Adds an instance that never runs.
fn add_broken(shop: &Shop) {
    shop.hub.apply(policy("broken", "", "") + &kustomization("broken", "shop", "typo", ""));
    shop.shows_ready("broken.member1", "typo");
}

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
fn rename_with_a_typo_waits_once_and_then_leaves_the_data_to_any_owner() {
    let shop =
        Shop::with(&[("app", claim("default", "data") + &config_map("default", "settings", 1))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(policy("next", "", "") + &kustomization("next", "shop", "typo", ""));
    shop.rig.pass_seconds(400);
    shop.delete("app");
    shop.rig.pass_seconds(500);
    shop.shows_ready("app.member1", "until Kustomization kogge-system/next.member1 has run");
    shop.cluster.get("configmap settings");

    shop.rig.pass_seconds(120);
    shop.wait_gone("app.member1");
    shop.cluster.lacks("configmap settings");
    shop.hub.shows(LEFT, "<data>");
    let report = shop.hub.kogge("check health --rule data-left").out;
    assert!(
        report.contains("because Kustomization kogge-system/next.member1 has never run"),
        "{report}"
    );
    assert!(
        report.contains("kubectl --context member1 delete persistentvolumeclaim/data"),
        "{report}"
    );

    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.hub.shows(LEFT, "<>");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn commit_deletes_data_unless_it_also_changes_an_owner_in_that_namespace() {
    let claims = |names: &[&str]| {
        let all: String = names.iter().map(|it| claim("default", it)).collect();
        all + &config_map("default", "db", 1)
    };
    let near = |version| config_map("default", "near", version);
    let far = |version| namespace("far") + &config_map("far", "far", version);
    let shop = Shop::with(&[("db", claims(&["a", "b", "c"])), ("near", near(1)), ("far", far(1))]);
    for name in ["db", "near", "far"] {
        shop.add(name, "");
    }
    shop.commit("near", &near(2));
    shop.cluster.shows("get configmap near -o jsonpath={.data.value}", "2");
    shop.commit("db", &claims(&["b", "c"]));
    shop.cluster.wait_gone("get pvc a");
    shop.repository.commit(&[("db/all.yaml", claims(&["c"])), ("far/all.yaml", far(2))]);
    shop.cluster.wait_gone("get pvc b");

    shop.repository.propose(&[("db/all.yaml", claims(&[])), ("near/all.yaml", near(3))]);
    let plan = shop.hub.kogge("plan --from next").ok();
    assert!(plan.contains("persistentvolumeclaim/c -n default stays without an owner"), "{plan}");
    assert!(!plan.contains("delete"), "{plan}");
    shop.repository.merge();
    shop.hub.shows(LEFT, "<c>");
    shop.cluster.delete("pvc c");
    shop.hub.shows(LEFT, "<>");
}

#[test]
fn stateless_mark_changes_what_is_left_in_both_directions() {
    let scratch = annotated(&claim("default", "scratch"), "kogge.dev/stateless: 'true'");
    let precious = annotated(&config_map("default", "precious", 1), "kogge.dev/stateless: 'false'");
    let shop = Shop::with(&[("app", scratch + &precious)]);
    shop.add("app", "");
    add_broken(&shop);
    shop.delete("app");
    shop.rig.pass_seconds(WHOLE_WAIT);
    shop.hub.shows(LEFT, "<precious>");
    shop.cluster.wait_gone("get pvc scratch");
}

#[test]
fn namespace_on_the_hub_stays_with_a_protected_template() {
    let protected =
        annotated(&claim("shop", "data"), "argocd.argoproj.io/sync-options: Delete=false");
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[("app", namespace("shop") + &protected + &rest)]);
    shop.hub.apply(kustomization("app", "shop", "app", ""));
    shop.cluster.shows("get pvc -n shop", "data");
    let before = shop.uid("pvc data -n shop");
    shop.commit("app", &(namespace("shop") + &rest));
    shop.rig.pass_seconds(30);
    shop.delete("app");
    shop.cluster.wait_gone("get configmap settings");
    shop.rig.pass_seconds(30);
    assert_eq!(shop.uid("pvc data -n shop"), before);
}

#[test]
fn mark_that_a_user_has_set_on_the_cluster_outlasts_an_apply_and_protects() {
    for has_instances in [false, true] {
        let rest = |version| config_map("default", "settings", version);
        let marked = |version| claim("default", "data") + &secret("default", "password", version);
        let shop = Shop::with(&[("app", rest(1) + &marked("a"))]);
        let placed = if has_instances { policy("app", "", "") } else { String::new() };
        shop.hub.apply(placed + &kustomization("app", "shop", "app", ""));
        let objects = ["pvc data", "secret password"];
        let before = objects.map(|object| {
            shop.cluster.shows(format!("get {object} -o name"), "/");
            shop.cluster.annotate(object, "argocd.argoproj.io/sync-options=Prune=false");
            shop.uid(object)
        });
        shop.commit("app", &(rest(2) + &marked("b")));
        shop.cluster.shows("get configmap settings -o jsonpath={.data.value}", "2");
        shop.commit("app", &rest(3));
        shop.rig.pass_seconds(60);
        assert_eq!(objects.map(|object| shop.uid(object)), before);
    }
}

#[test]
fn label_leaves_the_data_that_it_removes_and_holds_no_other_removal() {
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[
        ("large", claim("default", "data") + &rest),
        ("small", rest),
        ("plain", claim("default", "old") + &config_map("default", "plain", 1)),
    ]);
    shop.hub.label("cluster member1", "size=large");
    let path = "'${MEMBER-CLUSTER-LABEL-KEY-size}'";
    shop.hub.apply(policy("db", "", "") + &kustomization("db", "shop", path, ""));
    shop.shows_ready("db.member1", "ReconciliationSucceeded");
    shop.add("plain", "");
    let before = shop.uid("pvc data");
    shop.hub.label("cluster member1", "size=small");
    shop.hub.shows(LEFT, "<data>");
    shop.commit("plain", &config_map("default", "plain", 1));
    shop.cluster.wait_gone("get pvc old");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn label_leaves_data_also_with_its_second_effect() {
    let size = "'${MEMBER-CLUSTER-LABEL-KEY-size}'";
    let variables = |value| config_map("kogge-system", "variables", value);
    let objects = config_map("default", "size", "${size}") + &claim("default", "'data-${value}'");
    let shop = Shop::with(&[("large", variables("large")), ("db", objects)]);
    shop.hub.label("cluster member1", "size=large");
    shop.hub.apply(policy("variables", "", "") + &kustomization("variables", "shop", size, ""));
    shop.shows_ready("variables.member1", "ReconciliationSucceeded");
    let inputs = "substituteFrom: [{kind: ConfigMap, name: variables}]";
    shop.add("db", &format!("postBuild: {{substitute: {{size: {size}}}, {inputs}}}"));
    let before = shop.uid("pvc data-large");

    // The label changes the spec at once, and the variables only when their directory exists.
    shop.hub.label("cluster member1", "size=small");
    shop.cluster.shows("get configmap size -o jsonpath={.data.value}", "small");
    shop.commit("small", &variables("small"));
    shop.rig.pass_seconds(WHOLE_WAIT);
    shop.hub.shows(LEFT, "<data-large>");
    assert_eq!(shop.uid("pvc data-large"), before);
}

/// Restarts the hub with the status that 0.4 would have written for an instance.
fn upgrade_from_an_earlier_release(shop: &mut Shop, name: &str, ready_reason: Option<&str>) {
    let key = KUSTOMIZATION.key("kogge-system", name);
    let mut store = shop.rig.copy_store();
    for entry in &mut store {
        let Ok(mut stored) = serde_json::from_slice::<serde_json::Value>(&entry.value) else {
            continue;
        };
        if kogge_model::ObjectKey::of(&stored) != key {
            continue;
        }
        let status = stored["status"].as_object_mut().unwrap();
        assert!(status.remove("applied").is_some() && status.remove("openRequest").is_some());
        if let Some(reason) = ready_reason {
            let conditions = status["conditions"].as_array_mut().unwrap();
            conditions.iter_mut().find(|it| it["type"] == "Ready").unwrap()["reason"] =
                reason.into();
        }
        entry.value = stored.to_string().into();
    }
    shop.rig.pass_seconds(10);
    shop.rig.recover(store);
    shop.rig.pass_seconds(20);
    shop.rig.end_recovery();
}

#[test]
fn removal_that_waited_before_an_upgrade_still_waits_for_the_same_owner() {
    let mut shop =
        Shop::with(&[("app", claim("default", "data") + &config_map("default", "settings", 1))]);
    shop.add("app", "");
    add_broken(&shop);
    shop.delete("app");
    shop.shows_ready("app.member1", "RemovalWaits");
    upgrade_from_an_earlier_release(&mut shop, "app.member1", None);
    shop.rig.pass_seconds(2 * WHOLE_WAIT);
    shop.cluster.get("configmap settings");

    shop.delete("broken");
    shop.cluster.wait_gone("get configmap settings");
    shop.hub.shows(LEFT, "<data>");
}

#[test]
fn prune_that_needed_an_approval_before_an_upgrade_still_needs_it() {
    let rest = config_map("default", "settings", 1);
    let mut shop =
        Shop::with(&[("app", claim("default", "data") + &config_map("default", "old", 1) + &rest)]);
    shop.add("app", "");
    add_broken(&shop);
    shop.commit("app", &rest);
    shop.shows_condition("app.member1", "Pruned", "RemovalWaits");
    upgrade_from_an_earlier_release(&mut shop, "app.member1", Some("PruneHeld"));
    shop.delete("broken");
    shop.rig.pass_seconds(60);
    shop.shows_ready("app.member1", "PruneHeld");
    shop.cluster.get("configmap old");

    shop.hub
        .annotate("kustomization app.member1 -n kogge-system", "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");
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
    shop.hub.shows(LEFT, "<data>");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn data_stays_for_a_broken_kustomization_of_its_namespace() {
    let rest = |name| config_map("default", name, 1);
    let data = claim("default", "data");
    let shop = Shop::with(&[("db", rest("db") + &data), ("apps", rest("apps"))]);
    shop.add("db", "");
    shop.add("apps", "");
    let before = shop.uid("pvc data");
    shop.commit("apps", &(rest("apps") + &data + "---\nkind: [typo"));
    shop.shows_ready("apps.member1", "BuildFailed");
    shop.rig.pass_seconds(5);
    shop.delete("db");
    shop.wait_gone("db.member1");
    shop.hub.shows(LEFT, "<data>");
    shop.commit("apps", &(rest("apps") + &data));
    shop.hub.shows(LEFT, "<>");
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
        let owner = |name: &str, path| {
            let own = kustomization(name, "shop", path, "");
            if is_nested { own } else { policy(name, "", "") + &own }
        };
        let shop = Shop::with(&[("fleet", owner("old", "app")), ("app", claim("default", "data"))]);
        if is_nested {
            shop.add("fleet", "");
        } else {
            shop.hub.apply(kustomization("fleet", "shop", "fleet", ""));
        }
        shop.shows_ready("old.member1", "ReconciliationSucceeded");
        let before = shop.uid("pvc data");
        shop.commit("fleet", &owner("new", "typo"));
        shop.shows_ready("old.member1", "RemovalWaits");
        shop.commit("fleet", &owner("old", "app"));
        shop.wait_gone("new.member1");
        shop.shows_ready("old.member1", "ReconciliationSucceeded");
        assert_eq!(shop.uid("pvc data"), before);
    }
}

#[test]
fn rename_that_its_policy_has_missed_deletes_no_data() {
    let shop = Shop::with(&[("app", claim("default", "data"))]);
    shop.add("app", "");
    let before = shop.uid("pvc data");
    shop.hub.apply(kustomization("next", "shop", "app", ""));
    shop.delete("app");
    shop.rig.pass_seconds(120);
    shop.wait_gone("app.member1");
    assert_eq!(shop.uid("pvc data"), before);
}

#[test]
fn owner_that_broke_long_ago_holds_no_removal_and_an_approval_ends_the_wait_for_a_new_one() {
    let shop =
        Shop::with(&[("web", config_map("default", "web", 1)), ("db", claim("default", "data"))]);
    shop.add("web", "");
    shop.add("db", "");
    add_broken(&shop);
    shop.delete("db");
    shop.shows_ready("db.member1", "RemovalWaits");
    shop.hub
        .annotate("kustomization db.member1 -n kogge-system", "kogge.dev/approve-deletions=true");
    shop.cluster.wait_gone("get pvc data");

    shop.rig.pass_seconds(WHOLE_WAIT);
    shop.delete("web");
    shop.rig.pass_seconds(5);
    shop.cluster.lacks("configmap web");
}

#[test]
fn prune_that_waits_for_the_next_owner_names_the_command_that_ends_the_wait() {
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
fn end_of_the_wait_for_the_next_owner_approves_no_definition_with_objects() {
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
fn wait_for_an_owner_that_has_just_broken_outlasts_a_restart_and_a_commit() {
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

#[test]
fn data_stays_for_an_owner_elsewhere_that_the_same_commit_has_broken() {
    let rest = config_map("default", "db", 1);
    let far = namespace("far") + &config_map("far", "far", 1);
    let shop = Shop::with(&[("db", claim("default", "data") + &rest), ("far", far.clone())]);
    shop.add("db", "");
    shop.add("far", "");
    let broken = far + &claim("default", "data") + "---\nkind: [";
    shop.repository.commit(&[("db/all.yaml", rest), ("far/all.yaml", broken)]);
    shop.rig.pass_seconds(WHOLE_WAIT);
    shop.hub.shows(LEFT, "<data>");
}

#[test]
fn namespace_on_the_hub_stays_with_the_data_of_another_owner() {
    let rest = config_map("default", "settings", 1);
    let shop = Shop::with(&[("base", namespace("shop") + &rest), ("db", claim("shop", "data"))]);
    shop.hub
        .apply(kustomization("base", "shop", "base", "") + &kustomization("db", "shop", "db", ""));
    shop.cluster.shows("get pvc -n shop", "data");
    let before = shop.uid("pvc data -n shop");
    shop.commit("base", &rest);
    shop.rig.pass_seconds(60);
    assert_eq!(shop.uid("pvc data -n shop"), before);
}
