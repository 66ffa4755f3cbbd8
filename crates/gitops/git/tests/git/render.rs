//! Rendering of directories without a kustomization.

use std::collections::BTreeMap;
use std::fs;

use insta::assert_snapshot;
use kogge_git::{Options, Renderer, Variables};
use serde_json::json;

use crate::{
    repo::Fixture,
    repo::render::{names, object, places, refused, rendered, single},
};

#[test]
fn a_directory_is_read_at_any_depth_without_ignored_files() {
    let two = format!("{}---\n{}", object("Secret", "b"), object("Secret", "c"));
    let fixture = Fixture::with(&[
        ("deploy/a.yaml", &object("ConfigMap", "a")),
        ("deploy/sub/b.yml", &two),
        (
            "deploy/d.json",
            r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "d"}}"#,
        ),
        ("deploy/README.md", "a: [\n"),
        ("deploy/.hidden/e.yaml", &object("ConfigMap", "e")),
        ("deploy/.pre-commit-config.yaml", "repos: []\n"),
        ("deploy/.github/ci.yaml", &object("ConfigMap", "ci")),
        ("deploy/cloudbuild.yaml", "steps: []\n"),
        ("deploy/values.yaml", "a: 1\n"),
        ("deploy/sub/notes.yaml", "a: 1\n"),
        ("deploy/empty.yaml", "---\n# nothing yet\n"),
        ("deploy/sub/.sourceignore", "/notes.yaml\n"),
        (".sourceignore", "values.yaml\n"),
        ("other.yaml", "a: [\n"),
    ]);
    assert_snapshot!(places(&rendered(&fixture, "./deploy", &Options::default())), @"
    ConfigMap e deploy/.hidden/e.yaml:1
    ConfigMap a deploy/a.yaml:1
    Secret b deploy/sub/b.yml:1
    Secret c deploy/sub/b.yml:6
");
    assert_eq!(ignoring(&fixture, "deploy", "/deploy/*\n!/deploy/a.yaml\n"), "ConfigMap a");
}

/// The names of the objects of `path` with this `spec.ignore`.
#[track_caller]
fn ignoring(fixture: &Fixture, path: &str, ignore: &str) -> String {
    let options = Options { ignore: Some(ignore.to_owned()), ..Options::default() };
    names(&rendered(fixture, path, &options))
}

#[test]
fn the_last_pattern_decides_and_spec_ignore_comes_last() {
    let fixture = Fixture::with(&[
        ("clusters/production/cm.yaml", &object("ConfigMap", "production")),
        ("clusters/production/skipped.yaml", &object("ConfigMap", "skipped-in-repo")),
        ("clusters/staging/cm.yaml", &object("ConfigMap", "staging")),
        (".sourceignore", "skipped.yaml\n"),
    ]);
    let both = "ConfigMap production\nConfigMap skipped-in-repo";
    let but_one = "/*\n!/clusters/production/\n";
    assert_eq!(ignoring(&fixture, "clusters/production", but_one), both);
    assert_eq!(ignoring(&fixture, "", but_one), both);
    assert_eq!(ignoring(&fixture, "clusters/production", "# none"), "ConfigMap production");
    let options = Options { ignore: Some(but_one.to_owned()), ..Options::default() };
    assert_snapshot!(refused(&fixture, "clusters/staging", &options), @"clusters/staging: the directory is excluded by spec.ignore");
}

#[test]
fn an_ignored_kustomization_does_not_exclude_its_directory() {
    let fixture = Fixture::with(&[
        ("deploy/web.yaml", &object("ConfigMap", "web")),
        ("deploy/examples/demo.yaml", &object("ConfigMap", "demo")),
        ("deploy/examples/kustomization.yaml", "resources: [demo.yaml]\n"),
        ("deploy/old/kustomization.yaml", "resources: [nothing.yaml]\n"),
        ("deploy/old/left.yaml", &object("ConfigMap", "left")),
        (".sourceignore", "examples/\n"),
    ]);
    assert_eq!(ignoring(&fixture, "deploy", "/deploy/old/"), "ConfigMap web");
    // Without its kustomization, `old` is an ordinary directory.
    let names = ignoring(&fixture, "deploy", "kustomization.yaml");
    assert_eq!(names, "ConfigMap left\nConfigMap web");
}

#[test]
fn objects_with_local_config_are_skipped() {
    let noted = |name: &str, value: &str| {
        format!(
            "{}  annotations: {{config.kubernetes.io/local-config: {value}, config.kubernetes.io/index: '0'}}\n",
            object("ConfigMap", name)
        )
    };
    let fixture = Fixture::with(&[
        ("a.yaml", &noted("local", "'true'")),
        ("b.yaml", &noted("bare", "true")),
        ("c.yaml", &noted("not-local", "'false'")),
    ]);
    let objects = rendered(&fixture, "", &Options::default());
    assert_eq!(names(&objects), "ConfigMap not-local");
    let annotations = json!({"config.kubernetes.io/local-config": "false"});
    assert_eq!(objects[0].value["metadata"]["annotations"], annotations);
}

#[test]
fn an_empty_directory_renders_to_no_objects() {
    let fixture = single("deploy/README.md", "x");
    assert_eq!(rendered(&fixture, "deploy", &Options::default()), []);
}

#[test]
fn errors_name_the_file_and_the_line() {
    let good = object("ConfigMap", "a");
    let fail =
        |file: &str, content: &str| refused(&single(file, content), "deploy", &Options::default());
    assert_snapshot!(fail("deploy/a.yaml", &format!("{good}data: {{a: 1\n")), @"deploy/a.yaml:5: unclosed bracket '{'");
    assert_snapshot!(fail("deploy/a.yaml", &format!("{good}---\nkind: ConfigMap\n")), @"deploy/a.yaml:6: document 2: apiVersion is missing; if this is not a Kubernetes object, add the file to .sourceignore");
    assert_snapshot!(fail("deploy/a.yaml", &format!("{good}data: {{}}\ndata: {{}}\n")), @"deploy/a.yaml:6: duplicate mapping key `data` is not allowed here");
    assert_snapshot!(fail("deploy/values.yaml", "replicas: 3\n"), @"deploy/values.yaml:1: document 1: apiVersion is missing; if this is not a Kubernetes object, add the file to .sourceignore");
    assert_snapshot!(fail("deploy/web/Chart.yaml", "apiVersion: v2\nname: web\n"), @"deploy/web/Chart.yaml:1: it belongs to a Helm chart; move the chart out of the path, and install it with a HelmRelease");
    assert_snapshot!(fail("deploy/a.yaml", "version https://git-lfs.github.com/spec/v1\noid sha256:0\n"), @"deploy/a.yaml: its content is in Git LFS, which is not supported");
    assert_snapshot!(fail("deploy/a.yaml", &format!("{good}sops: {{mac: x}}\n")), @"deploy/a.yaml:1: ConfigMap a is encrypted with SOPS. Set spec.decryption, or annotate the object with kustomize.toolkit.fluxcd.io/decrypt: disabled to apply it as it is");
    let fixture = single("deploy/a.yaml", &good);
    fs::write(fixture.origin().join("deploy/a.yaml"), b"a: 1\nb: \xff\n").unwrap();
    assert_snapshot!(refused(&fixture, "deploy", &Options::default()), @"deploy/a.yaml:2: it is not UTF-8");
}

#[test]
fn utf_16_with_a_byte_order_mark_is_read() {
    let text = format!("\u{feff}{}data: {{a: ä}}\r\n", object("ConfigMap", "a"));
    let fixture = single("a.yaml", "");
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = text.encode_utf16().flat_map(order).collect();
        fs::write(fixture.origin().join("a.yaml"), bytes).unwrap();
        let objects = rendered(&fixture, "", &Options::default());
        assert_eq!(objects[0].value["data"], json!({"a": "ä"}));
    }
}

#[test]
fn the_error_of_a_duplicate_object_names_both_files() {
    let fixture = Fixture::with(&[
        ("a.yaml", &object("ConfigMap", "a")),
        ("b.yaml", &format!("{}---\n{}", object("Secret", "a"), object("ConfigMap", "a"))),
    ]);
    assert_snapshot!(refused(&fixture, "", &Options::default()), @"b.yaml:6: ConfigMap a is also in a.yaml:1");
    let fixture = Fixture::with(&[
        ("a.yaml", &format!("{}  namespace: x\n", object("Deployment", "a"))),
        ("b.yaml", &format!("{}  namespace: y\n", object("Deployment", "a"))),
    ]);
    assert_eq!(rendered(&fixture, "", &Options::default()).len(), 2);
    let options = Options { target_namespace: Some("z".to_owned()), ..Options::default() };
    assert_snapshot!(refused(&fixture, "", &options), @"b.yaml:1: Deployment.apps z/a is also in a.yaml:1");
}

#[test]
fn yes_is_a_string_as_in_kustomize() {
    let text = format!("{}data: {{on: yes, mode: 0644}}\n", object("ConfigMap", "a"));
    let objects = rendered(&single("a.yaml", &text.replace('\n', "\r\n")), "", &Options::default());
    assert_eq!(objects[0].value["data"], json!({"on": "yes", "mode": 420}));
}

#[test]
fn symlinks_in_a_directory_are_ignored_unless_broken() {
    let fixture = Fixture::with(&[("v2/a.yaml", &object("ConfigMap", "a"))]);
    fixture.link("current", "v2");
    fixture.link("b.yaml", "v2/a.yaml");
    fixture.link("etc", "/etc");
    let all = rendered(&fixture, "", &Options::default());
    assert_eq!(places(&all), "ConfigMap a v2/a.yaml:1");
    assert_eq!(rendered(&fixture, "current", &Options::default()), all);
    fixture.link("secret.yaml", "../secret.yaml");
    assert_snapshot!(refused(&fixture, "", &Options::default()), @"secret.yaml is a symlink to ../secret.yaml, which is outside of the repository");
    fixture.write(".sourceignore", "/secret.yaml\n");
    assert_eq!(rendered(&fixture, "", &Options::default()), all);
}

#[test]
fn common_metadata_is_added_to_objects_but_not_to_templates() {
    let fixture = single(
        "a.yaml",
        &format!(
            "{}spec: {{template: {{metadata: {{labels: {{a: b}}}}}}}}\n",
            object("Deployment", "a")
        ),
    );
    let one = |key: &str, value: &str| BTreeMap::from([(key.to_owned(), value.to_owned())]);
    let options =
        Options { labels: one("team", "x"), annotations: one("note", "y"), ..Options::default() };
    let objects = rendered(&fixture, "", &options);
    assert_eq!(
        objects[0].value["metadata"],
        json!({"name": "a", "labels": {"team": "x"}, "annotations": {"note": "y"}})
    );
    assert_eq!(objects[0].value["spec"]["template"]["metadata"], json!({"labels": {"a": "b"}}));
}

#[test]
fn only_changed_directories_are_rendered_again() {
    let fixture = Fixture::with(&[
        ("a/a.yaml", &object("Secret", "a")),
        ("b/b.yaml", &object("Secret", "b")),
        (".sourceignore", "x\n"),
    ]);
    let renderer = Renderer::new(1 << 20);
    let options = Options::default();
    let get =
        |path: &str, options: &Options| renderer.render(&fixture.tree(path), options).unwrap();
    let is_built = |path: &str, options: &Options| {
        let before = renderer.builds();
        get(path, options);
        renderer.builds() > before
    };
    assert!(is_built("a", &options) && is_built("b", &options));
    fixture.write("b/b.yaml", &object("Secret", "c"));
    fixture.commit();
    assert!(!is_built("a", &options));
    assert!(is_built("b", &options));
    let other = Options { target_namespace: Some("n".to_owned()), ..Options::default() };
    assert!(is_built("a", &other));
    fixture.write(".sourceignore", "a.yaml\n");
    fixture.commit();
    assert_eq!(get("a", &options).len(), 0, "a pattern above a directory counts");
}

#[test]
fn kustomizations_that_differ_in_variables_share_a_build() {
    let fixture = single("a.yaml", &object("ConfigMap", "a-${x}"));
    let renderer = Renderer::new(1 << 20);
    let name = |value: Option<&str>| {
        let mut variables = Variables::default();
        let variables = value.is_some_and(|it| variables.set("x", it, true)).then_some(variables);
        let options = Options { variables, ..Options::default() };
        names(&renderer.render(&fixture.tree(""), &options).unwrap())
    };
    let found = [name(Some("b")), name(Some("c")), name(None)];
    assert_eq!(found, ["ConfigMap a-b", "ConfigMap a-c", "ConfigMap a-${x}"]);
    assert_eq!(renderer.builds(), 1);
}

#[test]
fn references_to_other_namespaces_keep_theirs() {
    let binding = "apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\nmetadata: {name: a}\n\
                   subjects: [{name: a}, {name: a, namespace: default}, {name: a, namespace: other}]";
    let fixture = Fixture::with(&[("a.yaml", binding), ("b.yaml", &object("ServiceAccount", "a"))]);
    let options = Options { target_namespace: Some("shop".to_owned()), ..Options::default() };
    let subjects = rendered(&fixture, "", &options)[0].value["subjects"].clone();
    assert_eq!([0, 1, 2].map(|it| subjects[it]["namespace"].clone()), ["shop", "shop", "other"]);
}

#[test]
fn the_cache_is_bounded() {
    let fixture = Fixture::with(&[
        ("a/a.yaml", &object("Secret", "a")),
        ("b/b.yaml", &object("Secret", "b")),
    ]);
    let renderer = Renderer::new(1);
    let get = |path: &str| renderer.render(&fixture.tree(path), &Options::default()).unwrap();
    assert_eq!(get("a"), get("a"));
    assert_eq!(renderer.builds(), 1, "the last one is always cached");
    get("b");
    get("a");
    assert_eq!(renderer.builds(), 3);
}

#[test]
fn the_cache_counts_bytes_and_a_tenant_displaces_only_its_own_builds() {
    let large = format!("{}data: {{a: {}}}\n", object("ConfigMap", "a"), "a".repeat(10_000));
    let fixture = Fixture::with(&[("a.yaml", &large)]);
    let renderer = Renderer::new(100_000);
    let tree = fixture.tree("");
    let is_built = |owner: &str, number: u32| {
        let options = Options {
            target_namespace: Some(format!("{owner}{number}")),
            access: kogge_git::Access::Network,
            owner: owner.to_owned(),
            ..Options::default()
        };
        let before = renderer.builds();
        renderer.render(&tree, &options).unwrap();
        renderer.builds() > before
    };
    assert!(is_built("quiet", 0) && (0..100).all(|it| is_built("busy", it)));
    assert!(!is_built("quiet", 0) && !is_built("busy", 98) && is_built("busy", 97));
}
