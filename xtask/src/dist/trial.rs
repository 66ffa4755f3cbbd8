//! Unpacks a package into an empty folder, and runs a fleet from there.

use std::{path::Path, process::Command, time::Duration};

use anyhow::ensure;
use kogge_testkit::{Process, process::Leash};

use super::tree;
use crate::run;

const READY_WITHIN: Duration = Duration::from_mins(3);

pub fn archive(archive: &Path) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let mut tar = run::command("tar", &["--extract", "--strip-components=1", "--file"]);
    run::output(tar.arg(archive).current_dir(dir.path()))?;
    for (shell, path) in tree::COMPLETIONS {
        let script = std::fs::read_to_string(dir.path().join(path))?;
        ensure!(script.contains("unjoin"), "the completion for {shell} lacks a command");
    }
    ensure!(dir.path().join(tree::MANUAL).join("kogge-up.1").is_file(), "a manual page is missing");
    run_fleet(dir.path())
}

pub fn package(package: &Path) -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    run::output(run::command("dpkg-deb", &["--extract"]).arg(package).arg(dir.path()))?;
    run_fleet(&dir.path().join("usr"))
}

/// Runs `kogge up` with an empty home, and with no programs but those of the package.
fn run_fleet(prefix: &Path) -> anyhow::Result<()> {
    let bin = prefix.join("bin");
    let home = tempfile::tempdir()?;
    let installed = |program: &str| {
        let mut command = Command::new(bin.join(program));
        command.env_clear().env("PATH", &bin).env("HOME", home.path()).current_dir(home.path());
        command
    };
    let mut up = installed("kogge");
    up.args(["up", "--port", "0"]);
    let mut up = Process::spawn("kogge up", up, &home.path().join("log"), Leash::Watchdog)?;
    up.wait_log("The fleet is ready", READY_WITHIN);
    let mut plugin = installed("kubectl-kogge");
    plugin.env("KUBECONFIG", home.path().join(".local/share/kogge/kubeconfig"));
    let why = run::output(plugin.args(["why", "deploy/web", "-n", "my-project"]))?;
    ensure!(why.contains("3 of 3 clusters"), "the sample does not run:\n{why}");
    Ok(())
}
