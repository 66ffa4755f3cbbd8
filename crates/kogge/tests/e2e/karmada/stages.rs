//! Staged rollouts of changes by kubectl, by policy and by Git.

use std::{fs, path::Path, process::Command};

use kogge_rig::Rig;

use crate::scenarios::stages;

const ROLLOUT: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: web}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}}
  - {name: rest, approval: true}";

const OVERRIDE: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {name: tag}
spec:
  overriders: {imageOverrider: [{component: Tag, operator: replace, value: '2'}]}";

const SYNC: &str = "
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: app, namespace: kogge-system}
spec: {interval: 1s, url: 'file://REPOSITORY', ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: app, namespace: kogge-system}
spec: {interval: 1s, prune: true, sourceRef: {kind: GitRepository, name: app}}";

const WEB: &str = "get deploy web -o jsonpath=<{.spec.replicas},{..image}>";
const NAMES: &str = "get deploy,cm -l app -o jsonpath=<{.items[*].metadata.name}>";
const STATUS: &str = "get stagedrollout web";

fn application(name: &str, settings: &str) -> String {
    format!(
        "apiVersion: v1
kind: ConfigMap
metadata: {{name: {settings}, namespace: default, labels: {{app: a}}}}
data: {{color: red}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: default, labels: {{app: a}}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      containers: [{{name: web, image: 'web:1', envFrom: [{{configMapRef: {{name: {settings}}}}}]}}]
"
    )
}

fn commit(repository: &Path, manifests: &str) {
    fs::create_dir_all(repository).expect("a directory");
    fs::write(repository.join("app.yaml"), manifests).expect("written");
    for line in ["init -qb main", "add .", "-c user.name=a -c user.email=a@b commit -qm change"] {
        let status = Command::new("git").current_dir(repository).args(line.split(' ')).status();
        assert!(status.expect("git runs").success());
    }
}

#[test]
fn unhealthy_change_stops_at_the_first_stage() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = &rig.hub();
    stages::run(hub, &[hub.member("member1"), hub.member("member2")]);
}

#[test]
fn waiting_stage_keeps_its_revision_through_restart_drift_and_scaling() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let canary = hub.member("member1");
    let rest = hub.member("member2");
    hub.apply(application("web", "settings"));
    hub.apply(ROLLOUT);
    hub.shows(STATUS, "1 Complete");
    hub.apply(OVERRIDE);
    hub.shows(STATUS, "2 WaitingForApproval");
    hub.patch("cm settings", r#"{"data":{"color":"blue"}}"#);
    hub.shows(STATUS, "3 WaitingForApproval");
    canary.shows("get cm settings -o yaml", "blue");
    hub.shows("get resourcebinding web-deployment -o yaml", "waits for an approval");
    assert!(hub.kogge("why deploy/web").ok().contains("stage rest lacks the newest change"));
    let settings = rest.get("cm settings -o yaml");
    rig.restart();
    rest.delete("deploy web");
    hub.scale("deploy/web", 2);
    rest.shows(WEB, "<2,web:1>");
    canary.shows(WEB, "<2,web:2>");
    assert!(settings.contains("color: red"));
    assert_eq!(rest.get("cm settings -o yaml"), settings);
    hub.shows("get resourcebinding web-deployment -o jsonpath={..availableReplicas}", "2 2");
    hub.shows(STATUS, "3 WaitingForApproval");
    hub.kubectl("rollout status deploy/web --timeout=1s").fails("timed out");
    hub.kubectl("annotate stagedrollout web kogge.dev/approve-stage=2/rest").fails("is at 3/rest");
    hub.kubectl("patch stagedrollout web --subresource=status --type=merge -p {}")
        .fails("only the hub");
    hub.kogge("rollout approve web").ok();
    rest.shows(WEB, "<2,web:2>");
    hub.delete("stagedrollout web");
    let stored = "--field-selector type=kogge.dev/rollout-revision -o jsonpath={.items}";
    hub.shows(format!("get secrets -n kogge-system {stored}"), "[]");
}

#[test]
fn commit_adds_and_deletes_objects_in_stages() {
    let dir = tempfile::tempdir().expect("temp dir");
    let repository = dir.path().join("app");
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let canary = hub.member("member1");
    let rest = hub.member("member2");
    commit(&repository, &application("web", "a"));
    hub.apply(SYNC.replace("REPOSITORY", &repository.to_string_lossy()));
    rest.shows(NAMES, "<web a>");
    hub.apply(ROLLOUT.replace("resourceSelectors", "#"));
    hub.shows(STATUS, "1 Complete");

    commit(&repository, &application("front", "b"));
    canary.shows(NAMES, "<front b>");
    hub.shows(STATUS, "WaitingForApproval");
    assert_eq!(rest.kubectl(NAMES).ok(), "<web a>");
    hub.kogge("rollout undo web").ok();
    canary.shows(NAMES, "<web a>");

    commit(&repository, &application("web", "c"));
    canary.shows(NAMES, "<web c>");
    hub.shows(STATUS, "WaitingForApproval");
    hub.kogge("rollout approve web").ok();
    rest.shows(NAMES, "<web c>");
    hub.wait_gone(["get", "resourcebinding", "a-configmap"]);
    hub.kogge("rollout undo web").ok();
    rest.shows(NAMES, "<web a>");
}

#[test]
fn selectors_and_other_rollouts_release_no_change_early() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let canary = hub.member("member1");
    let rest = hub.member("member2");
    hub.apply(application("web", "a"));
    hub.kubectl("rollout status deploy/web --timeout=1m").ok();
    hub.apply(ROLLOUT.replace("Deployment", "DaemonSet"));
    hub.shows(STATUS, "1 Complete");
    hub.apply(ROLLOUT);
    hub.shows(STATUS, "2 Complete");

    hub.kubectl("set image deploy/web web=web:2").ok();
    hub.shows(STATUS, "3 WaitingForApproval");
    let first = ROLLOUT.replace("name: web", "name: first");
    hub.apply(first.replace("canary,", "canary, soak: 1h,"));
    hub.shows("get stagedrollout first", "1 Complete");
    assert_eq!(rest.kubectl(WEB).ok(), "<1,web:1>");
    hub.kogge("rollout approve web").ok();
    hub.shows("get stagedrollout first", "2 Complete");
    hub.shows(STATUS, "4 Complete");

    hub.delete("deploy web");
    canary.wait_gone(["get", "deploy", "web"]);
    hub.shows("get stagedrollout first", "3 Soaking");
    assert_eq!(rest.kubectl(WEB).ok(), "<1,web:2>");

    hub.kogge("rollout undo first").ok();
    canary.shows(WEB, "<1,web:2>");
    fs::write(
        rig.dir().join("other.yaml"),
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: b}}",
    )
    .expect("written");
    let plan = hub.kogge(format!("plan -f {}", rig.dir().join("other.yaml").display())).ok();
    assert!(plan.contains("configmap/b") && !plan.contains("deployment.apps/web"), "{plan}");
}

#[test]
fn new_cluster_waits_for_its_dependent_override_and_a_label_skips_no_stage() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let canary = hub.member("member1");
    let rest = hub.member("member2");
    let policy = |clusters: &str, overrides: &str| {
        format!(
            "{{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy,
  metadata: {{name: web}}, spec: {{dependentOverrides: [{overrides}], propagateDeps: true,
    resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}],
    placement: {{clusterAffinity: {{clusterNames: [{clusters}]}}}}}}}}"
        )
    };
    hub.apply(policy("member1", ""));
    hub.apply(application("web", "a"));
    canary.shows(WEB, "<1,web:1>");
    let by_label = "Deployment, labelSelector: {matchLabels: {app: a}}";
    hub.apply(ROLLOUT.replace("Deployment", by_label));
    hub.shows(STATUS, "1 Complete");

    hub.apply(OVERRIDE);
    hub.apply(policy("member1, member2", "tag"));
    hub.shows("get resourcebinding web-deployment -o yaml", "waits for an approval");
    hub.kubectl("create secret generic marker").ok();
    rest.shows("get secrets", "marker");
    rest.kubectl(WEB).fails("NotFound");
    hub.kogge("rollout approve web").ok();
    rest.shows(WEB, "<1,web:2>");
    hub.shows(STATUS, "2 Complete");

    let labels = "get deploy web -o jsonpath=<{.metadata.labels.app}>";
    hub.label("deploy web", "app=b");
    canary.shows(labels, "<b>");
    hub.shows(STATUS, "3 WaitingForApproval");
    assert_eq!(rest.kubectl(labels).ok(), "<a>");
    hub.kogge("rollout approve web").ok();
    hub.shows(STATUS, "4 Complete");
    rest.shows(labels, "<b>");
}
