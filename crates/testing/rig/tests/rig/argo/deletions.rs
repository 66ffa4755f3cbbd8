//! The objects that stay when an Application goes or moves.

use kogge_rig::instances::{claim, config_map};

use super::{AUTOMATED, Argo, CASCADE};

const DEFINITION: &str = "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: queues.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Queue, plural: queues}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";

fn shop(more: &str) -> Argo {
    let objects = claim("default", "data") + &config_map("default", "shop", 1) + more;
    let argo = Argo::with(&[("shop/all.yaml", objects)]);
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.shows("shop", "Synced");
    argo
}

#[test]
fn deletion_of_the_namespace_on_the_hub_leaves_the_objects() {
    let argo = shop("");
    let uids = || ["pvc data", "configmap shop"].map(|it| argo.uid("member2", it));
    let before = uids();
    let definition = kogge_owners::kinds::application_definition();
    assert!(argo.hub.remove(&definition, "Background").unwrap_err().contains("must stay"));
    argo.hub.delete("namespace argocd");
    argo.rig.pass_seconds(600);
    assert_eq!(uids(), before);
}

#[test]
fn deletion_spares_definitions_and_what_the_project_forbids() {
    let argo = shop(DEFINITION);
    let uids = || ["pvc data", "crd queues.example.com"].map(|it| argo.uid("member2", it));
    let before = uids();
    argo.hub.apply(
        "apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default, namespace: argocd}
spec:
  sourceRepos: ['*']
  destinations: [{name: '*', namespace: '*'}]
  clusterResourceWhitelist: [{group: '*', kind: '*'}]
  namespaceResourceBlacklist: [{group: '', kind: PersistentVolumeClaim}]
",
    );
    argo.hub.delete("application shop -n argocd");
    argo.rig.cluster("member2").lacks("configmap shop");
    argo.hub.lacks("application shop -n argocd");
    assert_eq!(uids(), before);
}

#[test]
fn manual_application_leaves_its_cluster_only_after_an_approval() {
    let argo = Argo::with(&[("shop/all.yaml", config_map("default", "shop", 1))]);
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.shows("shop", "Synced");
    let before = argo.uid("member2", "configmap shop");
    argo.hub.apply(argo.application("shop", "shop", "member1").replace(AUTOMATED, ""));
    argo.rig.pass_seconds(1200);
    assert_eq!(argo.uid("member2", "configmap shop"), before);
    argo.hub.annotate("kustomization shop.member2 -n argocd", "kogge.dev/approve-deletions=true");
    argo.rig.cluster("member2").lacks("configmap shop");
}

#[test]
fn pending_manual_sync_delays_no_other_deletion() {
    let [shop, blog] = ["shop", "blog"].map(|it| config_map("default", it, 1));
    let argo = Argo::with(&[("shop/all.yaml", shop), ("blog/all.yaml", blog)]);
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.hub.apply(argo.application("blog", "blog", "member2").replace(AUTOMATED, ""));
    argo.shows("shop", "Synced");
    argo.shows("blog", "OutOfSync");
    argo.hub.delete("application shop -n argocd");
    argo.rig.pass_seconds(60);
    assert_eq!(
        argo.hub.get("applications -n argocd -o jsonpath={.items[*].metadata.name}"),
        "blog"
    );
}

#[test]
fn children_are_released_with_their_objects_as_the_guide_says() {
    let files = ["near", "far"].map(|it| (format!("{it}/all.yaml"), config_map("default", it, 1)));
    let argo = Argo::with(&files.each_ref().map(|(path, text)| (path.as_str(), text.clone())));
    let children =
        argo.application("near", "near", "in-cluster") + &argo.application("far", "far", "member2");
    argo.repository.commit(&[("apps/all.yaml", children)]);
    argo.hub
        .apply(argo.application("root", "apps", "in-cluster").replace(CASCADE, "finalizers: []"));
    argo.shows("near.member1", "Synced");
    argo.shows("far", "Synced");
    let uids = || [argo.uid("member1", "configmap near"), argo.uid("member2", "configmap far")];
    let before = uids();
    argo.hub.delete("application root -n argocd");
    argo.rig.pass_seconds(60);
    for child in ["near.member1", "far"] {
        let object = format!("kustomization {child} -n argocd");
        argo.hub.patch(&object, r#"{"spec": {"suspend": true}}"#);
        argo.hub.delete(&object);
    }
    argo.rig.pass_seconds(300);
    assert_eq!(argo.hub.get("kustomizations -n argocd -o name"), "");
    assert_eq!(uids(), before);
}

#[test]
fn application_that_has_left_git_shows_why_its_objects_stay() {
    let [shop, blog] = ["shop", "blog"].map(|it| config_map("default", it, 1));
    let argo = Argo::with(&[("apps/shop/all.yaml", shop), ("apps/blog/all.yaml", blog)]);
    argo.hub.apply(argo.set_of_directories(""));
    argo.shows("shop", "Synced");
    argo.hub.apply(argo.application("broken", "nowhere", "member2"));
    argo.commit(&[("apps/shop/all.yaml", String::new())]);
    argo.shows("shop", "waits until Kustomization argocd/broken.member2 has run");
    argo.rig.pass_seconds(600);
    argo.hub.lacks("application shop -n argocd");
    argo.rig.cluster("member2").lacks("configmap shop");
}

#[test]
fn parent_lists_its_children_by_their_own_kinds() {
    let argo = Argo::with(&[("apps/shop/all.yaml", config_map("default", "shop", 1))]);
    let near = argo.application("near", "near", "in-cluster");
    let files = [("root/all.yaml", near + &argo.set_of_directories(""))];
    argo.repository.commit(&files);
    argo.hub.apply(argo.application("root", "root", "in-cluster"));
    let list = "get application root -n argocd -o jsonpath={.status.resources[*].kind}";
    argo.hub.wait_for(list, "has both", |it| it == "ApplicationSet Application");
}

#[test]
fn broken_application_of_another_namespace_delays_no_removal_and_loses_no_data() {
    let argo = shop(&config_map("default", "stays", 1));
    let uid = argo.uid("member2", "pvc data");
    let broken = argo.application("broken", "nowhere", "member2");
    argo.hub.apply(broken.replace("namespace: default", "namespace: other"));
    argo.shows("broken", "nowhere");
    argo.commit(&[("shop/all.yaml", config_map("default", "stays", 1))]);
    argo.rig.cluster("member2").lacks("configmap shop");
    argo.rig.pass_seconds(700);
    assert_eq!(argo.uid("member2", "pvc data"), uid);
}
