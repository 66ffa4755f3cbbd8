//! Runs kubectl and `kogge` against a server.

use std::{fmt::Display, fs, path::Path, process::Command};

use super::Api;
use crate::{
    kubectl,
    programs::{Printed, Words, kogge_path},
};

impl Api {
    #[track_caller]
    pub fn kubectl(&self, line: impl Words) -> Printed {
        self.output(self.kubectl_command().args(line.words()))
    }

    /// Runs kubectl with a verb, such as `apply`, on a file with these manifests.
    #[track_caller]
    pub fn kubectl_with(&self, verb: &str, manifests: impl Display) -> Printed {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().expect("a temporary file");
        fs::write(&file, manifests.to_string()).expect("written");
        self.output(self.kubectl_command().args(verb.words()).arg("-f").arg(file.path()))
    }

    pub fn kubectl_command(&self) -> Command {
        kubectl::configure(self.command(&self.kubectl_binary), &self.kubeconfig)
    }

    /// Runs `kogge` in the directory of the kubeconfig.
    #[track_caller]
    pub fn kogge(&self, line: impl Words) -> Printed {
        self.output(self.kogge_command().args(line.words()))
    }

    #[track_caller]
    pub fn kogge_command(&self) -> Command {
        let mut command = self.command(&kogge_path());
        assert!(self.kubeconfig.exists(), "kogge would use the user's own kubeconfig");
        command.current_dir(self.kubeconfig.parent().expect("a file is in a directory"));
        command.env("KUBECONFIG", &self.kubeconfig).env("PATH", kubectl::path_with_helm());
        command
    }

    /// Returns the output of `kogge why` for an object.
    #[track_caller]
    pub fn why(&self, object: &str, namespace: &str) -> String {
        self.kogge(["why", object, "-n", namespace]).ok()
    }

    /// Runs a command of `kubectl_command` or `kogge_command`. A rig answers only during this call.
    #[track_caller]
    pub fn output(&self, command: &mut Command) -> Printed {
        self.beside(|| Printed::of(command))
    }

    /// Runs `work`, which waits for a program that uses this server. A rig answers meanwhile.
    pub fn beside<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        match &self.in_process {
            Some(in_process) => in_process.time.beside(work),
            None => work(),
        }
    }

    fn command(&self, program: &Path) -> Command {
        self.place.as_ref().map_or_else(|| Command::new(program), |place| place.command(program))
    }
}
