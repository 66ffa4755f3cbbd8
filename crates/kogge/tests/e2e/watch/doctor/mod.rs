//! `kogge doctor` against real faults, and docs/reference.md against real data directories.
//!
//! Every server in these tests is their own, on loopback.

mod connection;
mod fleet;
mod proxy;
mod servers;

use std::{fs, path::Path, process::Command};

use kogge_testkit::{Fleet, SOON, kogge, wait_until};
use serde_json::Value;

/// The output of `kogge doctor -o json`.
struct Report(Value);

fn doctor(args: &[&str], kubeconfig: &Path) -> Command {
    let mut command = kogge();
    command.arg("doctor").args(args).arg("--kubeconfig").arg(kubeconfig);
    command.env_remove("HTTPS_PROXY").env_remove("https_proxy");
    command
}

impl Report {
    /// Runs the command. Checks the rules that hold for every report.
    #[track_caller]
    fn of(command: &mut Command) -> Self {
        let output = command.args(["-o", "json"]).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        let report = Self(serde_json::from_slice(&output.stdout).expect(&stderr));
        let has_failed = report.0["summary"]["failed"] != 0;
        assert_eq!(output.status.code(), Some(has_failed.into()), "{:#}", report.0);
        for finding in report.findings() {
            let is_fault = finding["status"] == "failed" || finding["status"] == "warning";
            assert_eq!(finding["fix"].is_string(), is_fault, "{finding}");
            assert_eq!(finding["cure"], finding["fix"]);
        }
        report
    }

    /// Repeats the command until a check has a status.
    #[track_caller]
    fn wait(command: impl Fn() -> Command, check: &str, status: &str) -> Self {
        wait_until(SOON, &format!("{check} is {status}"), || {
            let report = Self::of(&mut command());
            report.find(check).is_some_and(|it| it["status"] == status).then_some(report)
        })
    }

    fn findings(&self) -> &[Value] {
        self.0["findings"].as_array().unwrap()
    }

    /// Finds `SECTION/CHECK` or `CLUSTER/CHECK`.
    fn find(&self, check: &str) -> Option<&Value> {
        let (place, check) = check.split_once('/').unwrap();
        let is_there = |it: &Value| *it.get("cluster").unwrap_or(&it["section"]) == place;
        self.findings().iter().find(|it| it["check"] == check && is_there(it))
    }

    /// Checks a status, and a text in the message or the fix.
    #[track_caller]
    fn has(&self, check: &str, status: &str, text: &str) -> &Self {
        let found = self.find(check).unwrap_or_else(|| panic!("no {check} in {:#}", self.0));
        let shown = format!("{} {}", found["message"], found["fix"]);
        assert!(found["status"] == status && shown.contains(text), "{check}: {found:#}");
        self
    }
}

/// Returns the files below a directory, relative to it.
fn files(dir: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = entry.file_name().into_string().unwrap();
        if entry.path().is_dir() {
            found.extend(files(&entry.path()).into_iter().map(|it| format!("{name}/{it}")));
        } else {
            found.push(name);
        }
    }
    found.sort();
    found
}

/// Checks that the sections `Files of ...` of the reference list every file of a directory.
#[track_caller]
fn assert_documented(dir: &Path, owners: &[&str]) {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference.md");
    let page = fs::read_to_string(page).unwrap();
    let sections = page
        .split("\n#")
        .filter(|it| owners.iter().any(|owner| it.starts_with(&format!("## Files of {owner}\n"))));
    let rows =
        sections.flat_map(str::lines).filter_map(|it| it.strip_prefix("| `")?.split('`').next());
    let rows: Vec<String> = rows.map(|it| it.replace("NAME", "member1")).collect();
    let found = files(dir);
    assert!(found.len() > 3, "{found:?}");
    // The tests keep kubectl's cache beside the kubeconfig.
    for file in found.iter().filter(|it| !it.starts_with("kubectl-cache/")) {
        let file = file.trim_end_matches(".part");
        let covers = |row: &String| file == row || (row.ends_with('/') && file.starts_with(row));
        assert!(rows.iter().any(covers), "commands/reference/files.rs lacks {file}");
    }
}

#[test]
fn fleet_of_up_is_healthy_and_its_files_are_documented() {
    let fleet = Fleet::start(&["--members=1"]);
    let data = fleet.data();
    let report = Report::wait(|| doctor(&[], &data.join("kubeconfig")), "hub/gossip", "ok");
    assert_eq!(report.0["summary"]["failed"], 0, "{:#}", report.0);
    for check in ["ready", "kubernetes", "clock", "rights"] {
        report.has(&format!("member1/{check}"), "ok", "");
    }
    assert_documented(&data, &["a hub", "kogge up"]);
}
