//! `kogge import argocd` renders the Applications of a checkout, and judges their objects.

use std::fs;

use kogge_testkit::{Api, kubectl::helm_or_skip};

const CHART: (&str, &str) = ("app/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}");
const WEB: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}\n";
const WORKER: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: worker, namespace: jobs}}";
const HOOK: &str = "apiVersion: batch/v1
kind: Job
metadata: {name: drop, annotations: {argocd.argoproj.io/hook: PostDelete}}
";
const CONTROLLER: &str = "apiVersion: apps/v1
kind: StatefulSet
metadata: {name: controller}
spec: {template: {spec: {containers: [{name: a, args: [argocd-application-controller]}]}}}
";
const NOT_JUDGED: &str = "was not judged";

/// Imports the path `app` with further `fields` of its source. Returns the output and the report in
/// one text, or `None` without Helm or kubectl.
fn import(fields: &str, files: &[(&str, &str)]) -> Option<String> {
    helm_or_skip()?;
    let dir = tempfile::tempdir().unwrap();
    let application = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: app}}\nspec:
  sources:
  - {{repoURL: 'https://git.example.com/shop', path: app, {fields}}}
  - {{repoURL: 'https://git.example.com/shop', ref: values}}
  destination: {{name: eu, namespace: shop}}
  syncPolicy: {{automated: {{}}}}"
    );
    fs::write(dir.path().join("argocd.yaml"), application).unwrap();
    fs::write(dir.path().join("kubeconfig"), "").unwrap();
    for (path, text) in files {
        let path = dir.path().join("shop").join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    let printed = Api::or_skip(dir.path().join("kubeconfig"))?.kogge(
        "import argocd -f argocd.yaml --checkout https://git.example.com/shop=shop --offline \
         --chart-instances",
    );
    Some(printed.err.clone() + &printed.ok())
}

#[track_caller]
fn is_suspended(fields: &str, files: &[(&str, &str)], cause: &str) {
    let Some(text) = import(fields, files) else { return };
    assert!(text.contains(cause) && text.contains("suspend: true"), "{text}");
    assert!(!text.contains(NOT_JUDGED), "{text}");
}

#[track_caller]
fn runs(fields: &str, files: &[(&str, &str)]) {
    let Some(text) = import(fields, files) else { return };
    assert!(!text.contains("suspend: true") && !text.contains(NOT_JUDGED), "{text}");
}

#[test]
fn application_is_suspended_only_if_an_object_would_move() {
    let files = [("app/web.yaml", WEB), ("app/worker.yaml", WORKER)];
    is_suspended("", &files, "ConfigMap jobs/worker would move to shop");
    runs("directory: {exclude: worker.yaml}", &files);
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: jobs}}";
    is_suspended("", &[("app/a.yaml", namespace)], "Namespace jobs would move to shop");
    let chart = [CHART, ("app/templates/web.yaml", WEB), ("app/templates/worker.yaml", WORKER)];
    runs("", &chart);
    is_suspended("helm: {namespace: other}", &chart, "ConfigMap shop/web would move to other");
}

#[test]
fn hook_of_a_base_suspends_its_application() {
    let files = [
        ("app/kustomization.yaml", "resources: [../base]"),
        ("base/kustomization.yaml", "resources: [hook.yaml]"),
        ("base/hook.yaml", HOOK),
    ];
    is_suspended("", &files, "has the hooks Job shop/drop");
}

#[test]
fn hook_of_a_chart_counts_only_if_it_is_rendered_and_helm_lacks_it() {
    let template = ["{{ if .Values.drop }}\n", HOOK, "{{ end }}"].concat();
    let files = [CHART, ("app/templates/hook.yaml", &template), ("on.yaml", "drop: true")];
    runs("", &files);
    is_suspended("helm: {valueFiles: [$values/on.yaml]}", &files, "has the hooks Job shop/drop");
    let for_both = HOOK.replace("PostDelete", "PostDelete, helm.sh/hook: post-delete");
    runs("", &[CHART, ("app/templates/hook.yaml", &for_both)]);
}

#[test]
fn helm_charts_in_a_base_suspend_their_application() {
    let files = [
        ("app/kustomization.yaml", "resources: [../base]"),
        ("base/kustomization.yaml", "helmCharts: [{name: app}]"),
        ("base/charts/app/Chart.yaml", CHART.1),
        ("base/charts/app/values.yaml", "{}"),
        ("base/charts/app/templates/web.yaml", WEB),
    ];
    is_suspended("", &files, "cannot build helmCharts");
}

#[test]
fn argo_cd_in_a_subchart_is_suspended() {
    let files = [
        CHART,
        ("app/charts/cd/Chart.yaml", "{apiVersion: v2, name: cd, version: 1.0.0}"),
        ("app/charts/cd/templates/controller.yaml", CONTROLLER),
    ];
    is_suspended("", &files, "it would start Argo CD again");
}

#[test]
fn source_that_cannot_be_rendered_is_reported_and_its_text_is_searched() {
    let template = ["{{ fail \"no database\" }}\n", HOOK].concat();
    let Some(text) = import("", &[CHART, ("app/templates/a.yaml", &template)]) else { return };
    for part in [NOT_JUDGED, "no database", "suspend: true"] {
        assert!(text.contains(part), "{text}");
    }
}
