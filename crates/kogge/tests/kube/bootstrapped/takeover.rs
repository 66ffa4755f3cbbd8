//! `kogge adopt flux` for two clusters with one repository. They share `infra`, and each has its
//! own `apps`.

use std::path::Path;

use kogge_testkit::{Api, Hub, SOON, kube, kubectl::helm_or_skip, wait_until};

use super::{adopt_line, commit, create_repository, start_clusters};

#[test]
fn clusters_of_flux_are_adopted_without_restarts() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(helm) = helm_or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let Some(fleet) = Hub::or_skip(&[]) else { return };
    let hub = &fleet.api;
    let repository = &dir.path().join("repository");
    create_repository(repository);
    let real = start_clusters(&binary, &helm, repository, ["any"; 2]);
    let members = real.each_ref().map(|it| &it.0);
    // Git does not set the replicas, as for a workload with an autoscaler.
    members[0].scale("deploy web -n shop-production", 3);
    let before = wait_until(SOON, "all pods exist", || {
        Some(workloads(members)).filter(|it| it.matches("Pod/").count() == 8)
    });

    let adopt = adopt_line(members);
    plan_and_risks_change_nothing(hub, members[0], repository, &adopt);
    interrupted_run_is_finished_by_the_next(hub, &format!("{adopt} --yes"));
    hub.kubectl("wait --for=condition=Ready kustomizations,helmreleases --all -A --timeout=60s")
        .ok();
    assert_eq!(workloads(members), before);
    members.into_iter().for_each(flux_is_stopped);
    assert_eq!(hub.get("deploy -n flux-system -o name"), "");
    let needed = "crd/issuers.example.com secret/cache-values";
    let on_cluster = members[0].kubectl(format!("get {needed} -n cert-manager -o yaml")).ok();
    assert!(!on_cluster.contains("kogge"), "only the hub needs these: {on_cluster}");
    commits_reach_their_own_clusters(members, repository);
}

/// The uids and specs of all workloads, and the uids of their pods.
pub fn workloads(members: [&Api; 2]) -> String {
    let list = |member: &Api, kinds: &str, field: &str| {
        let format = format!(
            "-o=jsonpath={{range .items[*]}}{{.kind}}/{{.metadata.uid}}{{{field}}} {{end}}"
        );
        member
            .kubectl([
                "get",
                kinds,
                "-A",
                "--field-selector=metadata.namespace!=flux-system",
                &format,
            ])
            .ok()
    };
    let both =
        |it| list(it, "pods", ".metadata.deletionTimestamp") + &list(it, "deploy,rs,svc", ".spec");
    members.into_iter().map(both).collect()
}

fn plan_and_risks_change_nothing(hub: &Api, member: &Api, git: &Path, adopt: &str) {
    let state = || {
        hub.get("clusters,ns,cpp -o name")
            + &member.kubectl("get ns,cm,secret,kustomizations,helmreleases -A -o yaml").ok()
    };
    let before = state();
    let plan = hub.kogge(adopt).ok();
    assert!(plan.contains("take over on production (2), staging (2)"), "{plan}");
    commit(git, "apps/base/web.yaml", "nginx:1.29", "nginx:1.30");
    let refused = hub.kogge(format!("{adopt} --yes"));
    assert!(refused.out.contains("containers[0].image; its pods would restart"), "{refused:?}");
    refused.fails("nothing was changed");
    commit(git, "apps/base/web.yaml", "nginx:1.30", "nginx:1.29");
    assert_eq!(state(), before);
}

/// A terminating namespace on the hub stops the first run after the handover.
pub fn interrupted_run_is_finished_by_the_next(hub: &Api, adopt: &str) {
    let metadata = "{name: flux-system, finalizers: [example.com/hold]}";
    hub.kubectl_with("create", format!("apiVersion: v1\nkind: Namespace\nmetadata: {metadata}"))
        .ok();
    hub.delete("ns flux-system --wait=false");
    hub.kogge(adopt).fails("being terminated");
    hub.patch("ns flux-system", r#"{"metadata":{"finalizers":null}}"#);
    hub.wait_gone(["get", "ns", "flux-system"]);
    hub.kogge(adopt).ok();
}

pub fn flux_is_stopped(member: &Api) {
    let replicas =
        member.kubectl("get deploy -n flux-system -o jsonpath={.items[*].spec.replicas}");
    assert_eq!(replicas.ok(), "0 0");
    let fields = "jsonpath={.items[*].spec.suspend}{.items[*].metadata.finalizers}";
    let owners = member.kubectl(format!("get kustomizations,helmreleases -A -o {fields}"));
    assert_eq!(owners.ok(), "true true true true");
}

fn commits_reach_their_own_clusters([production, staging]: [&Api; 2], git: &Path) {
    commit(git, "apps/base/settings.yaml", "red, size: large", "blue");
    let settings = "get cm settings -n shop-production -o jsonpath={.data}";
    production.shows(settings, r#"{"color":"blue"}"#);
    commit(git, "apps/base/kustomization.yaml", ", settings.yaml", "");
    staging.wait_gone(["get", "cm", "settings", "-n", "shop-staging"]);
    commit(git, "infra/cache.yaml", "  valuesFrom:", "  values: {replicas: 1}\n  valuesFrom:");
    let cache =
        "get deploy cache -n cert-manager -o jsonpath={.spec.replicas}/{..annotations.revision}";
    staging.shows(cache, "1/2");
    staging.lacks("ns shop-production");
}
