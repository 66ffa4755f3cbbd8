//! `kogge upgrade plan` and `kogge check versions`, on a simulated fleet.

use std::{env, fs, path::Path, process::Command};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};
use serde_json::{Value, json};

const HEADER: &str = "group\tversion\tkind\tintroduced\tdeprecated\tremoved\n";
const CRON_JOB: [&str; 5] = ["create", "cronjob", "report", "--image=x", "--schedule=0 0 1 1 *"];

/// Returns the exit status, and both outputs.
fn run(command: &mut Command) -> (i32, String) {
    let output = command.output().expect("it runs");
    let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("UTF-8");
    (output.status.code().expect("an exit code"), text)
}

fn on(hub: &Api, args: &[&str]) -> (i32, String) {
    run(kogge().args(args).env("KUBECONFIG", &hub.kubeconfig))
}

#[track_caller]
fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing from:\n{text}");
}

#[test]
fn plan_has_waves_blockers_and_gates() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    hub.label("cluster member3", "ring=canary");
    waves_split_a_region_and_gates_run(hub);
    helm_release_blocks_its_cluster(hub);
    own_table_finds_objects_and_templates(hub, fleet.dir());
}

fn waves_split_a_region_and_gates_run(hub: &Api) {
    let (code, text) = on(hub, &["upgrade", "plan", "--to=1.38", "--accept=backup", "-o", "json"]);
    assert_eq!(code, 0, "{text}");
    let plan: Value = serde_json::from_str(&text).expect("JSON");
    let waves: Vec<_> =
        plan["waves"].as_array().expect("waves").iter().map(|it| &it["clusters"]).collect();
    assert_eq!(json!(waves), json!([["member3"], ["member1"], ["member2"]]));
    assert_eq!(on(hub, &["upgrade", "plan", "--to", "1.38", "--strict"]).0, 3, "no backups");

    let binary = kogge();
    let tools = [Path::new(binary.get_program()), &hub.kubectl_binary]
        .map(|it| it.parent().expect("a folder").into());
    let others = env::var_os("PATH").expect("a PATH");
    let path = env::join_paths(tools.into_iter().chain(env::split_paths(&others)))
        .expect("the parts come from a PATH");
    let passes = |line: &str| {
        let mut shell = Command::new("sh");
        run(shell.args(["-c", line]).env("PATH", &path).env("KUBECONFIG", &hub.kubeconfig)).0 == 0
    };
    let lines = |list: &Value| {
        serde_json::from_value::<Vec<String>>(list.clone()).expect("a list of lines")
    };
    for step in plan["clusters"][0]["steps"].as_array().expect("steps") {
        let gate = lines(&step["gate"]);
        assert!(!gate.iter().all(|it| passes(it)), "the cluster is not at 1.38: {gate:?}");
        assert!(gate.iter().all(|it| passes(&it.replace("1.38", "1.37"))), "{gate:?}");
    }
    let nodes = lines(&plan["clusters"][0]["steps"][1]["gate"])[1].replace("1.38", "1.37");
    for (verb, expected) in [("cordon", false), ("uncordon", true)] {
        hub.member("member1").kubectl([verb, "--selector=kubernetes.io/hostname"]).ok();
        wait_until(SOON, verb, || (passes(&nodes) == expected).then_some(()));
    }
    for line in ["before", "after"].map(|it| lines(&plan["waves"][0][it])).concat() {
        assert!(line.starts_with("sleep ") || passes(&line), "{line}");
    }
}

fn helm_release_blocks_its_cluster(hub: &Api) {
    let manifest =
        "{apiVersion: resource.k8s.io/v1beta1, kind: DeviceClass, metadata: {name: gpu}}";
    let release = json!({"manifest": manifest, "config": {"password": "hunter2"}});
    let content = format!("--from-literal=release={}", STANDARD.encode(release.to_string()));
    let member = hub.member("member2");
    let secret = "sh.helm.release.v1.driver.v1";
    member.kubectl(["create", "secret", "generic", secret, &content]).ok();
    member.kubectl(["label", "secret", secret, "owner=helm", "status=deployed"]).ok();
    for command in [["upgrade", "plan"], ["check", "versions"]] {
        let (code, text) = on(hub, &[&command[..], &["--to", "1.38"]].concat());
        assert_eq!(code, 3, "{text}");
        assert_has(&text, "The Helm release default/driver contains it.");
        assert!(!text.contains("hunter2"));
    }
    for flags in [["--cluster", "member1"], ["--accept", "removed-api"]] {
        assert_eq!(on(hub, &[&["upgrade", "plan", "--to", "1.38"], &flags[..]].concat()).0, 0);
    }
}

fn own_table_finds_objects_and_templates(hub: &Api, dir: &Path) {
    let table = dir.join("apis.tsv");
    fs::write(&table, format!("{HEADER}batch\tv1\tCronJob\t1.21\t1.37\t1.39\n")).expect("written");
    hub.member("member1").kubectl([&CRON_JOB[..], &["-n", "kube-public"]].concat()).ok();
    hub.kubectl(CRON_JOB).ok();
    let plan = |to| {
        on(hub, &["upgrade", "plan", "--to", to, "--api-table", table.to_str().expect("text")])
    };
    assert_eq!(plan("1.38").0, 0);
    let (code, text) = plan("1.39");
    assert_eq!(code, 3);
    assert_has(&text, "CronJob kube-public/report: 1.39 removes batch/v1 CronJob (planned).");
    assert_has(&text, "The template on the hub uses it.");
    assert_has(&text, &format!("--to 1.39 --cluster member3 --api-table={}", table.display()));
}

#[test]
fn manifests_need_no_hub() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("job.yaml");
    fs::write(&file, "apiVersion: batch/v1beta1\nkind: CronJob\nmetadata: {name: a}\n").unwrap();
    let check = |to| run(kogge().args(["check", "versions", "--to", to, "-f"]).arg(&file));
    assert_eq!(check("1.20").0, 0);
    let (code, text) = check("1.25");
    assert_eq!(code, 3, "{text}");
    assert_has(&text, "Use batch/v1, which exists since 1.21.");
}

#[test]
fn broken_table_is_refused_with_its_line() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("calendar.tsv");
    let printed = run(kogge().args(["upgrade", "table", "calendar"])).1;
    fs::write(&file, format!("{printed}1.99\tsoon\n")).unwrap();
    let (code, text) = run(kogge().args(["upgrade", "plan", "--calendar"]).arg(&file));
    assert_eq!(code, 1);
    let line = printed.lines().count() + 1;
    assert_has(
        &text,
        &format!("calendar.tsv: line {line}, column release: \"soon\" is not a date"),
    );
}
