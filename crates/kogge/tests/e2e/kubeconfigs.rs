//! Commands read the kubeconfigs that kubectl reads. kubectl judges each of them first.

use std::{fs, path::Path, process::Command};

use kogge_testkit::{Hub, Process, SOON, kogge, process::Leash, programs::kogge_path};
use serde_json::Value;

use crate::pulled::Member;

/// Splits a kubeconfig into the files `first` and `sub/second`, and returns `KUBECONFIG`. The second
/// has the entries, and names its certificates by relative paths.
fn split(dir: &Path, config: &Value) -> String {
    let name = &config["current-context"];
    let sub = dir.join("sub");
    fs::create_dir_all(&sub).unwrap();
    let mut second = config.clone();
    second["current-context"] = "loses".into();
    for (entry, field) in [
        ("/clusters/0/cluster", "certificate-authority"),
        ("/users/0/user", "client-certificate"),
        ("/users/0/user", "client-key"),
    ] {
        let entry = second.pointer_mut(entry).unwrap();
        let data = std::mem::replace(&mut entry[format!("{field}-data")], "".into());
        let pem = base64::Engine::decode(&base64::prelude::BASE64_STANDARD, data.as_str().unwrap());
        fs::write(sub.join(field), pem.unwrap()).unwrap();
        entry[field] = field.into();
    }
    fs::write(sub.join("second"), second.to_string()).unwrap();
    let first = format!("current-context: repeated\ncurrent-context: {name}\n---\nignored: true\n");
    fs::write(dir.join("first"), first).unwrap();
    ["missing", "first", "sub/second"].map(|it| dir.join(it).display().to_string()).join(":")
}

#[track_caller]
fn run(mut command: Command, line: &str, kubeconfig: &str) -> String {
    command.args(line.split(' ')).env("KUBECONFIG", kubeconfig).current_dir("/");
    let output = command.output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn several_files_with_relative_paths_work_in_commands_and_agents() {
    let dir = tempfile::tempdir().unwrap();
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let members = ["eu", "us"].map(|it| Member::start(dir.path(), it));
    let [of_hub, of_eu, _] = [("hub", &hub.api), ("eu", &members[0].api), ("us", &members[1].api)]
        .map(|(name, api)| {
            let config = api.kubectl("config view --flatten --minify -o json").ok();
            let files = split(&dir.path().join(name), &serde_json::from_str(&config).unwrap());
            run(Command::new(&api.kubectl_binary), "get namespaces", &files);
            files
        });

    let file = dir.path().join("us/sub/second");
    let join = format!("join us --cluster-context us --cluster-kubeconfig {}", file.display());
    run(kogge(), &join, &of_hub);
    let mut agent = kogge();
    agent.args(hub.local_token("eu")).args(["--status-address=none", "--data-dir"]);
    agent.arg(dir.path().join("agent")).env("KUBECONFIG", of_eu).current_dir("/");
    let log = dir.path().join("agent.log");
    let mut agent = Process::spawn("agent", agent, &log, Leash::Watchdog).unwrap();
    agent.wait_log("eu is a member of the fleet", SOON);

    assert!(run(kogge(), "kubeconfig", &of_hub).contains("/clusters/us"));
    for line in ["token create asia", "failover status", "gossip", "backup list"] {
        run(kogge(), line, &of_hub);
    }
}

#[test]
fn a_missing_file_in_the_variable_selects_no_other_kubeconfig() {
    let home = tempfile::tempdir().unwrap();
    fs::create_dir(home.path().join(".kube")).unwrap();
    fs::write(home.path().join(".kube/config"), "{}").unwrap();
    let mut unjoin = kogge();
    unjoin.args(["unjoin", "eu"]).env("HOME", home.path()).env_remove("XDG_DATA_HOME");
    let output = unjoin.env("KUBECONFIG", home.path().join("typo")).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("no kubeconfig was found"));
}

#[test]
fn a_kubeconfig_may_be_a_pipe() {
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let mut bash = Command::new("bash");
    bash.args(["-c", r#""$0" token create eu --kubeconfig <(cat "$1")"#]);
    let output = bash.arg(kogge_path()).arg(&hub.api.kubeconfig).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
