//! The limits of AppProjects.

use kogge_rig::instances::{config_map, namespace};

use super::Argo;

fn project(sources: &str, more: &str) -> String {
    format!(
        "---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {{name: team, namespace: argocd}}
spec: {{sourceRepos: ['{sources}'], destinations: [{{name: 'member*', namespace: default}}], {more}}}
"
    )
}

#[test]
fn application_runs_only_within_its_project() {
    let argo = Argo::with(&[("shop/all.yaml", config_map("default", "shop", 1))]);
    let cluster = argo.rig.cluster("member2");
    let application = argo.application("shop", "shop", "member2");
    argo.hub.apply(application.replace("project: default", "project: team"));
    argo.shows("shop", "AppProject team does not exist");
    argo.hub.apply(project("https://example.com/*", ""));
    argo.shows("shop", "does not allow spec.source.repoURL");
    assert_eq!(argo.hub.get("gitrepositories -n argocd -o name"), "", "nothing is fetched");
    argo.hub.apply(project("file://**", "syncWindows: [{kind: deny, clusters: ['*']}]"));
    argo.shows("shop", "spec.syncWindows of AppProject team is not supported");
    argo.hub.apply(project("file://**", ""));
    argo.shows("shop", "Synced Healthy");

    let child = argo.application("escape", "shop", "member1");
    for (object, refusal) in [
        (namespace("mine"), "see its spec.clusterResourceWhitelist"),
        (config_map("kube-system", "a", 1), r#"namespace "kube-system" on member2"#),
        (child.replace("namespace: argocd", "namespace: default"), "would have all rights"),
        (child, r#"namespace "argocd" on member2"#),
    ] {
        argo.commit(&[("shop/all.yaml", config_map("default", "shop", 2) + &object)]);
        argo.shows("shop", refusal);
        cluster.shows("get configmap shop -o jsonpath={.data.value}", "1");
    }
}

#[test]
fn project_from_git_limits_the_applications_beside_it() {
    let argo = Argo::with(&[("shop/all.yaml", namespace("mine"))]);
    let child =
        argo.application("shop", "shop", "member2").replace("project: default", "project: team");
    argo.repository.commit(&[("apps/all.yaml", project("*", "") + &child)]);
    argo.hub.apply(argo.application("root", "apps", "in-cluster"));
    argo.shows("shop", "see its spec.clusterResourceWhitelist");
    let wider = project("*", "clusterResourceWhitelist: [{group: '*', kind: '*'}]");
    argo.commit(&[("apps/all.yaml", wider + &child)]);
    argo.shows("shop", "Synced Healthy");
}

#[test]
fn default_project_from_git_limits_an_application_from_kubectl() {
    let argo = Argo::with(&[("shop/all.yaml", config_map("default", "shop", 1))]);
    let narrow = project("*", "").replace("name: team", "name: default");
    argo.repository.commit(&[(
        "apps/all.yaml",
        narrow.replace("namespace: default", "namespace: argocd").replace("member*", "*"),
    )]);
    let root = argo.application("root", "apps", "in-cluster");
    argo.hub.apply(root.replace("namespace: default", "namespace: argocd"));
    argo.shows("root", "Synced");
    argo.hub.apply(argo.application("shop", "shop", "member2"));
    argo.shows("shop", r#"does not allow namespace "default""#);
}

#[test]
fn denied_cluster_is_denied_under_each_of_its_names() {
    let argo = Argo::with(&[("shop/all.yaml", config_map("default", "shop", 1))]);
    argo.hub.apply(
        project("*", "").replace("name: 'member*'", "server: '!https://kubernetes.default.svc'"),
    );
    for (cluster, want) in [("member1", "see its spec.destinations"), ("member2", "Synced Healthy")]
    {
        let application = argo.application(cluster, "shop", cluster);
        argo.hub.apply(application.replace("project: default", "project: team"));
        argo.shows(cluster, want);
    }
}
