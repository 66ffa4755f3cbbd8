//! A fleet of `kogge up` for the cases of one worker.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::Context as _;
use kogge_testkit::{Process, kubectl::Version, process::Leash};
use tempfile::TempDir;

use super::Case;
use crate::run;

const START: Duration = Duration::from_mins(3);

/// Removes the example, whose policy selects everything.
const STEPS: [&str; 3] = [
    "-n kogge-system delete kustomization/my-project gitrepository/my-project",
    "delete clusterautoscaler/kubernetes-autoscaler clusterpropagationpolicy/everywhere",
    "delete namespace/my-project --ignore-not-found --wait=false",
];

pub struct Fleet {
    process: Process,
    pub dir: TempDir,
}

impl Fleet {
    pub fn start(kogge: &Path, flag: &str) -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        let mut up = Command::new(kogge);
        up.args(["up", flag, "--port", "0", "--data-dir"]).arg(dir.path().join("fleet"));
        let mut process = Process::spawn("kogge up", up, &dir.path().join("log"), Leash::Watchdog)?;
        process.wait_log("The fleet is ready", START);
        let fleet = Self { process, dir };
        for step in STEPS {
            run::output(fleet.kubectl()?.args(step.split(' ')))?;
        }
        Ok(fleet)
    }

    /// Runs a case. After a failure, the log of the hub stands beside its own.
    pub fn run(
        &self,
        case: &Case,
        suite: &mut Command,
        ending: &str,
        logs: &Path,
    ) -> anyhow::Result<bool> {
        let dir = self.dir.path();
        let log = logs.join(case.log_name());
        // After a failure a suite writes objects into the temporary directory.
        suite.env("KUBECONFIG", self.kubeconfig()).env("TMPDIR", dir).current_dir(dir);
        let passed = case.run(suite, ending, &log)?;
        if !passed {
            fs::copy(self.process.log_path(), log.with_extension("hub"))?;
        }
        Ok(passed)
    }

    fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("fleet/kubeconfig")
    }

    pub fn kubectl(&self) -> anyhow::Result<Command> {
        Ok(kogge_testkit::kubectl::command(&kubectl()?, &self.kubeconfig()))
    }
}

pub fn kubectl() -> anyhow::Result<PathBuf> {
    kogge_testkit::kubectl::path(Version::V1_37).context("kubectl is missing")
}
