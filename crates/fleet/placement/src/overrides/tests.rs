use kogge_model::yaml::{Reading, documents};

use super::*;

const ARGS: &str = "/spec/containers/0/args";

fn yaml(text: &str) -> Value {
    documents(text, Reading::Kubectl).unwrap().remove(0).value
}

/// `id` is `namespace/name`, or the name of a ClusterOverridePolicy.
fn policy(id: &str, spec: &str) -> OverridePolicy {
    let (namespace, name) = id.split_once('/').map_or((None, id), |it| (Some(it.0.into()), it.1));
    OverridePolicy {
        namespace,
        name: name.into(),
        spec: serde_json::from_value(yaml(spec)).unwrap(),
    }
}

fn with(overriders: &str) -> OverridePolicy {
    policy("shop/p", &format!("overriders: {{{overriders}}}"))
}

fn run(policies: &[OverridePolicy]) -> Result<(Value, Vec<&OverridePolicy>), String> {
    let pod = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"namespace": "shop", "name": "web", "labels": {"app": "web"}},
        "data": {"json": r#"{"a": 1}"#, "yaml": "a: 1", "two": "a: 1\n---\nb: 2"},
        "spec": {"containers": [{"name": "web", "image": "nginx", "args": ["a", "b"]}]}});
    let mut defaulted = pod.clone();
    defaulted["spec"]["defaults"] = json!({"a": 1, "b": 2, "list": [1]});
    let cluster = Cluster { name: "eu".into(), ..Cluster::default() };
    apply(&policies.iter().collect::<Vec<_>>(), &cluster, pod, defaulted)
}

#[track_caller]
fn check(overriders: &str, path: &str, want: &str) {
    let policy = with(overriders);
    assert_eq!(policy.faults(), []);
    assert_eq!(run(&[policy]).unwrap().0.pointer(path), Some(&yaml(want)));
}

fn plaintext(operator: &str, path: &str) -> String {
    format!("plaintext: [{{operator: {operator}, path: '{path}', value: x}}]")
}

fn field(path: &str, format: &str) -> String {
    let operation = "{operator: add, subPath: /b, value: 2}";
    format!("fieldOverrider: [{{fieldPath: {path}, {format}: [{operation}]}}]")
}

#[test]
fn components_of_an_image_change_separately() {
    let digest = format!("sha256:{}", "a".repeat(64));
    let pinned = format!("web@{digest}");
    let both = format!("web:1@{digest}");
    for (image, component, operator, value, want) in [
        ("team/web:1", "Registry", "replace", "eu.test", Some("eu.test/team/web:1")),
        ("a.test/web", "Registry", "add", ":5000", Some("a.test:5000/web")),
        ("localhost/web", "Registry", "remove", "", Some("web")),
        ("a:5000/b/web:1", "Repository", "replace", "api", Some("a:5000/api:1")),
        ("web:1", "Tag", "add", "-arm", Some("web:1-arm")),
        ("web:1", "Tag", "replace", &digest, Some(&pinned)),
        (&pinned, "Tag", "remove", "", Some("web")),
        (&both, "Repository", "add", "2", Some("web2:1")),
        ("web", "Tag", "add", "-arm", Some("web")),
        ("web:1", "Repository", "remove", "", None),
    ] {
        let overrider = json!({"component": component, "operator": operator, "value": value});
        let changed = image::change(image, &serde_json::from_value(overrider).unwrap());
        assert_eq!(changed.as_deref(), want, "{image}");
    }
}

#[test]
fn commands_and_args_change_in_the_named_container() {
    let list = |field: &str, name: &str, operator: &str| {
        format!("{field}Overrider: [{{containerName: {name}, operator: {operator}, value: [a]}}]")
    };
    check(&list("args", "web", "add"), ARGS, "[a, b, a]");
    check(&list("args", "web", "remove"), ARGS, "[b]");
    check(&list("args", "other", "add"), ARGS, "[a, b]");
    check(&list("command", "web", "add"), "/spec/containers/0/command", "[a]");
}

#[test]
fn only_add_creates_a_label() {
    for (operator, want) in [("add", "{app: x, a/b: c}"), ("replace", "app: x"), ("remove", "{}")] {
        let it = format!("labelsOverrider: [{{operator: {operator}, value: {{app: x, a/b: c}}}}]");
        check(&it, "/metadata/labels", want);
    }
}

#[test]
fn documents_in_strings_are_patched() {
    check(&field("/data/json", "json"), "/data/json", r#"'{"a":1,"b":2}'"#);
    check(&field("/data/yaml", "yaml"), "/data/yaml", r#""a: 1\nb: 2\n""#);
}

#[test]
fn patch_of_a_default_sends_no_other_default() {
    check(&plaintext("replace", "/spec/defaults/a"), "/spec/defaults", "a: x");
    check(&plaintext("remove", "/spec/defaults/a"), "/spec/defaults", "{}");
    check(&plaintext("add", "/spec/defaults/list/-"), "/spec/defaults", "list: [1, x]");
    check(&plaintext("add", "/metadata/annotations/a~1b"), "/metadata/annotations", "a/b: x");
}

#[test]
fn plaintext_applies_last() {
    let last = plaintext("replace", &format!("{ARGS}/-1"));
    let first = "argsOverrider: [{containerName: web, operator: add, value: [c]}]";
    check(&format!("{last}, {first}"), ARGS, "[a, b, x]");
}

#[test]
fn failure_names_the_policy_and_the_path() {
    for (overriders, want) in [
        (plaintext("replace", "/spec/a"), "plaintext[0]: /spec/a does not exist"),
        (plaintext("add", "/spec/containers/2"), "plaintext[0]: cannot add"),
        (plaintext("add", "/data/json/a/b"), "plaintext[0]: cannot add"),
        (field("/data/two", "yaml"), "fieldOverrider[0]: /data/two is not a single yaml"),
    ] {
        let error = run(&[with(&overriders)]).unwrap_err();
        let want = format!("OverridePolicy shop/p: spec.overriders.{want}");
        assert!(error.starts_with(&want), "{error}");
    }
}

#[test]
fn policies_apply_by_scope_then_match_then_name() {
    let by = |more: &str| format!("resourceSelectors: [{{apiVersion: v1, kind: Pod, {more}}}]");
    let by_new_label = by("labelSelector: {matchLabels: {new: label}}");
    let policies = [
        policy("shop/a", &by("name: web")),
        policy("shop/b", &by_new_label),
        policy("shop/d", "{}"),
        policy("shop/c", &by("namespace: shop")),
        policy("shop/us", "targetCluster: {clusterNames: [us]}"),
        policy("other/namespace", "{}"),
        policy("too-early", &by_new_label),
        policy("z", "overriders: {labelsOverrider: [{operator: add, value: {new: label}}]}"),
    ];
    let names: Vec<&str> = run(&policies).unwrap().1.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["z", "c", "d", "b", "a"]);
}

#[test]
fn only_cluster_policies_apply_in_a_reserved_namespace() {
    let cluster =
        Cluster { trust: Cluster::default().trust.reserving("shop"), ..Cluster::default() };
    assert_eq!(["shop/a", "a"].map(|it| policy(it, "{}").rules_for(&cluster).len()), [0, 1]);
}

#[test]
fn faults_name_their_field() {
    let check = |policy: OverridePolicy, want: &str| {
        let faults = policy.faults();
        assert!(faults.len() == 1 && faults[0].field.ends_with(want), "{want}: {faults:?}");
    };
    for path in ["", "spec", "/kind", "/metadata", "/metadata/namespace", &"/a".repeat(101)] {
        check(with(&plaintext("add", path)), "plaintext[0].path");
    }
    check(with(&field("/metadata/name", "yaml")), "fieldPath");
    check(with("fieldOverrider: [{fieldPath: /a}]"), "fieldOverrider[0]");
    check(with("imageOverrider: [{component: Tag, operator: replace}]"), "value");
    let rename = "{component: Tag, operator: add, predicate: {path: /metadata/name}}";
    check(with(&format!("imageOverrider: [{rename}]")), "predicate.path");
    check(with("labelsOverrider: [{operator: add, value: {a: b c}}]"), "value[a]");
    check(policy("a", "{targetCluster: {}, overrideRules: [{}]}"), "spec.targetCluster");
    check(policy("shop/a", "resourceSelectors: [{namespace: other}]"), "namespace");
}
