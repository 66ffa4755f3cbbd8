//! HelmRepository and HelmChart with archives and indexes that `helm` has made, and stored
//! definitions of Flux's kinds.

mod definitions;
mod git;
mod repositories;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::{Process, kubectl, process::Leash, skip};

use crate::common::{Kubectl, SOON, kogge};

/// The trusted namespace. Its sources may be on this machine.
const NAMESPACE: &str = "kogge-system";

/// A hub without clusters, with the default rights of tenants.
struct Hub {
    kubectl: Kubectl,
    helm: PathBuf,
    _process: Process,
    dir: tempfile::TempDir,
}

impl Hub {
    /// `None` without kubectl or helm.
    fn start() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let data = dir.path().join("data");
        let kubectl = Kubectl::or_skip(data.join("kubeconfig"))?;
        let helm = skip::unless(kubectl::helm(), "helm is missing")?;
        let mut command = kogge();
        command.args(["hub", "--port", "0", "--data-dir"]).arg(&data);
        let log = dir.path().join("hub.log");
        let mut process = Process::spawn("hub", command, &log, Leash::Watchdog).expect("it starts");
        process.wait_log("kogge join", SOON);
        kubectl.ok(&["create", "namespace", NAMESPACE]);
        kubectl.ok(&["config", "set-context", "--current", "--namespace", NAMESPACE]);
        Some(Self { kubectl, helm, _process: process, dir })
    }

    #[track_caller]
    fn kubectl(&self, line: &str) -> String {
        self.kubectl.ok(&line.split(' ').collect::<Vec<_>>())
    }

    /// Applies a source. `object` is `Kind/name`, and `spec` has the fields in flow style.
    #[track_caller]
    fn apply(&self, object: &str, spec: &str) {
        let (kind, name) = object.split_once('/').expect("a kind and a name");
        let text = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: {kind}\nmetadata: {{name: {name}}}\n\
             spec: {{interval: 1h, {spec}}}\n"
        );
        apply(&self.kubectl, &text).expect("it is valid");
    }

    /// Waits until `STATUS REASON: MESSAGE` of the Ready condition contains `text`.
    #[track_caller]
    fn ready(&self, object: &str, text: &str) -> String {
        let path = "jsonpath={range .status.conditions[?(@.type=='Ready')]}\
                    {.status} {.reason}: {.message}{end}";
        self.kubectl.wait(&["get", object, "-o", path], text)
    }

    #[track_caller]
    fn status(&self, object: &str, field: &str) -> String {
        self.kubectl.ok(&["get", object, "-o", &format!("jsonpath={{.status.{field}}}")])
    }

    /// Requests a reconcile as `flux reconcile` does, and waits for it.
    #[track_caller]
    fn reconcile(&self, object: &str) {
        let request = self.status(object, "lastHandledReconcileAt") + "x";
        self.kubectl(&format!(
            "annotate --overwrite {object} reconcile.fluxcd.io/requestedAt={request}"
        ));
        let handled = "jsonpath={.status.lastHandledReconcileAt}";
        self.kubectl.wait(&["get", object, "-o", handled], &request);
    }

    /// The hub's copy of a HelmChart's artifact.
    fn archive(&self, name: &str) -> PathBuf {
        let digest = self.status(&format!("helmchart/{name}"), "artifact.digest");
        self.storage().join("HelmChart").join(NAMESPACE).join(name).join(digest.replace(':', "-"))
    }

    fn storage(&self) -> PathBuf {
        self.dir.path().join("data/hub/charts")
    }

    /// Runs helm in the test's directory.
    #[track_caller]
    fn helm(&self, line: &str, path: &Path) -> String {
        let mut command = Command::new(&self.helm);
        command.args(line.split(' ')).arg(path).current_dir(self.dir.path());
        let output = command.env("HOME", self.dir.path()).output().expect("helm runs");
        assert!(
            output.status.success(),
            "helm {line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Packages the chart `web` into the directory `served`, and returns the archive.
    fn package(&self, version: &str) -> Vec<u8> {
        let chart = self.dir.path().join("web");
        fs::create_dir_all(chart.join("templates")).expect("created");
        for (path, text) in [
            ("Chart.yaml", "apiVersion: v2\nname: web\nversion: 0.0.0\n"),
            ("values.yaml", "color: blue\nsize: small\n"),
            ("values-prod.yaml", "size: large\n"),
            ("templates/map.yaml", TEMPLATE),
        ] {
            fs::write(chart.join(path), text).expect("written");
        }
        self.helm(&format!("package --destination served --version {version}"), &chart);
        fs::read(self.dir.path().join(format!("served/web-{version}.tgz"))).expect("packaged")
    }

    fn index(&self) -> Vec<u8> {
        self.helm("repo index", Path::new("served"));
        fs::read(self.dir.path().join("served/index.yaml")).expect("indexed")
    }
}

const TEMPLATE: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Chart.Name }}\n\
                        data: {look: '{{ .Values.size }} {{ .Values.color }}'}\n";

/// Returns the warnings, or the error.
fn apply(kubectl: &Kubectl, text: &str) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().expect("temp file");
    fs::write(file.path(), text).expect("written");
    let mut command = kubectl::command(&kubectl.binary, &kubectl.kubeconfig);
    let output = command.args(["apply", "--server-side", "-f"]).arg(file.path()).output();
    let output = output.expect("kubectl runs");
    let printed = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(printed) } else { Err(printed) }
}
