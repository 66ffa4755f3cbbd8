//! Charts in a repository and in an archive.

use std::{fs, os::unix::fs::symlink};

use serde_json::{Value, json};

use super::Shop;
use crate::Error;

pub(super) const CHART: &str = "{apiVersion: v2, name: web, version: 1.0.0}";
/// Shows all that a chart can read.
pub(super) const FACTS: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}}
values: {{ toJson .Values }}
facts: {{ .Release.Namespace }} {{ .Chart.Version }} {{ .Capabilities.KubeVersion.Version }} {{ .Capabilities.APIVersions.Has "a.example/v1" }}
"#;

fn shop(more: &[(&str, &str)]) -> Option<Shop> {
    let chart = [("web/Chart.yaml", CHART), ("web/templates/facts.yaml", FACTS)];
    Shop::with_tools(&[&chart, more].concat())
}

#[track_caller]
fn values(shop: &Shop, helm: &str) -> Value {
    let sources = format!("sources: [{{path: web, helm: {{{helm}}}}}, {{ref: lent}}]");
    shop.render(&sources).remove(0)["values"].take()
}

#[test]
fn values_have_the_order_of_argo_cd() {
    let Some(shop) = shop(&[
        ("web/values.yaml", "{a: chart, b: chart, c: chart, d: chart}"),
        ("envs/z.yaml", "{b: z, c: z, d: z}"),
        ("envs/nested/a.yaml", "{b: nested}"),
        ("web/text", "line\n"),
    ]) else {
        return;
    };
    let all = r#"valueFiles: [$lent/envs/**/*.yaml, none.yaml], ignoreMissingValueFiles: true,
        values: "c: first\nc: last\nd: inline", fileParameters: [{name: f, path: text}],
        parameters: [{name: d, value: '1'}, {name: e, value: '1', forceString: true},
          {name: g, value: '$ARGOCD_APP_NAME,${ARGOCD_APP_REVISION_SHORT}'}, {name: h, value: '{x,z}'}]"#;
    let want = json!({"a": "chart", "b": "nested", "c": "last", "d": 1, "e": "1", "f": "line\n",
        "g": "web,0123456", "h": ["x", "z"]});
    assert_eq!(values(&shop, all), want);
    let object = "valueFiles: [/envs/z.yaml], values: 'a: text', valuesObject: {c: null, d: 'on'}";
    assert_eq!(values(&shop, object), json!({"a": "chart", "b": "z", "d": "on"}));
}

#[test]
fn chart_gets_the_cluster_and_keeps_its_hooks() {
    let hook = |event: &str| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: {event}, annotations: {{helm.sh/hook: {event}}}}}"
        )
    };
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {name: crd}";
    let Some(shop) = shop(&[
        ("web/crds/a.yaml", definition),
        ("web/templates/hook.yaml", &hook("pre-install")),
        ("web/templates/test.yaml", &hook("test")),
    ]) else {
        return;
    };
    assert_eq!(shop.names("source: {path: web}"), "/crd shop/web shop/pre-install shop/test");
    assert_eq!(shop.render("source: {path: web}")[1]["facts"], "shop 1.0.0 v1.33.4 true");
    let own = "source: {path: web, helm: {releaseName: own, namespace: x, skipCrds: true, \
               skipTests: true, kubeVersion: 1.30.1, apiVersions: [b/v1]}}";
    assert_eq!(shop.names(own), "shop/own shop/pre-install");
    assert_eq!(shop.render(own)[0]["facts"], "x 1.0.0 v1.30.1 false");
}

#[test]
fn packed_chart_has_its_own_files_and_version() {
    let Some(shop) = shop(&[]) else { return };
    let files =
        [("web/Chart.yaml", CHART), ("web/templates/a.yaml", FACTS), ("web/eu.yaml", "a: eu")];
    let files = files.map(|(path, text)| (path.to_owned(), text.into()));
    fs::write(shop.root().join("web.tgz"), kogge_fetch::archive::write(&files.into())).unwrap();
    let source = "source: {chart: web.tgz, targetRevision: 1.x, helm: {valueFiles: [eu.yaml]}}";
    assert_eq!(shop.render(source)[0]["values"], json!({"a": "eu"}));
    let error = shop.fails("source: {chart: web.tgz, targetRevision: 2.0.0}", "not 2.0.0 yet");
    assert!(matches!(error, Error::Waits(_)));
}

#[test]
fn change_of_a_local_dependency_renders_again() {
    let umbrella = "{apiVersion: v2, name: all, version: 1.0.0, dependencies: \
                    [{name: web, version: 1.x, repository: 'file://../web'}]}";
    let Some(shop) =
        shop(&[("all/Chart.yaml", umbrella), ("more/a.yaml", &super::config_map("linked"))])
    else {
        return;
    };
    assert_eq!(shop.names("source: {path: all}"), "shop/web");
    symlink("../../more", shop.root().join("web/templates/more")).unwrap();
    assert_eq!(shop.names("source: {path: all}"), "shop/web shop/linked");
    let lock = "dependencies: [{name: web, version: 1.0.0, repository: 'file://../web'}]";
    shop.write(&[("all/Chart.lock", lock), ("all/Chart.yaml", &umbrella.replace("1.x", "2.x"))]);
    shop.fails("source: {path: all}", "Chart.lock lacks web 2.x");
}

#[test]
fn random_values_stay_until_an_input_changes() {
    let random = format!("{FACTS}password: x{{{{ randAlphaNum 20 }}}}");
    let Some(mut shop) = shop(&[("web/templates/facts.yaml", &random)]) else { return };
    let password = |shop: &Shop| shop.render("source: {path: web}").remove(0)["password"].take();
    let first = password(&shop);
    shop.write(&[("other/a.yaml", "")]);
    assert_eq!((password(&shop), shop.helm_runs.get()), (first.clone(), 1));

    shop.cluster.apis.push("unused.example/v1".to_owned());
    assert_eq!(password(&shop), first);
    shop.uid = "2";
    assert_ne!(password(&shop), first);
    shop.uid = "1";
    assert_eq!(password(&shop), first);
    shop.cluster.apis.remove(0);
    assert_ne!(password(&shop), first);
}

#[test]
fn bad_settings_of_a_chart_are_named() {
    let Some(shop) = shop(&[
        ("web/secrets.yaml", "{a: 'ENC[x]', sops: {mac: x}}"),
        ("web/values.schema.json", r#"{"required": ["a"]}"#),
    ]) else {
        return;
    };
    let source = |helm: &str| format!("source: {{path: web, helm: {{{helm}}}}}");
    shop.fails(&source(""), "helm template: values don't meet");
    shop.render(&source("skipSchemaValidation: true"));
    shop.fails(&source("valueFiles: [../../a.yaml]"), "lies outside of the repository");
    shop.fails(&source("valueFiles: [none.yaml]"), "valueFiles: none.yaml does not exist");
    shop.fails(
        &source("valueFiles: [$x/a], ignoreMissingValueFiles: true"),
        "no source has the ref",
    );
    shop.fails(&source("releaseName: --help"), "release name");
    shop.fails(&source("fileParameters: [{name: 'a=b,c', path: Chart.yaml}]"), "not the name of a");
    shop.is_unsupported(&source("valueFiles: [secrets.yaml]"), "is encrypted with SOPS");
    shop.is_unsupported(
        &source("valueFiles: ['secrets://a.yaml']"),
        "needs the plugin helm-secrets",
    );
    shop.is_unsupported(&source("valueFiles: ['https://a.example/a.yaml']"), "has a URL");
}
