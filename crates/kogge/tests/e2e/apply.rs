//! `kogge apply` with a hub: the order of objects, invalid files, and encodings.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Output, Stdio},
};

use kogge_testkit::{Hub, kogge};

fn write(hub: &Hub, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
    let path = hub.dir().join(name);
    fs::create_dir_all(path.parent().expect("a folder")).expect("mkdir");
    fs::write(&path, content).expect("written");
    path
}

/// Returns the exit code, standard output and standard error, without the temporary directory.
fn apply(hub: &Hub, args: &[&str], path: &Path) -> (Option<i32>, String, String) {
    let mut command = kogge();
    command.arg("apply").args(args).arg("-f").arg(path);
    command.arg("--kubeconfig").arg(&hub.api.kubeconfig);
    read(hub, &command.output().expect("kogge runs"))
}

fn read(hub: &Hub, output: &Output) -> (Option<i32>, String, String) {
    let place = format!("{}/", hub.dir().display());
    let text = |it: &[u8]| String::from_utf8_lossy(it).replace(&place, "");
    (output.status.code(), text(&output.stdout), text(&output.stderr))
}

fn config_map(name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n")
}

#[test]
fn manifests_of_init_can_be_applied() {
    let hub = Hub::start(&[]);
    let project = hub.dir().join("project");
    let made = kogge().arg("init").arg(&project).output().expect("kogge runs");
    assert!(made.status.success());
    let manifests = project.join("manifests");
    let (code, out, err) = apply(&hub, &["--dry-run"], &manifests);
    assert_eq!((code, err.as_str()), (Some(0), ""));
    insta::assert_snapshot!(out, @"
    namespace/my-project applied (dry run)
    service/web -n my-project not checked (dry run): namespace my-project does not exist yet
    deployment.apps/web -n my-project not checked (dry run): namespace my-project does not exist yet
    ");
    let (code, out, err) = apply(&hub, &[], &manifests);
    assert_eq!((code, err), (Some(0), unplaced("Service", "web") + &unplaced("Deployment", "web")));
    insta::assert_snapshot!(out, @"
    namespace/my-project applied
    service/web -n my-project applied
    deployment.apps/web -n my-project applied
    ");
}

fn unplaced(kind: &str, name: &str) -> String {
    format!(
        "warning: {}/{name}: no PropagationPolicy selects this {kind}, so it stays on the hub and runs nowhere\n",
        kind.to_lowercase()
    )
}

/// An object that comes before the definition of its kind.
const WIDGETS: &str = "\
apiVersion: example.com/v1
kind: Widget
metadata: {name: first}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets, singular: widget}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object}}
";

#[test]
fn definitions_are_served_before_their_objects_are_applied() {
    let hub = Hub::start(&[]);
    let file = write(&hub, "widgets.yaml", WIDGETS);
    let (code, out, err) = apply(&hub, &["--dry-run"], &file);
    assert_eq!((code, err), (Some(0), unplaced("CustomResourceDefinition", "widgets.example.com")));
    assert!(out.contains("widget.example.com/first not checked (dry run): kind Widget"), "{out}");
    let (code, out, err) = apply(&hub, &[], &file);
    assert_eq!(
        (code, err),
        (
            Some(0),
            unplaced("CustomResourceDefinition", "widgets.example.com")
                + &unplaced("Widget", "first")
        )
    );
    insta::assert_snapshot!(out, @"
    customresourcedefinition.apiextensions.k8s.io/widgets.example.com applied
    widget.example.com/first -n default applied
    ");
}

#[test]
fn failures_are_listed_and_do_not_stop_the_others() {
    let hub = Hub::start(&[]);
    write(&hub, "all/a.yaml", format!("{}---\nkind: ConfigMap\n", config_map("unread")));
    write(&hub, "all/b.yaml", config_map("Not_A_Name"));
    write(&hub, "all/c.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {generateName: x-}\n");
    write(&hub, "all/d.yaml", config_map("good"));
    let (code, out, err) = apply(&hub, &[], &hub.dir().join("all"));
    assert_eq!((code, out.as_str()), (Some(1), "configmap/good -n default applied\n"));
    insta::assert_snapshot!(err, @r#"
    warning: configmap/good: no PropagationPolicy selects this ConfigMap, so it stays on the hub and runs nowhere, unless a workload that names it is placed with its dependencies (propagateDeps)
    error: 2 objects were not applied, 1 file could not be read:
      all/a.yaml: line 6: document 2: apiVersion is missing
      configmap/Not_A_Name -n default (all/b.yaml:1): could not apply /api/v1/namespaces/default/configmaps/Not_A_Name: ConfigMap "Not_A_Name" is invalid: metadata.name: Invalid value: "Not_A_Name": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')
      secret/ -n default (all/c.yaml:1): could not apply secret/ -n default: it has a generateName, but apply needs a metadata.name
    "#);
}

#[test]
fn utf_16_is_read_from_files_and_standard_input() {
    let hub = Hub::start(&[]);
    let wide = |name: &str, order: fn(u16) -> [u8; 2]| -> Vec<u8> {
        let text = format!("\u{feff}{}", config_map(name)).replace('\n', "\r\n");
        text.encode_utf16().flat_map(order).collect()
    };
    let file = write(&hub, "wide.yaml", wide("little", u16::to_le_bytes));
    let (code, out, err) = apply(&hub, &[], &file);
    assert_eq!((code, out.as_str()), (Some(0), "configmap/little -n default applied\n"), "{err}");

    let mut command = kogge();
    command.args(["apply", "-f", "-", "-n", "kube-system", "--kubeconfig"]);
    command.arg(&hub.api.kubeconfig);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("kogge runs");
    let mut input = child.stdin.take().expect("piped");
    input.write_all(&wide("big", u16::to_be_bytes)).expect("read");
    drop(input);
    let (code, out, err) = read(&hub, &child.wait_with_output().expect("it ends"));
    assert_eq!((code, out.as_str()), (Some(0), "configmap/big -n kube-system applied\n"), "{err}");
}
