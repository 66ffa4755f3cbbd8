//! The checks of a stage. The tests play the controller of Argo Rollouts.

use kogge_rig::instances::{binding, config_map, freeze, smoke_test};
use serde_json::json;

use super::{CANARY, Way, both_ways, reports, start, tags, web};
use crate::{
    maintenance::{DRAIN, take},
    shop::Shop,
};

const JOBS: &str = "jobs -o jsonpath={.items[*].metadata.uid}";

const TENANT: &str =
    "{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {name: only-apps},
    spec: {namespaces: [default], kinds: [{group: apps, kind: Deployment}]}}";

fn with_checks(way: Way, checks: &str) -> Shop {
    start(
        way,
        &format!(
            "onFailure: Undo, stages: [{{{CANARY}, verification: {{namespace: default, {checks}}}}}]"
        ),
    )
}

fn argo_kind(kind: &str) -> String {
    let plural = kind.to_lowercase() + "s";
    format!(
        "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.argoproj.io}}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {{kind: {kind}, plural: {plural}}}
  versions:
  - {{name: v1alpha1, served: true, storage: true,
     schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}
"
    )
}

#[test]
fn job_decides_a_stage_and_runs_once_through_a_restart_of_the_hub() {
    both_ways(|way| {
        let mut shop = with_checks(way, "jobs: [{name: smoke}]");
        shop.hub.apply(smoke_test("default", 1));
        shop.commit("app", &web("2"));
        reports(&shop, "on member1: it runs");
        assert!(shop.cluster.get("jobs -o json").contains(r#""member1""#));
        let first = shop.cluster.get(JOBS);
        // The running check keeps its definition.
        shop.hub.apply(smoke_test("default", 0));
        shop.rig.kill_hub();
        shop.rig.pass_seconds(120);
        shop.rig.restart_hub();
        reports(&shop, "revision 2: stage canary has failed its check job.batch/smoke-2-");
        reports(&shop, "back on revision 1");
        assert_eq!(tags(&shop), ["1", "1"]);
        assert_eq!(shop.cluster.get(JOBS), first);

        shop.hub.annotate("clusterstagedrollout all", "kogge.dev/retry-revision=2");
        reports(&shop, "revision 3 is on all stages");
        assert_eq!(tags(&shop), ["2", "2"]);
        assert_eq!(shop.cluster.get(JOBS), first, "only the failed Job stays");
    });
}

#[test]
fn check_waits_for_a_freeze_and_a_newer_revision_ends_it() {
    let shop = with_checks(Way::Templates, "jobs: [{name: smoke}]");
    shop.hub.apply(smoke_test("default", 0).replace("20s", "1h"));
    shop.commit("app", &web("2"));
    reports(&shop, "revision 2");
    shop.hub.patch("cluster member1", freeze(true));
    reports(&shop, "waits to check member1");
    assert_eq!(shop.cluster.get(JOBS), "");
    shop.hub.patch("cluster member1", freeze(false));
    reports(&shop, "it runs");
    shop.commit("app", &web("3"));
    reports(&shop, "it has not ended after 1m");
    assert!(!shop.cluster.get("jobs").contains("smoke-2-"));
    assert_eq!(tags(&shop), ["3", "1"]);
}

#[test]
fn only_a_failed_analysis_undoes() {
    let shop = with_checks(
        Way::Instances,
        "analysisTemplates: [{name: errors}], args: [{name: at, value: '${MEMBER-CLUSTER-NAME}'}]",
    );
    shop.commit("app", &web("2"));
    reports(&shop, "the hub has no analysistemplate.argoproj.io/errors");
    shop.cluster.apply(argo_kind("AnalysisRun"));
    shop.hub.apply(argo_kind("AnalysisTemplate"));
    shop.hub.apply("{apiVersion: argoproj.io/v1alpha1, kind: AnalysisTemplate, metadata: {name: errors, namespace: default},
        spec: {args: [{name: at}], metrics: [{name: rate}]}}");
    for (revision, (phase, end, want)) in (2..).zip([
        ("Error", "has no verdict", ["2", "1"]),
        ("Failed", "back on revision 1", ["1", "1"]),
        ("Successful", "is on all stages", ["2", "2"]),
    ]) {
        shop.hub
            .annotate("clusterstagedrollout all", format!("kogge.dev/retry-revision={revision}"));
        reports(&shop, "no controller of Argo Rollouts has started it");
        let name = shop.hub.get("clusterstagedrollout all -o jsonpath={.status.checks[0].name}");
        assert_eq!(
            shop.cluster.get(format!("analysisrun {name} -o jsonpath={{.spec.args[0].value}}")),
            "member1"
        );
        shop.cluster.patch(["analysisrun", &name], json!({"status": {"phase": phase}}));
        reports(&shop, end);
        assert_eq!(tags(&shop), want);
    }
    assert_eq!(shop.cluster.get("analysisruns -o jsonpath={.items[*].status.phase}"), "Failed");
}

#[test]
fn check_stays_within_the_limits_of_a_tenant() {
    let shop = with_checks(Way::Templates, "jobs: [{name: smoke}]");
    shop.hub.apply(smoke_test("default", 0));
    shop.hub.apply(TENANT);
    shop.commit("app", &web("2"));
    reports(&shop, "TenantPolicy only-apps");
    assert_eq!(shop.cluster.get(JOBS), "");
}

#[test]
fn refused_checks_name_their_fault() {
    let Some(rig) = kogge_rig::Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let rollout = |verification: &str| {
        format!(
        "---\n{{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {{name: all, namespace: default}},
          spec: {{resourceSelectors: [{{apiVersion: v1, kind: ConfigMap}}], stages: [{{name: all, verification: {{{verification}}}}}]}}}}"
    )
    };
    hub.apply(argo_kind("AnalysisTemplate"));
    hub.apply("{apiVersion: argoproj.io/v1alpha1, kind: AnalysisTemplate, metadata: {name: errors, namespace: default},
        spec: {metrics: [{name: rate, interval: 1m}]}}");
    hub.kubectl_with("create", rollout("analysisTemplates: [{name: errors}]")).fails("never ends");
    let ending = r#"{"spec": {"metrics": [{"name": "rate", "interval": "1m", "consecutiveSuccessLimit": 3}]}}"#;
    hub.patch("analysistemplate errors", ending);
    hub.kubectl_with("create", rollout("analysisTemplates: [{name: errors}]")).ok();
    hub.delete("stagedrollout all");
    hub.kubectl_with("create", rollout("namespace: other")).fails("verification.namespace");
    hub.kubectl("create clusterrole author --verb=* --resource=stagedrollouts,configmaps,cronjobs")
        .ok();
    hub.apply(binding("", "author", "kind: User, name: sam"));
    hub.as_user("sam")
        .kubectl_with("create", rollout("jobs: [{name: smoke}]"))
        .fails(r#"may not create "jobs""#);
    hub.kubectl_with("create", rollout("jobs: [{name: smoke}]")).warns("the hub has no cronjob");
}

#[test]
fn check_of_a_drained_canary_has_no_verdict() {
    let shop = with_checks(Way::Templates, "jobs: [{name: smoke}]");
    shop.hub.apply(smoke_test("default", 1));
    shop.hub.apply("{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: web, namespace: default},
        spec: {resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}], placement: {clusterAffinities: [
          {affinityName: main, clusterNames: [member1]}, {affinityName: spare, clusterNames: [member2]}]}}}");
    shop.rig.pass_seconds(10);
    shop.hub.apply(config_map("default", "settings", 1));
    reports(&shop, "it runs");
    take(&shop.rig, "member1", DRAIN);
    reports(&shop, "workloads have moved off this cluster");
    shop.rig.pass_seconds(60);
    assert_eq!(shop.hub.get("clusterstagedrollout all -o jsonpath={.status.phase}"), "Stopped");
}

#[test]
fn check_has_the_limits_of_the_writer_of_its_definition() {
    let shop = with_checks(Way::Templates, "jobs: [{name: smoke}]");
    shop.hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {name: second},
          spec: {serviceAccounts: [{namespace: kogge-system, name: team}], clusters: {clusterNames: [member2]}}}",
    );
    let account = "kind: ServiceAccount, name: team, namespace: kogge-system";
    shop.hub.apply(
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: team, namespace: kogge-system}}",
    );
    shop.hub.apply(binding("default", "cluster-admin", account));
    shop.commit("checks", &smoke_test("default", 0));
    let writer = "serviceAccountName: team";
    shop.hub.apply(kogge_rig::instances::kustomization("checks", "shop", "checks", writer));
    shop.shows_ready("checks", "ReconciliationSucceeded");
    shop.commit("app", &web("2"));
    reports(&shop, "TenantPolicy second does not allow cluster member1");
    assert_eq!(shop.cluster.get(JOBS), "");
}
