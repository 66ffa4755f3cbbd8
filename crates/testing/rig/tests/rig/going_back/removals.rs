//! The preview of a recovery lists exactly the objects that go with removed instances.

use kogge_rig::{
    Rig,
    instances::{config_map, kustomization, namespace, policy},
};

use crate::shop::Shop;

const KEEP: &str = "kustomize.toolkit.fluxcd.io/prune=disabled";

/// Each object, and whether it is deleted.
const OBJECTS: [(&str, bool); 10] = [
    ("configmap/app", false),
    ("configmap/plain", true),
    ("configmap/marked", false),
    ("configmap/orphan", false),
    ("configmap/forced", true),
    ("configmap/dropped", true),
    ("configmap/deleted", true),
    ("configmap/suspended", false),
    ("namespace/empty", true),
    ("namespace/used", false),
];

#[test]
fn preview_of_a_recovery_has_exactly_the_deletions_that_follow() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let settings = |name: &str| config_map("default", name, 1);
    let child = |name: &str, more: &str| kustomization(name, "shop", name, more);
    let names = ["orphan", "forced", "dropped", "deleted", "suspended"];
    let mut shop = Shop::on(rig, &names.map(|it| (it, settings(it))));
    let plain = [settings("plain"), settings("marked"), namespace("empty"), namespace("used")];
    shop.commit("plain", &plain.concat());
    let app = [
        settings("app"),
        child("plain", ""),
        child("orphan", "deletionPolicy: Orphan"),
        child("forced", "deletionPolicy: Delete").replace("prune: true", "prune: false"),
    ];
    shop.commit("app", &app.concat());
    shop.rig.pass_seconds(15);
    for root in ["app", "dropped", "deleted", "suspended"] {
        shop.add(root, "");
    }
    shop.rig.pass_seconds(15);
    for cluster in shop.rig.members::<2>() {
        cluster.annotate("configmap marked", KEEP);
        cluster.apply(config_map("used", "foreign", 1));
    }
    shop.hub.patch("kustomization suspended -n kogge-system", r#"{"spec": {"suspend": true}}"#);

    shop.rig.recover(shop.rig.copy_store());
    shop.commit("app", &settings("app"));
    shop.delete("deleted");
    for root in ["dropped", "suspended"] {
        shop.hub.apply(policy(root, "clusterNames: [member2]", ""));
    }
    shop.rig.pass_seconds(20);
    let preview = shop.hub.kogge("identity recovered --dry-run").ok();
    shop.rig.end_recovery();
    shop.rig.pass_seconds(120);
    for (object, goes) in OBJECTS {
        assert_eq!(preview.contains(&format!("delete {object}")), goes, "{object}: {preview}");
        assert_eq!(shop.cluster.try_get(object).is_err(), goes, "{object}");
    }
}
