//! The page "Give a team access", run as it is written.

use std::{env, fs, path::Path};

use kogge_testkit::kubectl;
use serde_json::json;

use super::openssl;
use crate::common::{Kubectl, kogge, up_with};

const PAGE: &str = include_str!("../../../../../docs/guide/team-access.md");

/// The code blocks of one language, joined.
fn blocks(language: &str) -> String {
    PAGE.split("```").skip(1).step_by(2).filter_map(|it| it.strip_prefix(language)).collect()
}

fn run_page(admin: &Kubectl, dir: &Path) {
    fs::write(dir.join("team.yaml"), blocks("yaml")).unwrap();
    let programs = [admin.binary.clone(), kogge().get_program().into()];
    let mut path: Vec<_> = programs.iter().map(|it| it.parent().unwrap().to_owned()).collect();
    path.extend(env::split_paths(&env::var_os("PATH").unwrap()));
    let mut shell = kubectl::command(Path::new("sh"), &admin.kubeconfig);
    shell.args(["-ec", &blocks("sh")]).current_dir(dir).env("PATH", env::join_paths(path).unwrap());
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Deploys a workload. Returns the name of its pod.
fn check_developer(jane: &Kubectl) -> String {
    let policy = json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}],
            "placement": {"clusterAffinity": {}}}});
    jane.create(&policy).unwrap();
    jane.ok_line("create deployment web -n shop --image=nginx");
    jane.wait(&["get", "pods", "-n", "shop"], "Running");
    let pod = jane.ok_line("get pods -n shop -ojsonpath={.items[0].metadata.name}");
    jane.wait(&["logs", &pod, "-n", "shop"], "web-");
    jane.wait(&["exec", &pod, "-n", "shop", "--", "echo", "hello"], "hello");
    jane.wait(&["top", "pods", "-n", "shop"], &pod);
    jane.ok_line("get deployment web -n shop --context=member1");
    let listed = kogge()
        .args(["get", "deploy", "-n", "shop", "--kubeconfig"])
        .arg(&jane.kubeconfig)
        .output()
        .unwrap();
    assert!(listed.status.success(), "{listed:?}");
    for line in [
        "get pods -A",
        "get pods -A --context=member1",
        "create token rob -n people",
        "create rolebinding more -n shop --clusterrole=edit --user=other",
    ] {
        jane.refuses(line, "is forbidden");
    }
    pod
}

fn check_reader(rob: &Kubectl, pod: &str) {
    rob.ok_line("get clusters,nodes,deployments,resourcebindings,propagationpolicies -A");
    rob.wait(&["top", "pods", "-A"], pod);
    rob.wait(&["logs", pod, "-n", "shop"], "web-");
    rob.ok_line("get deployment web -n shop --context=member1");
    for line in [
        "get secrets -A",
        "get secrets -A --context=member1",
        &format!("delete pod {pod} -n shop"),
        &format!("exec {pod} -n shop -- echo"),
    ] {
        rob.refuses(line, "is forbidden");
    }
}

#[test]
fn commands_of_the_page_create_a_reader_and_developers() {
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name);
    let Some(admin) = Kubectl::or_skip(file("fleet/kubeconfig")) else { return };
    let Some(_) = openssl(&["version"]) else { return };
    let _fleet = up_with(&file("fleet"), &["--members", "1"], &[]);
    // The page's own policy has to place the roles.
    admin.ok_line("delete clusterpropagationpolicy everywhere");
    run_page(&admin, dir.path());

    let user = |name| Kubectl { binary: admin.binary.clone(), kubeconfig: file(name) };
    let pod = check_developer(&user("jane.kubeconfig"));
    check_reader(&user("rob.kubeconfig"), &pod);
    let ada = user("ada.kubeconfig");
    assert_eq!(ada.whoami()["groups"], json!(["shop-team", "on-call", "system:authenticated"]));
    ada.wait(&["delete", "pod", &pod, "-n", "shop", "--wait=false"], "deleted");
}
