//! `kogge render` on directories of this machine. The expected objects are those of
//! `flux build kustomization --dry-run`.

use std::{fs, os::unix::fs::symlink, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use insta::assert_snapshot;
use kogge_testkit::{
    kogge,
    kubectl::{self, Version, path_with_helm},
};
use serde_json::{Value, json};

const ENCRYPTED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/flux/encrypted");

struct Project(tempfile::TempDir);

impl Project {
    fn with(files: &[(&str, &str)]) -> Self {
        let it = Self(tempfile::tempdir().expect("temp dir"));
        for (path, content) in files {
            it.write(path, content.as_bytes());
        }
        it
    }

    fn write(&self, path: &str, content: &[u8]) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("made");
        fs::write(path, content).expect("written");
    }

    fn render(&self, from: &str, line: &str) -> Result<String, String> {
        render(&self.0.path().join(from), line)
    }

    #[track_caller]
    fn objects(&self, line: &str) -> Value {
        objects(self.0.path(), line)
    }
}

/// Returns the output, or the error. A failure must have the exit code 1 and no output.
fn render(from: &Path, line: &str) -> Result<String, String> {
    let mut command = kogge();
    command.current_dir(from).env("PATH", path_with_helm()).arg("render");
    let output = command.args(line.split_whitespace()).output().expect("kogge runs");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    if output.status.success() {
        return Ok(text(output.stdout));
    }
    assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0), "{line}");
    Err(text(output.stderr))
}

#[track_caller]
fn objects(from: &Path, line: &str) -> Value {
    let output = render(from, &format!("{line} -o json")).expect(line);
    serde_json::from_str::<Value>(&output).expect("JSON")["items"].take()
}

fn object(kind: &str, name: &str, more: &str) -> String {
    format!("---\napiVersion: v1\nkind: {kind}\nmetadata:\n  name: {name}\n{more}\n")
}

fn has_kustomize() -> bool {
    kubectl::or_skip(Version::V1_37).is_some()
}

#[test]
fn output_has_a_fixed_order_and_form() {
    let role = object("Role", "a", "").replace("v1", "rbac.authorization.k8s.io/v1");
    let maps =
        object("ConfigMap", "b", "data: {z: 'yes', a: \"1\\n2\"}") + &object("ConfigMap", "a", "");
    let project = Project::with(&[("a.yaml", &role), ("b/c.yml", &maps), ("README.md", "no")]);
    project.write("z.yaml", object("Namespace", "old", "").as_bytes());
    assert_snapshot!(project.render("", "--target-namespace shop").unwrap(), @r#"
    apiVersion: v1
    kind: Namespace
    metadata:
      name: shop
    ---
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: a
      namespace: shop
    ---
    apiVersion: v1
    data:
      a: |-
        1
        2
      z: "yes"
    kind: ConfigMap
    metadata:
      name: b
      namespace: shop
    ---
    apiVersion: rbac.authorization.k8s.io/v1
    kind: Role
    metadata:
      name: a
      namespace: shop
    "#);
    assert_eq!(project.render("", "--ignore *.yaml --ignore /b/").unwrap(), "");
    assert_snapshot!(project.render("", "--ignore * -o json").unwrap(), @r#"
    {
      "apiVersion": "v1",
      "items": [],
      "kind": "List"
    }
    "#);
}

#[test]
fn files_from_windows_are_read_and_others_get_a_clear_error() {
    let text = |name| object("ConfigMap", name, "data:\n  a: |\n    ü\n").replace('\n', "\r\n");
    let project = Project::with(&[("bom.yaml", &format!("\u{feff}{}", text("bom")))]);
    let wide = format!("\u{feff}{}", text("wide"));
    project.write("wide.yaml", &wide.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    for flags in ["", "--name-suffix -1"].into_iter().filter(|it| it.is_empty() || has_kustomize())
    {
        let found = project.objects(flags);
        assert_eq!([&found[0]["data"]["a"], &found[1]["data"]["a"]], ["ü\n", "ü\n"]);
    }
    project.write("latin.yaml", b"a: 1\nb: \xfc\n");
    assert_snapshot!(project.render("", "").unwrap_err(), @"error: latin.yaml:2: it is not UTF-8");
    assert!(project.render("", "missing").unwrap_err().contains("could not read missing"));
}

#[test]
fn bases_are_found_up_to_the_root() {
    if !has_kustomize() {
        return;
    }
    let project = Project::with(&[
        ("base/kustomization.yaml", "resources: [the-last-one-counts]\nresources: [a.yaml]\n"),
        ("base/a.yaml", &object("ConfigMap", "a", "")),
        ("shared.yaml", &object("ConfigMap", "shared", "")),
        ("apps/eu/kustomization.yaml", "resources: [../../base, ../../shared.yaml]\n"),
    ]);
    let found = project.objects("apps/eu --build-metadata originAnnotations");
    let origin =
        |index: usize| &found[index]["metadata"]["annotations"]["config.kubernetes.io/origin"];
    assert_eq!([origin(0), origin(1)], ["path: ../../base/a.yaml\n", "path: ../../shared.yaml\n"]);
    assert_eq!(project.render("apps/eu", "").unwrap(), project.render("", "apps/eu").unwrap());
    let outside = "error: eu/kustomization.yaml: ../../base lies outside of the repository\n";
    assert_eq!(project.render("apps/eu", "--root ..").unwrap_err(), outside);
    project.write("apps/.git/HEAD", b"");
    assert_eq!(project.render("apps/eu", "").unwrap_err(), outside);
    fs::create_dir(project.0.path().join("apps/link")).unwrap();
    symlink("../../shared.yaml", project.0.path().join("apps/link/a.yaml")).unwrap();
    assert!(project.render("apps/link", "").unwrap_err().contains("outside of the repository"));
}

#[test]
fn flags_add_to_the_fields_of_a_file() {
    if !has_kustomize() {
        return;
    }
    let source = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
                  metadata: {name: repo}\nspec: {ignore: draft.yaml}\n---\n\
                  apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
                  metadata: {name: app, namespace: team}\nspec:\n  path: ./app\n  \
                  sourceRef: {kind: GitRepository, name: repo}\n  namePrefix: old-\n  \
                  commonMetadata: {labels: {a: file}}\n";
    let project = Project::with(&[
        ("app/pod.yaml", &object("Pod", "web", "spec: {containers: [{name: a, image: web}]}")),
        ("app/draft.yaml", "not: a manifest"),
        ("extra/kustomization.yaml", "kind: Component\ncommonAnnotations: {from: component}\n"),
        ("patch.yaml", &object("Pod", "web", "spec: {hostname: patched}")),
        ("sync.yaml", source),
    ]);
    let found = project.objects(
        "-f sync.yaml --name-prefix eu- --labels b=flag --images web=r/web:1.10 --patches patch.yaml \
         --components ../extra,../missing --ignore-missing-components",
    );
    let labels = json!({"a": "file", "b": "flag", "kustomize.toolkit.fluxcd.io/name": "app",
        "kustomize.toolkit.fluxcd.io/namespace": "team"});
    let metadata =
        json!({"name": "eu-web", "labels": labels, "annotations": {"from": "component"}});
    assert_eq!(found[0]["metadata"], metadata);
    let spec = json!({"hostname": "patched", "containers": [{"name": "a", "image": "r/web:1.10"}]});
    assert_eq!(found[0]["spec"], spec);
}

#[test]
fn variables_come_from_files_and_flags_in_this_order() {
    let disabled =
        "  labels: {kustomize.toolkit.fluxcd.io/substitute: disabled}\ndata: {a: '${a}'}";
    let project = Project::with(&[
        ("app/a.yaml", &object("ConfigMap", "a", "data: {a: '${a}-${b}-${c}-${d:=default}'}")),
        ("app/b.yaml", &object("ConfigMap", "b", disabled)),
        ("first.yaml", &object("ConfigMap", "x", "data: {a: map, b: map, c: map}")),
        ("second.yaml", &object("Secret", "x", "data: {b: c2VjcmV0Cg==}")),
        ("bad.env", "# a comment\na.b=1\n"),
    ]);
    let text = |flags: &str| project.objects(&format!("app {flags}"))[0]["data"]["a"].take();
    let files = "--substitute-from first.yaml --substitute-from second.yaml";
    assert_eq!(text(&format!("--substitute c=flag {files}")), "map-secret-flag-default");
    assert_eq!(project.objects(&format!("app {files}"))[1]["data"]["a"], "${a}");
    assert_eq!(text(""), "${a}-${b}-${c}-${d:=default}");
    assert_eq!(text("--substitute-strategy Always --strict-substitute=false"), "---default");
    let error = |flags: &str| project.render("", &format!("app {flags}")).unwrap_err();
    assert!(error("--substitute a=1").contains("app/a.yaml:2: ConfigMap a: variable b is not set"));
    assert!(
        error("--substitute-from bad.env").contains("\"a.b\" in Secret bad.env is not the name")
    );
}

#[test]
fn objects_patches_and_files_of_generators_are_decrypted() {
    if !has_kustomize() {
        return;
    }
    let from = Path::new(ENCRYPTED);
    let found = objects(from, "app --decryption-keys test.agekey");
    assert_eq!(found[0]["data"], json!({"colour": "blue", "token": "hunter2-patch"}));
    assert_eq!(found[1]["stringData"], json!({"password": "hunter2-db"}));
    assert!(!found.to_string().contains("sops"), "{found}");
    // kustomize gives this name to the files that `sops decrypt` writes.
    assert_eq!(found[2]["metadata"]["name"], "files-ht8bbbfgt8");
    assert_eq!(found[2]["data"]["tls.key"], "aHVudGVyMi1maWxl");

    assert!(
        render(from, "app").unwrap_err().contains("is encrypted with SOPS; add --decryption-keys")
    );
    assert!(objects(from, "app --keep-encrypted")[1]["sops"].is_object());
    let file = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: a}\n\
                spec: {decryption: {provider: sops, secretRef: {name: keys}}}";
    let error = Project::with(&[("a.yaml", file)]).render("", "-f a.yaml").unwrap_err();
    assert!(error.contains("has decryption; add --decryption-keys"), "{error}");
    let other = "app --decryption-keys ../../../../../gitops/sops/tests/files/a.agekey";
    assert!(render(from, other).unwrap_err().contains("no key fits: it is encrypted for age1"));
}

#[test]
fn an_encrypted_value_of_a_secret_gets_the_format_of_its_key() {
    let file = fs::read(Path::new(ENCRYPTED).join("app/values.yaml")).unwrap();
    let data = format!("data: {{values.json: {}}}", STANDARD.encode(file));
    let mark = "  annotations: {kustomize.toolkit.fluxcd.io/decrypt: Disabled}\n";
    let secrets = object("Secret", "a", &data) + &object("Secret", "b", &format!("{mark}{data}"));
    let project = Project::with(&[("a.yaml", &secrets)]);
    let found = project.objects(&format!("--decryption-keys {ENCRYPTED}/test.agekey"));
    let expected = STANDARD.encode("{\n\t\"password\": \"hunter2-yaml\"\n}\n");
    assert_eq!(found[0]["data"]["values.json"], expected);
    assert!(data.contains(found[1]["data"]["values.json"].as_str().unwrap()));
}
