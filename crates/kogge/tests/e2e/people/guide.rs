//! The page "Give a team access", run as it is written.

use crate::people::User as _;
use std::{env, fs, path::Path};

use kogge_testkit::{Api, Setup, kogge, kubectl, programs::kogge_path};
use serde_json::json;

use super::openssl;

const PAGE: &str = include_str!("../../../../../docs/guide/team-access.md");

/// The code blocks of one language, joined.
fn blocks(language: &str) -> String {
    PAGE.split("```").skip(1).step_by(2).filter_map(|it| it.strip_prefix(language)).collect()
}

fn run_page(admin: &Api, dir: &Path) {
    fs::write(dir.join("team.yaml"), blocks("yaml")).unwrap();
    let programs = [admin.kubectl_binary.clone(), kogge_path()];
    let mut path: Vec<_> = programs.iter().map(|it| it.parent().unwrap().to_owned()).collect();
    path.extend(env::split_paths(&env::var_os("PATH").unwrap()));
    let mut shell = kubectl::command(Path::new("sh"), &admin.kubeconfig);
    shell.args(["-ec", &blocks("sh")]).current_dir(dir).env("PATH", env::join_paths(path).unwrap());
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Deploys a workload. Returns the name of its pod.
fn check_developer(jane: &Api) -> String {
    let policy = json!({"apiVersion": "policy.karmada.io/v1alpha1", "kind": "PropagationPolicy",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"resourceSelectors": [{"apiVersion": "apps/v1", "kind": "Deployment"}],
            "placement": {"clusterAffinity": {}}}});
    jane.submit(&policy).unwrap();
    jane.kubectl("create deployment web -n shop --image=nginx").ok();
    jane.shows("get pods -n shop", "Running");
    let pod = jane.kubectl("get pods -n shop -ojsonpath={.items[0].metadata.name}").ok();
    jane.shows(["logs", &pod, "-n", "shop"], "web-");
    jane.shows(["exec", &pod, "-n", "shop", "--", "echo", "hello"], "hello");
    jane.shows("top pods -n shop", &pod);
    jane.kubectl("get deployment web -n shop --context=member1").ok();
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

fn check_reader(rob: &Api, pod: &str) {
    rob.kubectl("get clusters,nodes,deployments,resourcebindings,propagationpolicies -A").ok();
    rob.shows("top pods -A", pod);
    rob.shows(["logs", pod, "-n", "shop"], "web-");
    rob.kubectl("get deployment web -n shop --context=member1").ok();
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
    let Some(_) = openssl(&["version"]) else { return };
    let Some(setup) = Setup::or_skip(&["--members=1"]) else { return };
    let fleet = setup.with_data(&file("fleet")).fleet();
    let admin = fleet.hub.clone();
    // The page's own policy has to place the roles.
    admin.kubectl("delete clusterpropagationpolicy everywhere").ok();
    run_page(&admin, dir.path());

    let user = |name| admin.with_kubeconfig(file(name));
    let pod = check_developer(&user("jane.kubeconfig"));
    check_reader(&user("rob.kubeconfig"), &pod);
    let ada = user("ada.kubeconfig");
    assert_eq!(ada.whoami()["groups"], json!(["shop-team", "on-call", "system:authenticated"]));
    ada.shows(["delete", "pod", &pod, "-n", "shop", "--wait=false"], "deleted");
}
