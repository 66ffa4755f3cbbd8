//! The settings of `kogge up` and `kogge hub`, and their start.

use std::{
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::Duration,
};

use tempfile::TempDir;

use super::{Fleet, Hub};
use crate::{
    Api, Process, SOON, kubectl,
    process::Leash,
    programs::{Place, kogge_path},
};

/// The settings of a [`Fleet`] or a [`Hub`].
pub struct Setup {
    /// The arguments beside the port and the data directory.
    pub args: Vec<String>,
    /// 0 stands for a free port. A hub keeps the port of its first start.
    pub port: u16,
    /// The longest wait for the start.
    pub patience: Duration,
    data: PathBuf,
    environment: Vec<(String, OsString)>,
    /// The command line before kogge's own.
    wrapper: Vec<String>,
    place: Option<Arc<dyn Place>>,
    /// The logs of earlier starts.
    earlier_logs: String,
    dir: TempDir,
}

impl Setup {
    pub fn new(args: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        Self {
            args: args.iter().map(|it| (*it).to_owned()).collect(),
            port: 0,
            patience: SOON,
            environment: vec![("PATH".to_owned(), kubectl::path_with_helm())],
            wrapper: Vec::new(),
            place: None,
            earlier_logs: String::new(),
            data: dir.path().join("data"),
            dir,
        }
    }

    #[must_use]
    pub fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.environment.push((name.to_owned(), value.as_ref().to_owned()));
        self
    }

    /// Uses another data directory, which may exist.
    #[must_use]
    pub fn with_data(self, data: &Path) -> Self {
        Self { data: data.to_owned(), ..self }
    }

    /// Starts kogge through a program that executes its last arguments, such as `prlimit`.
    #[must_use]
    pub fn wrapped_in(self, words: &[&str]) -> Self {
        Self { wrapper: words.iter().map(|it| (*it).to_owned()).collect(), ..self }
    }

    /// Runs a line of shell in kogge's process first, such as `ulimit -n 256`.
    #[must_use]
    pub fn after_shell(self, script: &str) -> Self {
        self.wrapped_in(&["/bin/sh", "-c", &format!(r#"{script} && exec "$@""#), "sh"])
    }

    /// Runs kogge in another network namespace.
    #[must_use]
    pub fn at_place(self, place: Arc<dyn Place>) -> Self {
        Self { place: Some(place), ..self }
    }

    /// For a test that runs kubectl. On `None` the test returns.
    #[track_caller]
    pub fn or_skip(args: &[&str]) -> Option<Self> {
        kubectl::or_skip(kubectl::Version::V1_37).map(|_| Self::new(args))
    }

    /// Starts `kogge up`, and waits until the fleet is ready.
    #[track_caller]
    pub fn fleet(mut self) -> Fleet {
        Fleet { process: self.run_fleet(), hub: self.api(), setup: self }
    }

    /// Starts `kogge hub`, and waits until it serves.
    #[track_caller]
    pub fn hub(mut self) -> Hub {
        Hub { process: self.run_hub(), api: self.api(), setup: self }
    }

    /// Starts `kogge up` or `kogge hub` without waiting, for a test of the start itself.
    pub fn spawn(&mut self, verb: &str) -> Process {
        self.earlier_logs = self.logs();
        let command = self.command(verb);
        Process::spawn(verb, command, &self.log_path(), Leash::Watchdog).expect("kogge starts")
    }

    /// Starts a hub that must refuse to run. Returns its output.
    #[track_caller]
    pub fn failing_hub(mut self) -> String {
        let mut hub = self.spawn("hub");
        let status = hub.wait_exit(SOON).expect("a child").expect("the hub ends");
        assert!(!status.success(), "{}", hub.log());
        hub.log()
    }

    /// A directory for the test's own files. It ends with this value.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The data directory.
    pub fn data(&self) -> PathBuf {
        self.data.clone()
    }

    /// The output of all starts so far.
    pub fn logs(&self) -> String {
        let last = fs::read(self.log_path()).unwrap_or_default();
        format!("{}{}", self.earlier_logs, String::from_utf8_lossy(&last))
    }

    #[track_caller]
    pub(super) fn run_fleet(&mut self) -> Process {
        let mut process = self.spawn("up");
        process.wait_log("The fleet is ready", self.patience);
        process
    }

    #[track_caller]
    pub(super) fn run_hub(&mut self) -> Process {
        let mut process = self.spawn("hub");
        process.wait_log("kogge token create", self.patience);
        self.port = self.api().port();
        process
    }

    fn api(&self) -> Api {
        let api = Api::at(self.data().join("kubeconfig"));
        self.place.clone().map_or_else(|| api.clone(), |place| api.from_place(place))
    }

    fn log_path(&self) -> PathBuf {
        self.dir().join("kogge.log")
    }

    fn command(&self, verb: &str) -> Command {
        let start = |program: &Path| match &self.place {
            Some(place) => place.command(program),
            None => Command::new(program),
        };
        let mut command = match self.wrapper.split_first() {
            Some((program, args)) => {
                let mut wrapper = start(Path::new(program));
                wrapper.args(args).arg(kogge_path());
                wrapper
            }
            None => start(&kogge_path()),
        };
        command.arg(verb).arg(format!("--port={}", self.port)).arg("--data-dir").arg(self.data());
        command.args(&self.args).envs(self.environment.iter().map(|(name, value)| (name, value)));
        command
    }
}
