//! Sources beyond a plain commit: includes, submodules, signatures and OCI artifacts.

mod cosign;
mod generators;
mod git;
#[cfg(target_os = "linux")]
mod memory;
mod oci;
mod services;
mod tenants;

use std::{fs, path::Path, process::Command};

use kogge_fetch::archive;
use kogge_testkit::{Process, process::Leash, registry::Server};

use crate::common::{Kubectl, SOON, kogge};

/// A hub without clusters. The objects of the tests are in `kogge-system`.
struct Hub {
    kubectl: Kubectl,
    process: Process,
    dir: tempfile::TempDir,
}

fn config_map(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: default}}\n\
         data: {{a: {value}}}\n"
    )
}

/// Pushes files as the artifact `name`, and returns the fields of an OCIRepository for it.
fn artifact(registry: &Server, name: &str, files: &[(&str, &str)]) -> String {
    let files = files.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec()));
    let layer = archive::write(&files.collect());
    registry.push(name, "latest", ("config", b"{}"), &[("layer", &layer)], &[]);
    format!("url: 'oci://{}/{name}', insecure: true", registry.host())
}

fn start(data: &Path, flags: &[&str]) -> Process {
    start_as(kogge(), data, flags)
}

fn start_as(mut command: Command, data: &Path, flags: &[&str]) -> Process {
    command.args(["hub", "--port", "0", "--data-dir"]).arg(data).args(flags);
    let log = data.with_extension("log");
    drop(fs::remove_file(&log));
    let mut process = Process::spawn("hub", command, &log, Leash::Watchdog).expect("it starts");
    process.wait_log("kogge join", SOON);
    process
}

impl Hub {
    /// `None` without kubectl.
    fn start() -> Option<Self> {
        Self::start_with(&[])
    }

    fn start_with(flags: &[&str]) -> Option<Self> {
        Self::start_as(kogge(), flags)
    }

    fn start_as(command: Command, flags: &[&str]) -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let data = dir.path().join("data");
        let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
        let process = start_as(command, &data, flags);
        let namespace = "apiVersion: v1\nkind: Namespace\nmetadata: {name: kogge-system}";
        kubectl.send("apply", namespace);
        Some(Self { kubectl, process, dir })
    }

    fn restart_without_cache(&mut self) {
        let data = self.dir.path().join("data");
        self.process.kill().expect("it ends");
        fs::remove_dir_all(data.join("hub/git")).expect("the cache exists");
        self.process = start(&data, &[]);
    }

    /// The names of the copies of sources on the hub's disk.
    fn copies(&self) -> Vec<String> {
        let all =
            fs::read_dir(self.dir.path().join("data/hub/git")).into_iter().flatten().flatten();
        all.map(|it| it.file_name().to_string_lossy().into_owned()).collect()
    }

    /// Applies a source. `spec` has the fields other than the interval.
    #[track_caller]
    fn source(&self, kind: &str, name: &str, interval: &str, spec: &str) {
        let object = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: {kind}\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: {interval}, {spec}}}"
        );
        self.kubectl.send("apply", &object);
    }

    /// Applies a Kustomization of the source with its name. Only changes start its attempts.
    #[track_caller]
    fn follow(&self, kind: &str, name: &str) {
        let object = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1h, path: ./deploy, prune: true, \
             sourceRef: {{kind: {kind}, name: {name}}}}}"
        );
        self.kubectl.send("apply", &object);
    }

    /// Waits until `Type=Status Reason message` of one of an object's conditions contains `text`.
    #[track_caller]
    fn reports(&self, object: &str, text: &str) -> String {
        let each =
            "jsonpath={range .status.conditions[*]}{.type}={.status} {.reason} {.message};{end}";
        self.kubectl.wait(&["get", object, "-n", "kogge-system", "-o", each], text)
    }

    #[track_caller]
    fn get(&self, object: &str, path: &str) -> String {
        self.kubectl.line(&format!("get {object} -n kogge-system -o jsonpath={{{path}}}")).ok()
    }

    /// Waits until the ConfigMap `name` has the value.
    #[track_caller]
    fn has(&self, name: &str, value: &str) {
        self.kubectl.shows(
            &format!("get configmap {name} -o jsonpath=<{{.data.a}}>"),
            &format!("<{value}>"),
        );
    }

    /// Deletes a ConfigMap, and waits until its Kustomization has read the source and restored it.
    #[track_caller]
    fn restores(&self, name: &str, value: &str) {
        self.kubectl.line(&format!("delete configmap {name}")).ok();
        self.has(name, value);
    }
}
