//! Applications that Git defines: apps of apps.

use kogge_rig::{
    Rig,
    instances::{claim, config_map, freeze, kustomization, policy},
};

use super::Argo;

/// The directory `apps` has an Application for each cluster, and an object of its own.
fn with_root(rig: Rig) -> Argo {
    let argo = Argo::on(
        rig,
        &[
            ("near/all.yaml", config_map("default", "near", 1)),
            ("far/all.yaml", config_map("default", "far", 1) + &claim("default", "data")),
            ("apps/own.yaml", config_map("default", "of-root", 1)),
        ],
    );
    let root = argo.application("root", "apps", "in-cluster");
    argo.repository.commit(&[
        ("apps/near.yaml", argo.application("near", "near", "in-cluster")),
        ("apps/far.yaml", argo.application("far", "far", "member2")),
        ("apps/root.yaml", root.clone()),
    ]);
    argo.hub.apply(root);
    for name in ["root", "near.member1", "far"] {
        argo.shows(name, "Synced");
    }
    argo
}

#[test]
fn git_adds_and_removes_applications() {
    let argo = with_root(Rig::up(2));
    let [first, second] = argo.rig.members();
    first.shows("get configmap of-root", "of-root");
    first.shows("get configmap near", "near");
    second.shows("get configmap far", "far");
    let key = kogge_api::argo::APPLICATION.key("argocd", "far");
    assert!(argo.hub.remove(&key, "Background").unwrap_err().contains("comes from Git"));

    argo.commit(&[
        ("new/all.yaml", config_map("default", "new", 1)),
        ("apps/new.yaml", argo.application("new", "new", "member2")),
    ]);
    second.shows("get configmap new", "new");
    argo.commit(&[("apps/new.yaml", String::new())]);
    second.wait_gone("get configmap new");
    argo.hub.wait_gone("get application new -n argocd");
    second.shows("get configmap far", "far");
}

#[test]
fn data_survives_a_rename_and_a_move_to_a_new_application() {
    let argo = with_root(Rig::up(2));
    let before = argo.uid("member2", "pvc data");
    argo.commit(&[("apps/far.yaml", argo.application("remote", "far", "member2"))]);
    argo.shows("remote", "Synced");
    argo.hub.wait_gone("get application far -n argocd");
    assert_eq!(argo.uid("member2", "pvc data"), before);

    // The writer of the next owner is on another cluster, and runs later.
    argo.hub.patch("cluster member1", freeze(true));
    argo.commit(&[
        ("far/all.yaml", config_map("default", "far", 1)),
        ("data/all.yaml", claim("default", "data")),
        ("apps/data.yaml", argo.application("data", "data", "member2")),
    ]);
    argo.hub.patch("cluster member1", freeze(false));
    argo.shows("data", "Synced");
    argo.rig.pass_seconds(600);
    assert_eq!(argo.uid("member2", "pvc data"), before);
}

#[test]
fn plan_shows_the_objects_of_new_and_removed_applications() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let argo = with_root(rig);
    argo.repository.propose(&[
        ("new/all.yaml", config_map("default", "new", 1)),
        ("apps/new.yaml", argo.application("new", "new", "member1")),
        ("apps/far.yaml", String::new()),
    ]);
    let plan = argo.hub.kogge("plan --from next").ok();
    for line in ["+ create configmap/new", "- delete configmap/far", "persistentvolumeclaim/data"] {
        assert!(plan.contains(line), "{line} is missing in:\n{plan}");
    }
    assert!(!plan.contains("configmap/near"), "{plan}");

    let file = argo.rig.dir().join("copy.yaml");
    std::fs::write(&file, argo.application("copy", "near", "member2")).unwrap();
    let plan = argo.hub.kogge(format!("plan -f {}", file.display())).ok();
    assert!(plan.contains("+ create configmap/near"), "{plan}");
}

#[test]
fn each_cluster_of_a_root_is_its_own_in_cluster() {
    let argo = Argo::with(&[("near/all.yaml", config_map("default", "near", 1))]);
    argo.repository.commit(&[("apps/near.yaml", argo.application("near", "near", "in-cluster"))]);
    let source = argo.repository.source("kogge-system", "apps", "1m");
    argo.hub.apply(source + &policy("apps", "", "") + &kustomization("apps", "apps", "apps", ""));
    for cluster in ["member1", "member2"] {
        argo.shows(&format!("near.{cluster}"), "Synced Healthy");
        argo.rig.cluster(cluster).shows("get configmap near", "near");
    }
}
