//! Kustomizations, built by kustomize or kubectl with the options of a Flux Kustomization.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;
use std::thread;

use insta::assert_snapshot;
use kogge_git::{BuildError, Options, RenderedObject, Renderer, render};
use serde_json::json;

use crate::{
    repo::Fixture,
    repo::render::{has_kustomize, names, object, places, refused, rendered, single},
};

/// Objects of all kinds that a target namespace affects.
const NAMESPACED: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: old}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: sa, namespace: old}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: x}
subjects:
- {kind: ServiceAccount, name: sa, namespace: old}
- {kind: ServiceAccount, name: default, namespace: other}
- {kind: ServiceAccount, name: stranger, namespace: other}
- {kind: User, name: someone}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: w}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: w}
webhooks:
- {name: a, clientConfig: {service: {name: svc, namespace: old}}}
- {name: b, clientConfig: {service: {name: stranger, namespace: other}}}
- {name: c, clientConfig: {url: 'https://example.com'}}
---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: w}, spec: {service: {name: svc, namespace: old}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: w}
spec: {conversion: {webhook: {clientConfig: {service: {name: svc, namespace: old}}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: svc, namespace: old}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: s}}
";

#[test]
fn target_namespaces_have_the_same_effect_as_in_kustomize() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[
        ("plain/all.yaml", NAMESPACED),
        ("built/all.yaml", NAMESPACED),
        ("built/kustomization.yaml", "namespace: new\nresources: [all.yaml]\n"),
    ]);
    let options = Options { target_namespace: Some("new".to_owned()), ..Options::default() };
    let values = |objects: Vec<RenderedObject>| {
        let mut values: Vec<_> = objects.into_iter().map(|it| it.value).collect();
        values.sort_by_key(ToString::to_string);
        values
    };
    let ours = values(rendered(&fixture, "plain", &options));
    let theirs = values(rendered(&fixture, "built", &Options::default()));
    assert_eq!(ours, theirs);
}

#[test]
fn a_kustomization_is_built_with_all_files_that_it_refers_to() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[
        (
            "base/kustomization.yaml",
            "resources: [a.yaml]\nconfigMapGenerator:\n- {name: c, files: [x.txt], options: {disableNameSuffixHash: true}}\n",
        ),
        ("base/a.yaml", &object("Deployment", "a")),
        ("base/x.txt", "text"),
        (
            "overlay/kustomization.yml",
            "resources: [../base, ../shared/s.yaml]\npatches: [{path: ../shared/p.yaml}]\nnamespace: ns\n",
        ),
        ("shared/s.yaml", &object("Secret", "s")),
        ("shared/p.yaml", &format!("{}spec: {{replicas: 3}}\n", object("Deployment", "a"))),
        ("all/plain.yaml", &object("Secret", "plain")),
        ("all/one/Kustomization", "resources: [b.yaml]\n"),
        ("all/one/b.yaml", &object("Secret", "b")),
        ("all/one/deeper/kustomization.yaml", "a: [\n"),
    ]);
    let objects = rendered(&fixture, "overlay", &Options::default());
    assert_snapshot!(places(&objects), @"
    ConfigMap ns/c base/kustomization.yaml:0
    Secret ns/s shared/s.yaml:0
    Deployment ns/a base/a.yaml:0
");
    assert_eq!(objects[2].value["spec"], json!({"replicas": 3}), "{objects:?}");
    assert_snapshot!(places(&rendered(&fixture, "all", &Options::default())), @"
    Secret b all/one/b.yaml:0
    Secret plain all/plain.yaml:0
");
}

#[test]
fn errors_in_a_kustomization_name_the_file() {
    if !has_kustomize() {
        return;
    }
    let fail = |kustomization: &str| {
        let files = [
            ("k/kustomization.yaml", kustomization),
            ("k/a.yaml", &object("Secret", "a")),
            ("k/bad.yaml", "a: 1\nb: [\nc: 2\n"),
            ("k/sops.yaml", &format!("{}sops: {{mac: x}}\n", object("Secret", "s"))),
        ];
        refused(&Fixture::with(&files), "k", &Options::default())
    };
    assert_snapshot!(fail("resources: [\n"), @"k/kustomization.yaml:1: unclosed bracket '['");
    assert_snapshot!(fail("resources: [nothing.yaml]\n"), @"k/kustomization.yaml: nothing.yaml is not in the repository");
    assert_snapshot!(fail("resources: [bad.yaml]\n"), @"k/bad.yaml:2: unclosed bracket '['");
    assert_snapshot!(fail("resources: [sops.yaml]\n"), @"k/sops.yaml: Secret s is encrypted with SOPS. Set spec.decryption, or annotate the object with kustomize.toolkit.fluxcd.io/decrypt: disabled to apply it as it is");
    assert_snapshot!(fail("resources: [../../secret.yaml]\n"), @"k/kustomization.yaml: ../../secret.yaml lies outside of the repository");
    assert_snapshot!(fail("configMapGenerator: [{name: x, files: [stolen=/etc/passwd]}]\n"), @"k/kustomization.yaml: /etc/passwd lies outside of the repository");
    assert_snapshot!(fail("resources: [a.yaml, a.yaml]\n"), @"k/kustomization.yaml: kustomize: accumulating resources: accumulation err='merging resources from 'a.yaml': may not add resource with an already registered id: Secret.v1.[noGrp]/a.[noNs]': must build at directory: 'k/a.yaml': file is not directory");
    assert_snapshot!(fail("Resources: [../../../etc]\n"), @"k/kustomization.yaml: ../../../etc lies outside of the repository");
    assert_snapshot!(fail("resources: ['file:///etc']\n"), @"k/kustomization.yaml: file:///etc is neither a path of the repository nor an https URL");
    assert_snapshot!(fail("resource: [a.yaml]\n"), @r#"k/kustomization.yaml: kustomize: invalid Kustomization: json: unknown field "resource""#);
    assert_snapshot!(fail("resources: [a.yaml]\npatches: [{path: a.yaml, target: {kind: Secret}}, {patch: 'x'}]\n"), @r#"k/kustomization.yaml: kustomize: trouble configuring builtin PatchTransformer with config: `; patch: x; `: unable to parse SM or JSON patch from [patch: "x"]"#);
}

#[test]
fn unknown_fields_are_dropped_only_in_the_top_kustomization() {
    if !has_kustomize() {
        return;
    }
    let kustomization = "Resources: [a.yaml]\nprune: true\nimages: [{name: a, tag: b}]\n\
        patches: [{target: {apiVersion: v1, kind: ConfigMap}, \
        patch: '- {op: replace, path: /metadata/name, value: b}'}]\n";
    let fixture = Fixture::with(&[
        ("base/kustomization.yaml", kustomization),
        ("base/a.yaml", &object("ConfigMap", "a")),
        ("overlay/kustomization.yaml", "resources: [../base]\n"),
    ]);
    assert_eq!(names(&rendered(&fixture, "base", &Options::default())), "ConfigMap b");
    let error = render(&fixture.tree("overlay"), &Options::default()).unwrap_err().to_string();
    assert!(error.contains("unknown field"), "{error}");
}

#[test]
fn plugins_can_read_files_of_other_directories() {
    if !has_kustomize() {
        return;
    }
    let plugin = |kind: &str, rest: &str| {
        format!("{{apiVersion: builtin, kind: {kind}, metadata: {{name: a}}, {rest}}}")
    };
    let generator = plugin("ConfigMapGenerator", "files: [b=../shared/b.txt]");
    let kustomization = format!("generators: ['{generator}']\ntransformers: [../shared/t.yaml]\n");
    let transformer = |path| plugin("PatchTransformer", &format!("path: {path}"));
    let fixture = Fixture::with(&[
        ("k/kustomization.yaml", &kustomization),
        ("shared/b.txt", "text"),
        ("shared/t.yaml", &transformer("../shared/patch.yaml")),
        ("shared/patch.yaml", &(object("ConfigMap", "a") + "data: {c: patched}\n")),
        ("out/kustomization.yaml", "transformers: [t.yaml]\n"),
        ("out/t.yaml", &transformer("../../patch.yaml")),
    ]);
    let objects = rendered(&fixture, "k", &Options::default());
    assert_eq!(objects[0].value["data"], json!({"b": "text", "c": "patched"}));
    assert!(render(&fixture.tree("out"), &Options::default()).unwrap_err().leaves_root());
}

#[test]
fn plugins_cannot_read_files_of_this_machine() {
    if !has_kustomize() {
        return;
    }
    let secret = tempfile::NamedTempFile::new().unwrap();
    fs::write(secret.path(), "this machine's secret").unwrap();
    let generator = format!(
        "apiVersion: builtin\nkind: ConfigMapGenerator\nmetadata: {{name: x}}\nfiles: [{}]\n",
        secret.path().display()
    );
    let fixture =
        Fixture::with(&[("kustomization.yaml", "generators: [g.yaml]\n"), ("g.yaml", &generator)]);
    fixture.commit();
    let built = render(&fixture.tree(""), &Options::default());
    assert!(matches!(built, Err(BuildError::Kustomize { .. })), "{built:?}");
}

#[test]
fn a_missing_kustomize_is_an_error_only_if_it_is_needed() {
    let fixture = single("k/kustomization.yaml", "resources: []\n");
    let options =
        Options { kustomize: Some("/nonexistent/kustomize".into()), ..Options::default() };
    assert_snapshot!(refused(&fixture, "k", &options), @"k/kustomization.yaml: kustomize: could not start /nonexistent/kustomize: No such file or directory (os error 2)");
    let fixture = single("k/a.yaml", &object("Secret", "a"));
    assert_eq!(rendered(&fixture, "k", &options).len(), 1, "a plain directory needs no kustomize");
}

#[test]
fn a_program_that_exceeds_the_time_limit_is_ended() {
    let fixture = single("k/kustomization.yaml", "resources: []\n");
    let program = fixture.place.path().join("kustomize");
    // Another process writes the script. A fork of another test could otherwise inherit the open
    // file, and the script could not start.
    let write = "printf '#!/bin/sh\\nexec sleep 600\\n' > \"$0\" && chmod 755 \"$0\"";
    assert!(Command::new("sh").args(["-c", write]).arg(&program).status().unwrap().success());
    let timeout = std::time::Duration::from_secs(1);
    let options = Options { kustomize: Some(program), timeout, ..Options::default() };
    assert_snapshot!(refused(&fixture, "k", &options), @"k/kustomization.yaml: kustomize: it took longer than 1 s");
}

/// A Deployment with one container.
fn deployment(image: &str) -> String {
    let containers =
        format!("[{{name: web, image: {image}, envFrom: [{{configMapRef: {{name: settings}}}}]}}]");
    format!(
        "{}spec: {{replicas: 1, template: {{spec: {{containers: {containers}}}}}}}\n",
        object("Deployment", "web")
    )
}

#[test]
fn options_are_merged_into_the_kustomization_of_the_path() {
    if !has_kustomize() {
        return;
    }
    let kustomization = "namePrefix: prod-\nresources: [web.yaml]\n\
        configMapGenerator: [{name: settings, literals: [LOG=info]}]\n\
        images: [{name: shop, newName: registry.example.com/shop, newTag: '1.0'}]\n";
    let fixture = Fixture::with(&[
        ("named/kustomization.yaml", kustomization),
        ("named/web.yaml", &deployment("shop")),
        ("spaced/kustomization.yaml", "namespace: shop\nresources: [web.yaml]\n"),
        ("spaced/web.yaml", &deployment("shop")),
    ]);
    let patch = |kind: &str, name: &str, patch: &str| json!({"target": {"kind": kind, "name": name}, "patch": patch});
    let options = Options {
        target_namespace: Some("default".to_owned()),
        images: vec![json!({"name": "shop", "newTag": "1.1"})],
        patches: vec![
            patch("Deployment", "web", "- {op: replace, path: /spec/replicas, value: 5}"),
            patch("ConfigMap", "settings", "- {op: replace, path: /data/LOG, value: debug}"),
        ],
        ..Options::default()
    };
    let objects = rendered(&fixture, "named", &options);
    // The name ends in the hash of the patched content.
    assert_snapshot!(places(&objects), @"
    ConfigMap default/prod-settings-ttchg99576 named/kustomization.yaml:0
    Deployment default/prod-web named/web.yaml:0
");
    let web = &objects[1].value["spec"];
    let container = &web["template"]["spec"]["containers"][0];
    assert_eq!(web["replicas"], 5);
    assert_eq!(container["image"], "registry.example.com/shop:1.1");
    assert_eq!(container["envFrom"][0]["configMapRef"]["name"], "prod-settings-ttchg99576");

    let patch = format!("{}spec: {{replicas: 5}}\n", object("Deployment", "web"));
    let options = Options { patches: vec![json!({"patch": patch})], ..Options::default() };
    let objects = rendered(&fixture, "spaced", &options);
    assert_eq!(names(&objects), "Deployment shop/web");
    assert_eq!(objects[0].value["spec"]["replicas"], 5);
}

#[test]
fn options_apply_to_components_and_resources_alike() {
    if !has_kustomize() {
        return;
    }
    let kustomization =
        "namespace: shop\nnamePrefix: prod-\nlabels: [{pairs: {team: a}}]\nresources: [web.yaml]\n";
    let fixture = Fixture::with(&[
        ("app/kustomization.yaml", kustomization),
        ("app/web.yaml", &object("ConfigMap", "web")),
        (
            "extra/kustomization.yaml",
            "apiVersion: kustomize.config.k8s.io/v1alpha1\nkind: Component\nresources: [extra.yaml]\n",
        ),
        ("extra/extra.yaml", &object("ConfigMap", "extra")),
    ]);
    let mut options = Options {
        name_prefix: Some("eu-".to_owned()),
        components: vec!["../extra".to_owned(), "../not-there".to_owned()],
        ignore_missing_components: true,
        ..Options::default()
    };
    let objects = rendered(&fixture, "app", &options);
    assert_eq!(names(&objects), "ConfigMap shop/eu-extra\nConfigMap shop/eu-web");
    assert!(objects.iter().all(|it| it.value["metadata"]["labels"] == json!({"team": "a"})));
    options.ignore_missing_components = false;
    assert_snapshot!(refused(&fixture, "app", &options), @"spec.components: ../not-there is not a directory of the repository");
    options.components = vec!["https://example.com/x".to_owned()];
    assert_snapshot!(refused(&fixture, "app", &options), @"spec.components: https://example.com/x is not a directory of the repository");
}

#[test]
fn a_component_that_is_added_later_is_built() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[("app/a.yaml", &object("ConfigMap", "a"))]);
    let options = Options {
        components: vec!["../extra".to_owned()],
        ignore_missing_components: true,
        ..Options::default()
    };
    let renderer = Renderer::new(1 << 20);
    let get = || renderer.render(&fixture.tree("app"), &options).unwrap().len();
    assert_eq!(get(), 1);
    fixture.write(
        "extra/kustomization.yaml",
        "kind: Component\napiVersion: kustomize.config.k8s.io/v1alpha1\nresources: [b.yaml]\n",
    );
    fixture.write("extra/b.yaml", &object("ConfigMap", "b"));
    fixture.commit();
    assert_eq!(get(), 2);
}

#[test]
fn a_plain_directory_is_built_as_a_generated_kustomization() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[
        ("deploy/web.yaml", &deployment("nginx:1")),
        (
            "deploy/sub/kustomization.yaml",
            "configMapGenerator: [{name: settings, literals: [a=b]}]\n",
        ),
        ("deploy/notes.txt", "x"),
    ]);
    let objects = rendered(&fixture, "deploy", &Options::default());
    // The Deployment outside of the kustomization refers to the name that is generated in it.
    let reference = "/spec/template/spec/containers/0/envFrom/0/configMapRef/name";
    let generated = objects.iter().find(|it| it.value["kind"] == "ConfigMap").unwrap();
    let web = objects.iter().find(|it| it.value["kind"] == "Deployment").unwrap();
    assert_eq!(web.value.pointer(reference), Some(&generated.value["metadata"]["name"]));
    assert_eq!(
        (web.file.as_str(), generated.file.as_str()),
        ("deploy/web.yaml", "deploy/sub/kustomization.yaml")
    );
    let options = Options {
        name_prefix: Some("x-".to_owned()),
        images: vec![json!({"name": "nginx", "newTag": "2"})],
        target_namespace: Some("n".to_owned()),
        ..Options::default()
    };
    let objects = rendered(&fixture, "deploy", &options);
    let web = objects.iter().find(|it| it.value["kind"] == "Deployment").unwrap();
    assert_eq!(web.value["metadata"], json!({"name": "x-web", "namespace": "n"}));
    assert_eq!(
        web.value.pointer("/spec/template/spec/containers/0/image"),
        Some(&json!("nginx:2"))
    );
}

#[test]
fn files_that_a_kustomization_does_not_mention_are_ignored() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[
        ("app/kustomization.yaml", "resources: [web.yaml]\n"),
        ("app/web.yaml", &object("ConfigMap", "web")),
        ("app/template/kustomization.yaml", "resources: [service.yaml]\n"),
        ("app/template/broken.yaml", "a: [\n"),
    ]);
    fs::write(fixture.origin().join("app/intro.bin"), vec![7; 17 << 20]).unwrap();
    fixture.link("app/lost.yaml", "../../lost.yaml");
    assert_eq!(names(&rendered(&fixture, "app", &Options::default())), "ConfigMap web");
}

#[test]
fn a_kustomization_can_use_files_of_other_directories_in_the_repository() {
    if !has_kustomize() {
        return;
    }
    let label = "apiVersion: builtin\nkind: LabelTransformer\nmetadata: {name: l}\nlabels: {team: a}\n\
                 fieldSpecs: [{path: metadata/labels, create: true}]\n";
    let kustomization = "resources: [../shared/ns.yaml, ../base//web]\ntransformers: [../shared/label.yaml]\n\
         patches: [{path: ../shared/p.yaml}]\n\
         configMapGenerator: [{name: c, files: [../shared/x.txt, y=../shared/x.txt], options: {disableNameSuffixHash: true}}]\n";
    let fixture = Fixture::with(&[
        ("app/kustomization.yaml", kustomization),
        ("shared/ns.yaml", &object("Namespace", "n")),
        ("shared/label.yaml", label),
        ("shared/x.txt", "text"),
        ("shared/p.yaml", &format!("{}data: {{a: b}}\n", object("ConfigMap", "web"))),
        ("base/web/kustomization.yaml", "resources: [a.yaml]\n"),
        ("base/web/a.yaml", &object("ConfigMap", "web")),
    ]);
    let objects = rendered(&fixture, "app", &Options::default());
    assert_snapshot!(places(&objects), @"
    Namespace n shared/ns.yaml:0
    ConfigMap c app/kustomization.yaml:0
    ConfigMap web base/web/a.yaml:0
");
    assert!(objects.iter().all(|it| it.value["metadata"]["labels"] == json!({"team": "a"})));
    assert_eq!(objects[1].value["data"], json!({"x.txt": "text", "y": "text"}));
    assert_eq!(objects[2].value["data"], json!({"a": "b"}));
    fixture.write("shared/p.yaml", "kind: ConfigMap\nmetadata: {name: other}\n");
    let error = refused(&fixture, "app", &Options::default());
    assert!(!error.contains("kogge"), "a path that is not in the repository: {error}");
}

/// Starts a server on the loopback interface that answers every request with `body`.
fn served(body: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut lines = BufReader::new(&stream).lines();
            while lines.next().is_some_and(|it| it.is_ok_and(|line| !line.is_empty())) {}
            let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}", body.len());
            let _ = write!(stream, "{head}\r\nConnection: close\r\n\r\n{body}");
        }
    });
    format!("http://{address}")
}

#[test]
fn remote_files_and_files_of_other_directories_can_be_combined() {
    if !has_kustomize() {
        return;
    }
    let url = served(object("ConfigMap", "remote"));
    let fixture = Fixture::with(&[
        ("app/kustomization.yaml", &format!("resources: [{url}/a.yaml, ../shared/ns.yaml]\n")),
        ("shared/ns.yaml", &object("Namespace", "n")),
    ]);
    let renderer = Renderer::new(1 << 20);
    let get = || renderer.render(&fixture.tree("app"), &Options::default()).unwrap();
    let first = get();
    assert_eq!(names(&first), "ConfigMap remote\nNamespace n");
    assert_eq!(first, get());
    assert_eq!(renderer.builds(), 2, "another host may answer differently each time");
}

#[test]
fn plain_scalars_have_the_same_values_as_built_ones() {
    if !has_kustomize() {
        return;
    }
    let all = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n  labels: {sha: 12e4567, day: 2024-01-15}\n  \
        annotations: {port: 8080, version: 1.10, day: 2024-01-15, none: , yes: yes, is: true}\ndata:\n  \
        a: 2024-1-5\n  b: 2024-01-15 10:00:00\n  c: 1.10\n  d: |-\n    2024-01-15\n  e: '2024-01-15'\n  f: 0644\n  \
        g: [2024-01-15, 12e4567, 1e3]\n  h: on\n  i: ~\n  j: 2024-01-15T10:00:00Z\n";
    let fixture = Fixture::with(&[
        ("plain/all.yaml", all),
        ("built/all.yaml", all),
        (
            "built/kustomization.yaml",
            "resources: [all.yaml]\nimages: [{name: a, newTag: 12e4567}]\n",
        ),
    ]);
    let value = |path: &str| rendered(&fixture, path, &Options::default()).remove(0).value;
    assert_eq!(value("plain"), value("built"));
    assert_eq!(value("plain")["metadata"]["labels"]["sha"], "12e4567");
}

#[test]
fn a_kustomization_is_built_again_only_if_its_files_change() {
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[
        ("base/kustomization.yaml", "resources: [a.yaml]\n"),
        ("base/a.yaml", &object("Secret", "a")),
        ("overlay/kustomization.yaml", "resources: [../base]\n"),
        ("README.md", "x"),
    ]);
    let renderer = Renderer::new(1 << 20);
    let get = || renderer.render(&fixture.tree("overlay"), &Options::default()).unwrap();
    let tree = || fixture.tree("overlay");
    thread::scope(|scope| {
        for (tree, renderer) in [tree(), tree(), tree()].map(|it| (it, &renderer)) {
            scope.spawn(move || renderer.render(&tree, &Options::default()).unwrap());
        }
    });
    let before = get();
    fixture.write("README.md", "y");
    fixture.commit();
    assert_eq!(before, get());
    assert_eq!(renderer.builds(), 1);
    fixture.write("base/a.yaml", &object("Secret", "b"));
    fixture.commit();
    assert_eq!(get()[0].value["metadata"]["name"], "b");
}

/// Copies a directory with all of its files.
fn copy(from: &std::path::Path, to: &std::path::Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

#[test]
fn public_applications_render_as_with_kubectl() {
    let Some(data) = kogge_testkit::apps::or_skip() else { return };
    if !has_kustomize() {
        return;
    }
    let fixture = Fixture::with(&[("README.md", "x")]);
    copy(data.as_ref(), &fixture.origin());
    for path in [
        "podinfo/deploy/overlays/dev",
        "podinfo/deploy/overlays/staging",
        "podinfo/deploy/overlays/production",
        "microservices-demo/kustomize",
        "microservices-demo/kustomize/tests/service-mesh-istio-with-all-components",
        "microservices-demo/kubernetes-manifests",
    ] {
        let built = Command::new("kubectl")
            .arg("kustomize")
            .arg(fixture.origin().join(path))
            .output()
            .unwrap();
        let built = String::from_utf8(built.stdout).unwrap();
        let expected =
            kogge_model::yaml::objects(&built, kogge_model::yaml::Reading::Kustomize).unwrap();
        let expected: Vec<_> = expected.into_iter().map(|it| it.value).collect();
        let ours: Vec<_> =
            rendered(&fixture, path, &Options::default()).into_iter().map(|it| it.value).collect();
        assert_eq!(ours, expected, "{path}");
        assert!(ours.len() >= 10, "{path} has {} objects", ours.len());
    }
    assert!(rendered(&fixture, "microservices-demo/release", &Options::default()).len() >= 30);
    for path in ["podinfo/deploy/secure", "podinfo/deploy/webapp"] {
        let objects = rendered(&fixture, path, &Options::default());
        assert!(objects.len() >= 6, "{path} has {} objects", objects.len());
    }
}
