//! Starts a program that runs for long, such as Helm, with the limits and the confinement of
//! kustomize.

use std::{
    ffi::OsString,
    fs::File,
    io,
    path::{Path, PathBuf},
    process::{Child, ExitStatus, Stdio},
    time::Duration,
};

use super::{
    confine::{self, Confinement},
    process::{self, Stopped},
};
use crate::queue::BUILDS;

/// Runs a program until it ends, or until the shell's standard input closes. That happens if the hub
/// is killed. The shell then removes the program's files, which may have secrets.
const WHILE_HUB_RUNS: &str = r#"exec 3<&0
(read -r _ <&3; rm -rf ./*; kill -9 0) &
"$0" "$@" </dev/null 3<&-
status=$?
{ kill $!; wait; } 2>/dev/null
exit $status"#;

pub struct Start {
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// The whole environment.
    pub environment: Vec<(&'static str, OsString)>,
    /// The working directory, and the only one that the program may use.
    pub place: PathBuf,
    /// The only TCP port that it may connect to. `None` for all.
    pub port: Option<u16>,
    /// Gets its standard error. Its output is discarded.
    pub errors: File,
    /// Limits only its CPU time. The caller ends it.
    pub timeout: Duration,
}

/// Runs a program without the network, in the directory `place` and in the turn of the namespace
/// `owner`. Returns its output, or else its errors. Blocks.
pub fn run_offline(
    program: &Path,
    arguments: &[String],
    place: &Path,
    owner: &str,
    timeout: Duration,
) -> Result<String, String> {
    let mut environment = Vec::from(["HOME", "TMPDIR"].map(|it| (it, OsString::from(place))));
    // No server has the port 0. This helps on a machine that cannot limit connections.
    environment.extend(["HTTP_PROXY", "HTTPS_PROXY"].map(|it| (it, "http://127.0.0.1:0".into())));
    environment.extend(std::env::var_os("PATH").map(|it| ("PATH", it)));
    let arguments = arguments.iter().map(OsString::from).collect();
    let confinement = Confinement { place, network: false, port: None, keys: false };
    let _permit = BUILDS.acquire(owner);
    match process::run(program, arguments, environment, &confinement, timeout) {
        Ok(printed) if printed.status.success() => Ok(printed.output),
        Ok(printed) => Err(printed.errors),
        Err(Stopped::NotStarted(error)) => Err(format!("could not start it: {error}")),
        Err(Stopped::Timeout) => Err(format!("it took longer than {} s", timeout.as_secs())),
        Err(Stopped::TooMuchOutput) => {
            Err(format!("it printed more than {} MiB", process::OUTPUT >> 20))
        }
    }
}

/// A running program. Dropping this ends it, and all processes that it started.
pub struct Confined {
    child: Child,
    has_ended: bool,
}

impl Confined {
    /// Blocks for a moment.
    pub fn start(start: Start) -> io::Result<Self> {
        let Start { program, arguments, environment, place, port, errors, timeout } = start;
        let mut command = process::command(process::SHELL.as_ref(), environment, timeout);
        command.args(["-c", WHILE_HUB_RUNS]).arg(&program).args(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(errors);
        let confinement = Confinement { place: &place, network: port.is_none(), port, keys: false };
        let child = confine::spawn(command, &program, &confinement)?.child;
        Ok(Self { child, has_ended: false })
    }

    /// `None` while the program runs.
    pub fn status(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.child.try_wait()?;
        self.has_ended = status.is_some();
        Ok(status)
    }
}

impl Drop for Confined {
    fn drop(&mut self) {
        // Another process may have the ID of one that has ended.
        if !self.has_ended {
            process::end(&mut self.child);
        }
    }
}
