//! `kogge check`: its inputs, formats and exit statuses. The rules have their own tests.

use std::{fs, path::Path, process::Command};

use kogge_testkit::{Api, Hub, SOON, Setup, kogge, wait_until};
use serde_json::{Value, json};

use crate::pulled::Member;

const WEB: &str = "# The shop.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'nginx:latest'}]}
";

const POLICY: &str = "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: web, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment, name: web}]
  placement: {clusterAffinity: {}}
";

struct Run {
    code: i32,
    stdout: String,
    stderr: String,
}

impl Run {
    #[track_caller]
    fn has(&self, code: i32, part: &str) {
        let all = format!("{}{}", self.stdout, self.stderr);
        assert!(self.code == code && all.contains(part), "exit status {}: {all}", self.code);
    }

    #[track_caller]
    fn json(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|_| panic!("{}", self.stderr))
    }
}

fn check(dir: &Path, line: &str) -> Run {
    let mut command = kogge();
    let output = command.arg("check").args(line.split(' ')).current_dir(dir).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run {
        code: output.status.code().unwrap(),
        stdout: text(output.stdout),
        stderr: text(output.stderr),
    }
}

fn project() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("web.yaml"), WEB).unwrap();
    dir
}

#[test]
fn the_exit_status_separates_problems_from_errors() {
    let dir = project();
    let run = |flags: &str| check(dir.path(), &format!("--rule image-latest -f {flags}"));
    run("web.yaml").has(0, "Deployment shop/web, in web.yaml:2");
    run("web.yaml --fail-on info").has(3, "1 info");
    run("web.yaml --fail-on info -o junit").has(3, r#"failures="1""#);
    run("web.yaml -n shop").has(2, "cannot be used with");
    fs::write(dir.path().join("bad.yaml"), "a: [1").unwrap();
    let both = run(". --fail-on never");
    both.has(1, "could not read ./bad.yaml: line 1");
    both.has(1, "[image-latest]");
    run("missing.yaml").has(1, "0 of 1 rule passed");
    check(dir.path(), "--rule image-lastest -f .").has(1, "did you mean image-latest?");
    check(dir.path(), "--rule cluster-not-ready -f .").has(1, "needs a running fleet");
    check(dir.path(), "rules").has(0, "image-latest");
}

#[test]
fn an_exception_holds_until_it_expires() {
    let dir = project();
    let run = |fields: &str| {
        let file =
            format!("exceptions: [{{rule: image-latest, owner: ada, reason: a demo, {fields}}}]");
        fs::write(dir.path().join("accepted.yaml"), file).unwrap();
        check(
            dir.path(),
            "--rule image-latest -f web.yaml --fail-on info --exceptions accepted.yaml",
        )
    };
    run("expires: 2999-01-01").has(0, "Exceptions accept 1 finding.");
    run("expires: 2020-01-01").has(3, "expired on 2020-01-01");
    run("expires: 2999-01-01, namespace: other").has(3, "matched no finding");
    run("expire: 2999-01-01").has(1, "accepted.yaml: exception 1: unknown field \"expire\"");
}

#[test]
fn sarif_names_the_file_and_line_of_a_revision() {
    let dir = project();
    for line in ["init -q", "add .", "-c user.name=a -c user.email=a@example.com commit -qm a"] {
        let mut git = Command::new("git");
        git.args(line.split(' ')).current_dir(&dir).env("GIT_CONFIG_GLOBAL", "/dev/null");
        assert!(git.status().unwrap().success());
    }
    fs::remove_file(dir.path().join("web.yaml")).unwrap();
    let log = check(dir.path(), "--rule image-latest -f web.yaml --from HEAD -o sarif").json();
    let place = json!({"artifactLocation": {"uri": "web.yaml"}, "region": {"startLine": 2}});
    assert_eq!(log["runs"][0]["results"][0]["locations"][0]["physicalLocation"], place);
}

#[test]
fn a_fleet_is_folded_and_read_with_the_callers_rights() {
    let dir = project();
    let dir = dir.path();
    let Some(setup) = Setup::or_skip(&[]) else { return };
    let fleet = setup.with_data(&dir.join("data")).fleet();
    let api = fleet.hub.clone();
    let file = dir.join("web.yaml");
    fs::write(&file, format!("{WEB}{POLICY}")).unwrap();
    api.create("namespace shop");
    api.kubectl(["apply", "-f", file.to_str().unwrap()]).ok();

    let run =
        |flags: &str| check(dir, &format!("--rule image-latest -n shop --kubeconfig {flags}"));
    let problem = wait_until(SOON, "all clusters have the Deployment", || {
        let problem = run("data/kubeconfig -o json").json()["problems"][0].take();
        (problem["clusters"].as_array()?.len() == 3).then_some(problem)
    });
    assert_eq!(problem["subject"], "Deployment shop/web");
    assert!(!problem["fix"].to_string().contains("--context"), "{problem}");
    run("data/kubeconfig --cluster member2 --fail-on-unassessed").has(0, "in member2");
    run("data/kubeconfig --context member3").has(0, "in member3");
    let complete = "security --kubeconfig data/kubeconfig --fail-on never --fail-on-unassessed";
    check(dir, complete).has(0, "not assessable from the API: audit-log");
    run("data/kubeconfig --cluster nowhere").has(1, "no cluster matches \"nowhere\"");

    fs::write(dir.join("jane"), tenant(&api)).unwrap();
    wait_until(SOON, "member1 has a pod", || {
        (run("jane --cluster member1").code == 0).then_some(())
    });
    run("jane --cluster member1").has(0, "not assessable in member1: image-latest");
    run("jane --cluster member1 --fail-on-unassessed").has(4, "0 of 1 rule passed");
    let pods = "--rule pod-crash-loop --kubeconfig jane";
    check(dir, pods).has(1, "select a namespace of yours with -n");
    check(dir, &format!("{pods} -n shop --cluster member1")).has(0, "1 of 1 rule passed");
}

/// Returns the kubeconfig of a user who may read `shop` on the hub, and nothing on the clusters.
fn tenant(api: &Api) -> String {
    for line in [
        "create serviceaccount jane",
        "create role reader --verb=get,list --resource=pods",
        "create rolebinding jane --role=reader --serviceaccount=shop:jane",
    ] {
        api.kubectl(line.split(' ').chain(["-n", "shop"]).collect::<Vec<_>>()).ok();
    }
    let token = api.kubectl("create token jane -n shop").ok();
    let config = api.kubectl("config view --minify --flatten -o json").ok();
    let mut config: Value = serde_json::from_str(&config).unwrap();
    config["users"][0]["user"] = json!({"token": token.trim()});
    config.to_string()
}

#[test]
fn a_new_cluster_and_a_lost_one_do_not_pass() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let [eu, us] = ["eu", "us"].map(|name| {
        let member = Member::start(dir, name);
        let file = member.api.kubeconfig.to_str().unwrap();
        hub.api.kogge(["join", name, "--cluster-kubeconfig", file]).ok();
        member
    });
    let run = || {
        let flags = "--fail-on never --fail-on-unassessed --timeout 10s";
        check(dir, &format!("security {flags} --kubeconfig {}", hub.api.kubeconfig.display()))
    };
    let fix = wait_until(SOON, "both clusters deny all requests", || {
        let text = run().stdout;
        let gap = text.split_once("not assessable in eu, us: ")?.1;
        Some(gap.split_once("own kubeconfig: kubectl ")?.1.lines().next()?.to_owned())
    });
    for member in [&eu, &us] {
        member.api.kubectl(fix.split(' ').collect::<Vec<_>>()).ok();
    }
    wait_until(SOON, "the report is complete", || (run().code == 0).then_some(()));

    drop(us);
    let lost = run();
    lost.has(4, "not assessable in us: ");
    assert!(!lost.stdout.contains("not assessable in eu"), "{}", lost.stdout);
}
