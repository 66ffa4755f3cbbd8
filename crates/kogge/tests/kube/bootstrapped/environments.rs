//! `kogge adopt flux` for two clusters whose workloads and releases differ under the same names.

use std::path::Path;

use kogge_testkit::{Api, Hub, SOON, kube, kubectl::helm_or_skip, wait_until};

use super::{
    CLUSTERS, adopt_line, commit, create_repository, start_clusters,
    takeover::{flux_is_stopped, interrupted_run_is_finished_by_the_next, workloads},
};
use crate::scenarios::helm::instances::ready;

const IN_KUBE_SYSTEM: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: dns, namespace: kube-system}\n---\n";

#[test]
fn clusters_that_differ_are_adopted_as_instances() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(helm) = helm_or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let Some(fleet) = Hub::or_skip(&[]) else { return };
    let hub = &fleet.api;
    let git = &dir.path().join("repository");
    create_repository(git);
    for name in CLUSTERS {
        let own = format!("shop\nimages: [{{name: nginx, newTag: {name}}}]");
        commit(git, &format!("apps/{name}/kustomization.yaml"), &format!("shop-{name}"), &own);
    }
    let first = "apiVersion: v1\nkind: Namespace\n";
    commit(git, "infra/cache.yaml", first, &format!("{IN_KUBE_SYSTEM}{first}"));
    let real = start_clusters(&binary, &helm, git, CLUSTERS);
    let members = real.each_ref().map(|it| &it.0);
    let patch = |member: &Api, name: &str, spec: &str| {
        let patch = format!(r#"--field-manager=flux --type=merge -p {{"spec":{spec}}}"#);
        member.kubectl(format!("patch kustomization {name} -n flux-system {patch}")).ok();
    };
    patch(members[0], "apps", r#"{"suspend":true}"#);
    patch(members[1], "flux-system", r#"{"interval":"5m"}"#);
    let before = wait_until(SOON, "all pods exist", || {
        Some(workloads(members)).filter(|it| it.matches("Pod/").count() == 6)
    });

    let adopt = format!("{} --yes", adopt_line(members));
    commit_that_flux_has_not_applied_is_a_risk(hub, git, &adopt);
    interrupted_run_is_finished_by_the_next(hub, &adopt);
    for name in CLUSTERS {
        ready(hub, "flux-system", &format!("ks/infra.{name}"), "True ");
        ready(hub, "cert-manager", &format!("hr/cache.{name}"), "True ");
    }
    ready(hub, "flux-system", "ks/apps.staging", "True ");
    ready(hub, "flux-system", "ks/flux-system", "2 of 2 clusters");
    assert_eq!(workloads(members), before);
    for member in members {
        flux_is_stopped(member);
        let revisions = member.get("secrets -n cert-manager -l owner=helm -o name");
        assert_eq!(revisions.trim(), "secret/sh.helm.release.v1.cache.v1");
        let owned = "get deploy -n shop -l kustomize.toolkit.fluxcd.io/name=apps -o name";
        assert_eq!(member.kubectl(owned).ok().trim(), "deployment.apps/web");
    }
    let field = |name: &str, path: &str| {
        hub.get(format!("ks {name} -n flux-system -o jsonpath={{.spec.{path}}}"))
    };
    assert_eq!(field("flux-system", "path"), "./clusters/${MEMBER-CLUSTER-NAME}");
    assert_eq!(field("flux-system.staging", "interval"), "5m");
    assert_eq!(field("apps.production", "suspend"), "true");
    assert_eq!(hub.get("deploy -A -o name"), "");
    commits_reach_their_own_clusters(hub, members, git);
}

fn commit_that_flux_has_not_applied_is_a_risk(hub: &Api, git: &Path, adopt: &str) {
    let file = "apps/staging/kustomization.yaml";
    let old = "newTag: staging";
    commit(git, file, old, "newTag: next");
    commit(git, "apps/base/kustomization.yaml", "settings.yaml]", "] # settings.yaml");
    let refused = hub.kogge(adopt);
    let risks = refused.out.split("Risks:").nth(1).unwrap_or_default();
    assert!(risks.contains("containers[0].image; its pods would restart"), "{refused:?}");
    assert!(risks.contains("settings -n shop on staging: Git would delete it"), "{refused:?}");
    assert_eq!(risks.trim().lines().count(), 2, "{refused:?}");
    refused.fails("nothing was changed");
    commit(git, file, "newTag: next", old);
    commit(git, "apps/base/kustomization.yaml", "] # settings.yaml", "settings.yaml]");
}

fn commits_reach_their_own_clusters(hub: &Api, members: [&Api; 2], git: &Path) {
    let [production, staging] = members;
    commit(git, "apps/base/settings.yaml", "red, size: large", "blue");
    staging.shows("get cm settings -n shop -o jsonpath={.data}", r#"{"color":"blue"}"#);
    commit(git, "apps/base/kustomization.yaml", ", settings.yaml", "");
    staging.wait_gone(["get", "cm", "settings", "-n", "shop"]);
    // The first run of this instance prunes by the inventory of Flux.
    let resume = r#"--type=merge -p {"spec":{"suspend":false}}"#;
    hub.kubectl(format!("patch ks apps.production -n flux-system {resume}")).ok();
    production.wait_gone(["get", "cm", "settings", "-n", "shop"]);
    commit(git, "infra/cache.yaml", "  valuesFrom:", "  values: {replicas: 1}\n  valuesFrom:");
    for (member, name) in members.into_iter().zip(CLUSTERS) {
        let fields = "jsonpath={.spec.replicas}/{..annotations.revision}/{..annotations.tier}";
        member
            .shows(format!("get deploy cache -n cert-manager -o {fields}"), &format!("1/2/{name}"));
    }
}
