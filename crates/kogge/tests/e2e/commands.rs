//! Arguments and output of commands. `apply` and `why` must accept the same input as kubectl.

use std::{fs, os::unix::fs::symlink, process::Command};

use kogge_testkit::{
    Fleet, Printed, Process, SOON, kogge,
    kubectl::{self, Version},
    process::Leash,
    programs::kogge_path,
};
use serde_json::Value;

/// Four objects. The second has an invalid name, and the hub does not serve the kind of the third.
const OBJECTS: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: first}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: Second_One}
---
apiVersion: example.com/v1
kind: Unheard
metadata: {name: third}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: fourth}
";

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn apply_and_why_behave_like_kubectl() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;

    let file = fleet.dir().join("objects.yaml");
    fs::write(&file, OBJECTS).expect("written");
    let Printed { out, err, is_success, .. } =
        hub.kogge(["apply", "-f", file.to_str().expect("text")]);
    assert!(!is_success, "{out}{err}");
    let applied = "configmap/first -n default applied\nconfigmap/fourth -n default applied\n";
    assert_eq!(out, applied, "{err}");
    for refused in ["Second_One", "unheard.example.com/third", "2 objects were not applied"] {
        assert!(err.contains(refused), "{refused}: {err}");
    }
    hub.get("configmap first fourth");

    let long = hub.why("deploy/web", "my-project");
    let verdict = |stderr: &str| stderr.lines().next().map(str::to_owned);
    for object in ["deploy.apps/web", "deploy.v1.apps/web", "deployments.v1.apps/web"] {
        assert_eq!(verdict(&hub.why(object, "my-project")), verdict(&long), "{object}");
    }
    hub.why("cm.v1./first", "default");
    hub.kogge("why deploy.v9.apps/web -n my-project").fails("serves no kind named deploy.v9.apps");
}

#[test]
fn invalid_node_options_are_refused() {
    let refused = |args: &[&str], flag: &str| {
        let mut command = kogge();
        command.args(["sim", "nodes", "--kubeconfig", "nowhere"]).args(args);
        let output = command.output().expect("kogge runs");
        let stderr = text(&output.stderr);
        assert!(!output.status.success() && stderr.contains(flag), "{args:?}: {stderr}");
    };
    refused(&["--cpu", "lots"], "--cpu");
    refused(&["--memory", "0"], "--memory");
    refused(&["--group", "No_Name"], "--group");
    refused(&["--nodes", "20"], "--nodes 20 is more than --max 10");
}

#[test]
fn existing_node_group_keeps_its_settings() {
    let dir = tempfile::tempdir().expect("temp dir");
    let running = Fleet::start(&["--members=1"]);
    let mut command = kogge();
    command.args(["sim", "nodes", "--context", "member1", "--group", "default", "--nodes", "7"]);
    command.arg("--kubeconfig").arg(&running.hub.kubeconfig);
    let log = dir.path().join("nodes.log");
    let mut nodes = Process::spawn("nodes", command, &log, Leash::Watchdog).expect("it starts");
    nodes.wait_log("keeps its settings: 1 node, at most 10, each with cpu 4 and memory 16Gi", SOON);
    drop((nodes, running));
}

#[test]
fn simulated_gossip_has_plausible_figures() {
    let args = ["--members", "50", "--loss", "0.1", "--seed", "7", "-o", "json"];
    let output = kogge().args(["sim", "gossip"]).args(args).output().expect("kogge runs");
    // The progress is printed only on a terminal.
    assert_eq!((output.status.success(), text(&output.stderr).as_str()), (true, ""));
    let figures: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    // Plausible limits, for links with a latency of 10 to 40 ms that lose one datagram of ten.
    let bounds = [
        ("allKnowSeconds", 1.0, 10.0),
        ("copiesPerMember", 1.0, 10.0),
        ("falseDeaths", 0.0, 0.0),
        ("firstDetectionSeconds", 1.0, 10.0),
        ("healMembers", 50.0, 50.0),
        ("healSeconds", 0.1, 30.0),
        ("idleBytesPerSecond", 10.0, 1_000.0),
        ("joinSeconds", 0.1, 30.0),
        ("missed", 0.0, 0.0),
        ("timeToAllSeconds", 0.02, 5.0),
    ];
    let keys: Vec<&str> =
        figures.as_object().expect("figures").keys().map(String::as_str).collect();
    assert_eq!(keys, bounds.map(|it| it.0));
    for (key, least, most) in bounds {
        let figure = figures[key].as_f64().unwrap_or(-1.0);
        assert!((least..=most).contains(&figure), "{key}: {figures:#}");
    }
}

#[test]
fn completion_and_manual_pages_cover_every_command() {
    let shells = [
        ("bash", "complete -F _kogge"),
        ("elvish", "set edit:completion:arg-completer[kogge]"),
        ("fish", "complete -c kogge"),
        ("powershell", "Register-ArgumentCompleter"),
        ("zsh", "#compdef kogge"),
    ];
    for (shell, start) in shells {
        let output = kogge().args(["completion", shell]).output().expect("kogge runs");
        let script = text(&output.stdout);
        assert!(script.contains(start) && script.contains("force-conflicts"), "{shell}: {script}");
    }
    let dir = tempfile::tempdir().expect("temp dir");
    let made = kogge().arg("man").arg(dir.path().join("man1")).output().expect("kogge runs");
    assert!(made.status.success(), "{}", text(&made.stderr));
    let page = |name: &str| fs::read_to_string(dir.path().join("man1").join(name)).expect(name);
    assert!(page("kogge.1").contains("kogge\\-apply(1)"));
    assert!(page("kogge-apply.1").contains("force\\-conflicts"));
    assert!(page("kogge-token-create.1").contains("ttl"));
}

#[test]
fn the_plugin_reads_the_kubeconfig_of_kubectl() {
    let Some(kubectl) = kubectl::or_skip(Version::V1_37) else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let home = dir.path();
    for file in [".kube/config", ".local/share/kogge/kubeconfig"] {
        fs::create_dir_all(home.join(file).with_file_name("")).expect("created");
        fs::write(home.join(file), "kind: Config").expect("written");
    }
    symlink(kogge_path(), home.join("kubectl-kogge")).expect("linked");
    let error = |mut command: Command, arguments: &[&str]| {
        command.args(arguments).env_clear().env("HOME", home).env("PATH", home);
        text(&command.output().expect("it runs").stderr)
    };

    let plugin = error(Command::new(&kubectl), &["kogge", "why", "deploy/web"]);
    assert!(plugin.contains(".kube/config"), "{plugin}");
    let alone = error(kogge(), &["why", "deploy/web"]);
    assert!(alone.contains("kogge/kubeconfig"), "{alone}");
    let usage = error(Command::new(&kubectl), &["kogge", "why"]);
    assert!(usage.contains("Usage: kubectl kogge why"), "{usage}");
}
