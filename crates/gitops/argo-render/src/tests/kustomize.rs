//! Kustomizations, with the options of a source and with charts.

use serde_json::json;

use super::{
    Shop, config_map,
    helm::{CHART, FACTS},
};

const DEPLOYMENT: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n\
                          spec: {template: {spec: {containers: [{name: web, image: web}]}}}";

#[test]
fn options_of_the_source_edit_the_kustomization() {
    let Some(shop) = Shop::with_tools(&[
        (".sourceignore", "*"),
        ("app/Chart.yaml", CHART),
        ("app/kustomization.yaml", "{resources: [web.yaml], commonAnnotations: {a: file}}"),
        ("app/web.yaml", DEPLOYMENT),
        ("part/kustomization.yaml", "{kind: Component, resources: [part.yaml]}"),
        ("part/part.yaml", &config_map("part")),
    ]) else {
        return;
    };
    assert_eq!(shop.names("source: {path: app, directory: {recurse: false}}"), "shop/web");
    let source = "source: {path: app, kustomize: {namePrefix: eu-, namespace: eu,
        images: ['web=r/web:$ARGOCD_APP_REVISION_SHORT'], replicas: [{name: web, count: '3'}],
        commonLabels: {team: shop}, labelWithoutSelector: true,
        commonAnnotations: {a: source}, forceCommonAnnotations: true,
        components: [../part, ../none], ignoreMissingComponents: true,
        patches: [{target: {kind: Deployment}, patch: '- {op: add, path: /spec/paused, value: true}'}]}}";
    assert_eq!(shop.names(source), "eu/eu-part eu/eu-web");
    let web = shop.render(source).remove(1);
    assert_eq!(web["metadata"]["labels"], json!({"owner": "web", "team": "shop"}));
    let pod = json!({"metadata": {"annotations": {"a": "source"}},
        "spec": {"containers": [{"name": "web", "image": "r/web:0123456"}]}});
    assert_eq!(web["spec"], json!({"paused": true, "replicas": 3, "template": pod}));
    let repeated = "source: {path: app, kustomize: {commonAnnotations: {a: source}}}";
    shop.fails(repeated, "set forceCommonAnnotations");
}

#[test]
fn charts_of_a_base_get_the_namespace_of_their_overlay() {
    let charts = "helmCharts: [{name: web, releaseName: a, valuesFile: ../eu.yaml, valuesInline: {b: inline}}]";
    let Some(mut shop) = Shop::with_tools(&[
        ("eu/kustomization.yaml", "{namespace: eu, nameSuffix: -eu, resources: [../base]}"),
        ("eu.yaml", "{a: file, b: file}"),
        ("base/kustomization.yaml", charts),
        ("base/charts/web/Chart.yaml", CHART),
        ("base/charts/web/templates/facts.yaml", FACTS),
    ]) else {
        return;
    };
    let want = json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "a-eu", "namespace": "shop", "labels": {"owner": "web"}},
        "values": {"a": "file", "b": "inline"}, "facts": "eu 1.0.0 v1.33.4 true"});
    assert_eq!(shop.render("source: {path: eu}"), [want]);

    shop.build_options = Some("--load-restrictor LoadRestrictionsNone".to_owned());
    shop.fails("source: {path: eu}", "helmCharts needs --enable-helm");
    shop.build_options = Some("--enable-helm --helm-command=wrapper".to_owned());
    shop.is_unsupported("source: {path: eu}", "--helm-command=wrapper in kustomize.buildOptions");
}

#[test]
fn plugins_and_unknown_fields_stop_a_kustomization() {
    let Some(shop) = Shop::with_tools(&[
        ("a/kustomization.yaml", "generators: [secrets.yaml]"),
        ("a/secrets.yaml", "{apiVersion: viaduct.ai/v1, kind: ksops, metadata: {name: a}}"),
        ("b/kustomization.yaml", "{resources: [], patchs: []}"),
    ]) else {
        return;
    };
    shop.is_unsupported("source: {path: a}", "a/kustomization.yaml: ksops needs a plugin");
    shop.fails("source: {path: b}", "unknown field");
}
