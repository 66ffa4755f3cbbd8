//! The applications of Argo CD and Flux on clusters, in `kogge why` and on the console's pages. The tests
//! write the tools' statuses themselves, and read pages without a browser.

use kogge_rig::{
    Rig,
    instances::{binding, namespace},
};
use kogge_testkit::{SOON, wait_until};
use serde_json::{Value, json};

use crate::pages::Pages;

const COMMIT: &str = "53e28ff20cc530b9ada2173fbbd64d48338583ba";
const CRASH: &str = "container app keeps crashing with exit code 1 (CrashLoopBackOff)";
const SHOP: &str = "/ui/on-clusters/Application.argoproj.io/argocd/shop";

fn definition(group: &str, version: &str, kind: &str) -> Value {
    let plural = kind.to_lowercase() + "s";
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": version, "served": true, "storage": true,
                "schema": {"openAPIV3Schema": schema}}]}})
}

fn deployment(name: &str, tag: &str) -> Value {
    let labels = json!({"app": name});
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
            "spec": {"containers": [{"name": "app", "image": format!("{name}:{tag}")}]}}}})
}

fn application(name: &str, cluster: &str, workload: &str) -> Value {
    let source = json!({"repoURL": "https://ann:t0ken@git.example.com/shop.git", "path": "prod",
        "helm": {"parameters": [{"name": "password", "value": "hunter2"}]}});
    let resource =
        json!({"group": "apps", "kind": "Deployment", "namespace": "default", "name": workload});
    json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
        "metadata": {"name": name, "namespace": "argocd"},
        "spec": {"source": source, "destination": {"name": cluster}},
        "status": {"sync": {"status": "Synced", "revision": COMMIT}, "health": {"status": "Healthy"},
            "resources": [resource]}})
}

/// `eu` and `us` are read-only, and each has an Argo CD with the application `shop`, which crashes on `us`.
/// The Argo CD of `eu` also deploys `search` to `ap`, which has no tool. `us` has an older Flux.
fn fleet() -> Rig {
    let mut rig = Rig::up(0);
    for name in ["ap", "eu", "us"] {
        rig.add_read_only(name, true);
    }
    let [ap, eu, us] = ["ap", "eu", "us"].map(|it| rig.cluster(it));
    for (cluster, tag) in [(&eu, "1"), (&us, "sim-crash")] {
        cluster.apply(namespace("argocd"));
        cluster.apply(definition("argoproj.io", "v1alpha1", "Application"));
        cluster.apply(application("shop", "in-cluster", "web"));
        cluster.apply(deployment("web", tag));
    }
    eu.apply(application("search", "ap", "index"));
    eu.apply(application("legacy", "elsewhere", "web"));
    let mut root = application("root", "in-cluster", "");
    root["status"]["resources"] = json!([{"group": "argoproj.io", "kind": "Application", "namespace": "argocd", "name": "shop"}]);
    us.apply(root);
    ap.apply(deployment("index", "4"));
    ap.apply(deployment("by-hand", "7"));
    us.apply(definition("kustomize.toolkit.fluxcd.io", "v1beta2", "Kustomization"));
    us.apply(
        "{apiVersion: kustomize.toolkit.fluxcd.io/v1beta2, kind: Kustomization,
          metadata: {name: infra, namespace: default}, spec: {sourceRef: {kind: GitRepository, name: infra}},
          status: {conditions: [{type: Ready, status: 'False', reason: BuildFailed, message: <no base>}]}}",
    );
    rig.pass_seconds(200);
    rig
}

#[track_caller]
fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
    assert!(!text.contains("t0ken") && !text.contains("hunter2"), "{text}");
}

/// The first text of a page with all its clusters and with `awaited`.
fn complete(pages: &Pages, path: &str, awaited: &str) -> String {
    wait_until(SOON, &format!("{path} has {awaited}"), || {
        Some(pages.get(path)).filter(|it| it.contains(awaited) && !it.contains("Still reading"))
    })
}

#[test]
fn why_names_the_commit_the_verdict_and_the_cause() {
    let rig = fleet();
    let hub = rig.hub();
    let green = "Argo CD reports Synced, Healthy";
    has(&hub.why("application/shop", "argocd"), &["unhealthy on 1 of 2", COMMIT, CRASH, green]);
    has(&hub.why("app/shop.eu", "argocd"), &["is healthy on 1 of 1"]);
    has(&hub.why("app/search", "argocd"), &["is healthy", "the Application is on cluster eu"]);
    has(&hub.why("app/root", "argocd"), &["is unhealthy", "Application argocd/shop", CRASH]);
    has(&hub.why("app/legacy", "argocd"), &["is not judged", "outside the fleet"]);
    has(&hub.why("ks/infra", "default"), &["is unhealthy", "(BuildFailed): <no base>"]);
    has(&hub.why("deploy/by-hand", "default"), &["is healthy on 1 of 1", "by no application"]);
    let pod = rig.cluster("us").get("pods -l app=web -o jsonpath={.items[0].metadata.name}");
    for object in ["deploy/web.us".to_owned(), format!("pod/{pod}.us")] {
        has(&hub.why(&object, "default"), &["Application argocd/shop", COMMIT, CRASH]);
    }
    has(&rig.cluster("us").why("application/shop", "argocd"), &[COMMIT, CRASH, green]);
    rig.cluster("us").kogge("why hr/none").fails("has no helmrelease");
    rig.cluster("ap").apply(
        "{apiVersion: v1, kind: Pod, metadata: {name: lonely, namespace: default},
          spec: {containers: [{name: app, image: app}]}}",
    );
    rig.cluster("ap").kogge("why pod/lonely").fails("belongs to no workload");
    hub.kogge("why application/shop").fails("add -n argocd");
    hub.kogge("why application/none -n argocd").fails("no cluster that could be read has");

    let json = hub.kogge("why application/shop.us -n argocd -o json").ok();
    let json: Value = serde_json::from_str(&json).unwrap();
    let found = &json["applications"][0];
    assert_eq!([&json["state"], &found["status"]["outcome"]], ["Unhealthy", "Succeeded"]);
    assert_eq!(found["revisions"], json!([COMMIT]));

    assert_eq!(hub.get("kustomizations,deployments -A -o name"), "");
    rig.set_control_plane_away("ap", true);
    rig.pass_seconds(60);
    has(&hub.why("app/search", "argocd"), &["is unknown", "the cluster is not ready"]);
    assert!(["ap", "eu", "us"].iter().all(|it| rig.writes_to(it).is_empty()));
}

#[test]
fn pages_have_one_row_for_many_installations_and_follow_their_pods() {
    let rig = fleet();
    let hub = rig.hub();
    let dir = rig.dir();
    let pages = hub.beside(|| Pages::of(&hub, dir));
    let page = |path: &str, awaited: &str| hub.beside(|| complete(&pages, path, awaited));

    let start = page("/ui/", "shop fails on us");
    has(&start, &[SHOP, CRASH, "At 53e28ff", "infra fails on us", "&lt;no base&gt;"]);
    assert_eq!(start.matches("notice alarm").count(), 2, "{start}");
    let list = page("/ui/applications?q=argo", "unhealthy on 1 of 2 clusters");
    has(&list, &["Argo CD: Synced, Healthy", "53e28ff", "outside the fleet"]);
    assert_eq!(list.matches("run by Argo CD").count(), 4, "{list}");
    assert_eq!(list.matches(r#"class="narrow""#).count(), 4, "{list}");
    assert!(list.find(">us</th>").unwrap() < list.find(">outside the fleet</th>").unwrap());
    let shop = page(SHOP, "ReplicaSet");
    has(&shop, &[CRASH, "Synced, Healthy", "https://git.example.com/shop.git, prod"]);
    assert!(!shop.contains("/ui/actions/"), "{shop}");
    let matrix = page("/ui/workloads", "by-hand:7");
    has(&matrix, &["Argo CD: <a", SHOP, "index:4"]);
    let links = (matrix + &shop).split("href=\"").map(str::to_owned).collect::<Vec<_>>();
    let links = links.iter().filter_map(|it| it.split('"').next());
    for link in links.filter(|it| it.starts_with("/ui/o")) {
        page(&link.replace("&amp;", "&"), "HTTP/1.0 200");
    }
    page("/ui/objects/Deployment.apps/default/web", CRASH);

    rig.cluster("us").apply(deployment("web", "2"));
    rig.pass_seconds(60);
    page(SHOP, "\">healthy on 2 of 2 clusters");
    rig.set_control_plane_away("us", true);
    rig.pass_seconds(60);
    has(&page(SHOP, "unknown on 1 of 2 clusters"), &["us: the cluster is not ready"]);
}

#[test]
fn viewer_gets_only_the_kinds_of_their_roles_and_the_others_are_named() {
    let rig = fleet();
    let hub = rig.hub();
    hub.apply(
        "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: applications}
rules:
- {apiGroups: [cluster.karmada.io], resources: [clusters, clusters/proxy], verbs: [get, list, watch]}
- {apiGroups: [argoproj.io], resources: [applications], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: applications}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: applications}
subjects: [{kind: User, name: lena}]",
    );
    hub.apply(binding("default", "view", "kind: User, name: tom"));
    rig.pass_seconds(5);
    let dir = rig.dir();
    let list = |user: &str, awaited: &str| {
        hub.beside(|| complete(&Pages::of(&hub.as_user(user), dir), "/ui/applications", awaited))
    };
    let of_lena = list("lena", "unknown on 2 of 2 clusters");
    has(&of_lena, &["Pods", "of us cannot be read"]);
    assert!(!of_lena.contains("crashing") && !of_lena.contains("infra"), "{of_lena}");
    assert!(!list("tom", "HTTP/1.0 200").contains("shop"));
}
