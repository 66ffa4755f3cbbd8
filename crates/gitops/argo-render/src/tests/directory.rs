//! Plain directories, and the rules for all sources.

use std::os::unix::fs::symlink;

use kogge_api::argo::Definition;
use serde_json::json;

use super::{Shop, config_map};
use crate::installation;

#[test]
fn directory_has_the_files_that_argo_cd_reads() {
    let list =
        r#"{"apiVersion": "v1", "kind": "ConfigMapList", "items": [{"metadata": {"name": "c"}}]}"#;
    let shop = Shop::with(&[
        (".sourceignore", "*"),
        ("app/.drone.yml", &config_map("a")),
        ("app/c.json", list),
        ("app/empty.yaml", "apiVersion: v1\nkind: List\nitems:\n---\n# nothing\n"),
        ("app/values.yaml", "replicas: 1\n"),
        ("app/broken.yaml", "{{ if }}: ["),
        ("app/skipped.yaml", &(config_map("x") + "# +argocd:skip-file-rendering")),
        ("app/notes.txt", &config_map("text")),
        ("app/sub/d.yaml", &config_map("d")),
        ("other/b.yaml", &config_map("b")),
    ]);
    symlink("../other/b.yaml", shop.root().join("app/b.yaml")).unwrap();
    symlink("missing", shop.root().join("app/dangling.yaml")).unwrap();
    let names = |fields: &str| shop.names(&format!("source: {{path: app, directory: {fields}}}"));
    assert_eq!(names("{}"), "shop/a shop/b shop/c");
    assert_eq!(names("{recurse: true, exclude: '{*.json,.*}'}"), "shop/b shop/d");
    assert_eq!(names("{recurse: true, include: '*d.yaml'}"), "shop/d");
    assert_eq!(names("{disableExtensionFilter: true, include: '*.txt'}"), "shop/text");

    shop.write(&[("app/.argocd-source-web.yaml", "directory: {include: b.yaml}")]);
    assert_eq!(names("{}"), "shop/b");
}

#[test]
fn broken_manifest_fails_the_render() {
    let shop = Shop::with(&[("a/a.yaml", &(config_map("a") + "data: [")), ("b/b.json", "{}")]);
    shop.fails("source: {path: a}", "a/a.yaml:");
    shop.fails("source: {path: b}", "b/b.json:1: kind is missing");
    shop.fails("source: {path: ../a}", "is not in");
    shop.write(&[(
        "c/kustomization.yaml",
        "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization",
    )]);
    shop.fails("source: {path: c, directory: {recurse: true}}", "it is for kustomize");
}

#[test]
fn destination_is_only_the_default_namespace() {
    let objects = "
{apiVersion: v1, kind: Secret, metadata: {name: own, namespace: other}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: builtin, namespace: x}}
---
{apiVersion: a.example/v1, kind: ClusterIssuer, metadata: {name: defined}}
---
{apiVersion: batch/v1, kind: Job, metadata: {generateName: hook-}, spec: {template: {}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {generateName: hook-}}
";
    let shop = Shop::with(&[("all.yaml", objects)]);
    assert_eq!(shop.names("source: {path: .}"), "other/own /builtin /defined shop/ shop/");
    let hook = shop.render("source: {path: .}").remove(3);
    assert_eq!(hook["metadata"]["labels"], json!({"owner": "web"}));
    assert_eq!(hook["spec"], json!({"template": {}}));
}

#[test]
fn last_source_wins_for_an_equal_object() {
    let later = config_map("a, namespace: shop") + "data: {from: b}";
    let shop = Shop::with(&[
        ("a/a.yaml", &config_map("a")),
        ("b/a.yaml", &later),
        ("c.yaml", &config_map("c")),
    ]);
    let objects = shop.render("sources: [{path: a}, {ref: values}, {path: b}]");
    assert_eq!(objects.len(), 1);
    assert_eq!(objects[0]["data"]["from"], "b");
}

#[test]
fn other_programs_stop_the_render_with_the_way_out() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\n";
    let shop = Shop::with(&[
        ("jsonnet/main.jsonnet", "{}"),
        ("sops/a.yaml", &format!("{secret}sops: {{mac: x}}")),
        ("vault/a.yaml", &format!("{secret}stringData: {{a: '<path:shop#a>'}}")),
    ]);
    shop.is_unsupported("source: {path: ., plugin: {}}", "spec.source.plugin needs a plugin");
    shop.is_unsupported("source: {path: jsonnet}", "jsonnet/main.jsonnet needs Jsonnet");
    shop.is_unsupported("source: {path: sops}", "sets spec.decryption to");
    shop.is_unsupported("source: {path: vault}", "needs argocd-vault-plugin");
    shop.is_unsupported("source: {path: ., helm: {valueFile: a}}", "spec.source.helm.valueFile is");
}

#[test]
fn argo_cd_is_held_by_its_controller() {
    let labels = json!({"labels": {"app.kubernetes.io/part-of": "argocd"}});
    let containers = json!([{"args": ["/usr/local/bin/argocd-application-controller"]}]);
    let objects = [
        json!({"kind": "StatefulSet", "spec": {"template": {"spec": {"containers": containers}}}}),
        json!({"kind": "ConfigMap", "metadata": labels}),
        json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": labels}),
        json!({"kind": "Service"}),
    ];
    let mut application = Definition::default();
    assert_eq!(installation::held(&application, objects.iter()), [&objects[0], &objects[1]]);
    assert!(installation::held(&application, objects[1..].iter()).is_empty());
    application.annotations.insert("kogge.dev/allow-second-argocd".into(), "true".into());
    assert!(installation::held(&application, objects.iter()).is_empty());
}
