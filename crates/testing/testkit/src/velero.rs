//! The real Velero, as a plain process beside a control plane.
//!
//! `cargo xtask velero` builds it and its plugin for S3. The build takes too long for CI, so tests
//! that need it are skipped there.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::process::{Leash, Process};
use crate::{cache, skip};

pub const VERSION: &str = "v1.18.3";
pub const PLUGIN_VERSION: &str = "v1.14.3";

const START_LIMIT: Duration = Duration::from_mins(2);

/// The path at which `cargo xtask velero` stores the program.
pub fn cached() -> PathBuf {
    folder().join("velero")
}

/// The path at which `cargo xtask velero` stores the plugin.
pub fn cached_plugin() -> PathBuf {
    plugins().join("velero-plugin-for-aws")
}

fn folder() -> PathBuf {
    cache::root().join(format!("velero-{VERSION}-{PLUGIN_VERSION}"))
}

/// Velero runs every program in this folder.
fn plugins() -> PathBuf {
    folder().join("plugins")
}

/// The program. On `None` the test returns: see [`skip::unless_given`].
pub fn or_skip() -> Option<PathBuf> {
    let found = Some(cached()).filter(|it| it.is_file() && cached_plugin().is_file());
    skip::unless_given(found, "Velero is not built; cargo xtask velero builds it with Go, once")
}

/// Velero's command line for one cluster, and its server.
#[derive(Debug)]
pub struct Velero {
    server: Option<Process>,
    kubeconfig: PathBuf,
    home: PathBuf,
}

impl Velero {
    /// Installs Velero's kinds. Its files go to `home`.
    #[track_caller]
    pub fn install(kubeconfig: &Path, home: &Path) -> Self {
        let velero =
            Self { server: None, kubeconfig: kubeconfig.to_owned(), home: home.to_owned() };
        velero.ok(&["install", "--crds-only"]);
        velero
    }

    /// Starts the server. The cluster needs the namespace `velero`. The server reads the backups of
    /// its available locations at once, and then only each minute.
    ///
    /// # Panics
    /// If the server does not start.
    #[track_caller]
    pub fn start(&mut self) {
        let mut server = command(&self.kubeconfig, &self.home);
        server.args(["server", "--metrics-address=127.0.0.1:0", "--profiler-address="]);
        server.arg("--plugin-dir").arg(plugins());
        let log = self.home.join("velero.log");
        let server = Process::spawn("velero", server, &log, Leash::Watchdog);
        let server = self.server.insert(server.expect("the program was found"));
        server.wait_log("Starting workers", START_LIMIT);
    }

    /// Runs a command of `velero` and returns its output.
    ///
    /// # Panics
    /// If the command fails.
    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        let output = command(&self.kubeconfig, &self.home).args(args).output();
        let output = output.expect("the program was found");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "velero {args:?}: {text}");
        text
    }
}

impl Drop for Velero {
    fn drop(&mut self) {
        let Some(server) = &self.server else { return };
        if std::thread::panicking() {
            eprintln!("the end of Velero's log:\n{}", server.log_tail(30));
        }
        // Plugins would outlive a killed server. They are in its process group.
        let group = format!("-{}", server.pid());
        let _ = Command::new("kill").args(["-s", "KILL", "--", &group]).output();
    }
}

/// The environment is empty, so that Velero uses neither a proxy nor the user's credentials.
fn command(kubeconfig: &Path, home: &Path) -> Command {
    let mut command = Command::new(cached());
    command.env_clear().envs([("KUBECONFIG", kubeconfig), ("HOME", home), ("TMPDIR", home)]);
    command.envs([("AWS_ACCESS_KEY_ID", "testing"), ("AWS_SECRET_ACCESS_KEY", "testing")]);
    command.env("AWS_EC2_METADATA_DISABLED", "true");
    command
}
