//! The built binary and kubectl.
#![allow(dead_code, reason = "each test binary uses a part of it")]

use std::{
    env,
    ffi::OsStr,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use kogge_testkit::{
    Process, browser,
    kubectl::{self, Version},
    process::Leash,
    skip, wait_until,
};

/// A time limit that also suffices on a machine that is busy with other tests.
pub const SOON: Duration = Duration::from_mins(1);

/// Returns a command for the binary of this build, or for the file in `KOGGE_BINARY`.
pub fn kogge() -> Command {
    let built = || env!("CARGO_BIN_EXE_kogge").into();
    Command::new(env::var_os("KOGGE_BINARY").unwrap_or_else(built))
}

/// The PATH of a hub that renders and releases: with the tests' own helm and kubectl first.
pub fn path_with_helm() -> std::ffi::OsString {
    let tools = [kubectl::helm(), kubectl::path(Version::V1_37)].into_iter().flatten();
    let first = tools.filter_map(|it| it.parent().map(Path::to_owned));
    let others = env::var_os("PATH").unwrap_or_default();
    env::join_paths(first.chain(env::split_paths(&others))).expect("the parts come from a PATH")
}

/// Starts `kogge up` and waits until the fleet is ready.
pub fn up(dir: &Path) -> Process {
    up_with(dir, &[], &[])
}

/// Like `up`, with more arguments and environment variables.
pub fn up_with(dir: &Path, args: &[&str], environment: &[(&str, &OsStr)]) -> Process {
    let mut command = kogge();
    command.args(["up", "--port", "0", "--data-dir"]).arg(dir).args(args);
    command.envs(environment.iter().copied());
    let log = dir.with_extension("log");
    let mut process =
        Process::spawn("kogge up", command, &log, Leash::Watchdog).expect("kogge starts");
    process.wait_log("The fleet is ready", SOON);
    process
}

/// Runs a script of `tests/console`. Without Chromium it counts as skipped.
pub fn in_browser(script: &str, kubeconfig: Option<&Path>) {
    let command = browser::script(script, Path::new(kogge().get_program()));
    let Some(mut command) = skip::unless_given(command, browser::MISSING) else { return };
    let output = command.envs(kubeconfig.map(|it| ("KUBECONFIG", it))).output().expect("node runs");
    eprintln!("{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
    assert!(output.status.success(), "{script} failed");
}

/// kubectl with a kubeconfig.
pub struct Kubectl {
    pub binary: PathBuf,
    pub kubeconfig: PathBuf,
}

impl Kubectl {
    pub fn or_skip(kubeconfig: PathBuf) -> Option<Self> {
        Some(Self { binary: kubectl::or_skip(Version::V1_37)?, kubeconfig })
    }

    /// Runs kubectl. Returns its output, or its error output if it fails.
    pub fn run(&self, args: &[&str]) -> Result<String, String> {
        let mut command = kubectl::command(&self.binary, &self.kubeconfig);
        let output = command.args(args).output().expect("kubectl was found");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    #[track_caller]
    pub fn ok(&self, args: &[&str]) -> String {
        self.run(args).unwrap_or_else(|output| panic!("kubectl {args:?}: {output}"))
    }

    /// Returns kubectl for a cluster of `kogge up`, without the hub in between.
    pub fn member(&self, name: &str) -> Self {
        let kubeconfig = self.kubeconfig.with_file_name("members").join(name).join("kubeconfig");
        Self { binary: self.binary.clone(), kubeconfig }
    }

    /// Gives a cluster of `kogge up` another address, and allows its token there.
    #[track_caller]
    pub fn move_cluster(&self, name: &str, address: &str) {
        let moved = format!(r#"{{"spec":{{"apiEndpoint":"https://{address}"}}}}"#);
        self.ok(&["patch", "cluster", name, "--type=merge", "-p", &moved]);
        let secret = format!("cluster-{name}");
        self.ok(&["annotate", "secret", &secret, "-n", "kogge-system", "kogge.dev/endpoint-"]);
    }

    /// Returns the output of `kogge why` for an object.
    #[track_caller]
    pub fn why(&self, object: &str, namespace: &str) -> String {
        let mut command = kogge();
        command.args(["why", object, "-n", namespace, "--kubeconfig"]).arg(&self.kubeconfig);
        let output = command.output().expect("kogge runs");
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "kogge why {object}: {stderr}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Waits until the output of a command contains `text`. Returns the output.
    #[track_caller]
    pub fn wait(&self, args: &[&str], text: &str) -> String {
        wait_until(SOON, &format!("kubectl {args:?} prints {text:?}"), || {
            self.run(args).ok().filter(|it| it.contains(text))
        })
    }

    /// Waits until an object does not exist.
    #[track_caller]
    pub fn wait_gone(&self, args: &[&str]) {
        wait_until(SOON, &format!("kubectl {args:?} finds nothing"), || {
            self.run(args).err().filter(|it| it.contains("NotFound"))
        });
    }
}
