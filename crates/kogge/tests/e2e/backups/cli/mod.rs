//! `kogge backup` and `kogge restore`, on the fleet of `kogge up`.

mod bucket;
mod directory;
mod flags;
mod volume_keys;

use std::{path::Path, process::Command};

use kogge_testkit::{Api, Fleet, kogge};
use serde_json::Value;

/// The value of the shop's Secret, and its base64.
const PASSWORD: [&str; 2] = ["hunter2-hunter2", "aHVudGVyMi1odW50ZXIy"];

/// Objects that a cluster has without the hub.
const SHOP: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: Secret
metadata: {name: db, namespace: shop}
stringData: {password: hunter2-hunter2}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: prices, namespace: shop, labels: {app: till}}
data: {tea: '3'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: till, namespace: shop}
spec:
  selector: {matchLabels: {app: till}}
  template:
    metadata: {labels: {app: till}}
    spec: {containers: [{name: till, image: till}]}
";

/// A fleet with the shop on `member1`.
struct Shop {
    hub: Api,
    running: Fleet,
}

impl Shop {
    fn or_skip() -> Option<Self> {
        let running = Fleet::or_skip(&["--members=2"])?;
        let fleet = Self { hub: running.hub.clone(), running };
        fleet.apply("member1", SHOP);
        Some(fleet)
    }

    fn apply(&self, cluster: &str, manifest: &str) {
        self.hub.member(cluster).apply(manifest);
    }

    fn dir(&self) -> &Path {
        self.running.dir()
    }

    /// Returns the command for a line without quotes. Paths are relative to the test's directory.
    fn command(&self, line: &str) -> Command {
        let mut command = command(self.dir(), line);
        command.env("KUBECONFIG", &self.hub.kubeconfig);
        command
    }

    #[track_caller]
    fn ok(&self, line: &str, expected: &[&str]) -> String {
        check(self.command(line), 0, expected)
    }

    #[track_caller]
    fn fails(&self, line: &str, expected: &[&str]) -> String {
        check(self.command(line), 1, expected)
    }

    fn json(&self, line: &str) -> Value {
        let output = self.command(line).arg("-o=json").output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Returns the price of tea in a namespace of a cluster.
    fn tea(&self, cluster: &str, namespace: &str) -> Option<String> {
        let get = ["get", "cm/prices", "-n", namespace, "-o=jsonpath={.data.tea}"];
        self.hub.member(cluster).kubectl(get).result().ok()
    }
}

/// Returns a command that finds none of the user's files.
fn command(dir: &Path, line: &str) -> Command {
    let mut command = kogge();
    command.args(line.split(' ')).current_dir(dir).env("HOME", dir).env("XDG_DATA_HOME", dir);
    command.env_remove("KUBECONFIG");
    command
}

/// Checks the exit status and the output of a command. Returns both of its streams.
#[track_caller]
fn check(mut command: Command, status: i32, expected: &[&str]) -> String {
    let output = command.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let line: Vec<_> = command.get_args().collect();
    assert_eq!(output.status.code(), Some(status), "{line:?}:\n{text}");
    for part in expected {
        assert!(text.contains(part), "{line:?} lacks {part:?}:\n{text}");
    }
    let has_key =
        text.split_whitespace().any(|it| it.contains("AGE-SECRET-KEY-1") && it.len() > 70);
    let has_password = PASSWORD.iter().any(|it| text.contains(it));
    assert!(!has_key && !has_password, "{line:?} shows a secret:\n{text}");
    text
}
