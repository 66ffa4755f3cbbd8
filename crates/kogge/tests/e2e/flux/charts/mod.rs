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

use kogge_testkit::{Api, Hub, kubectl::helm_or_skip};

/// The trusted namespace. Its sources may be on this machine.
const NAMESPACE: &str = "kogge-system";

/// A hub without clusters, with the default rights of tenants.
/// A hub whose kubeconfig has the namespace of the sources, and helm.
struct Charted {
    api: Api,
    helm: PathBuf,
    running: Hub,
}

impl Charted {
    /// `None` without kubectl or helm.
    fn start() -> Option<Self> {
        let helm = helm_or_skip()?;
        let running = Hub::or_skip(&[])?;
        let api = running.api.clone();
        api.create(["namespace", NAMESPACE]);
        api.kubectl(["config", "set-context", "--current", "--namespace", NAMESPACE]).ok();
        Some(Self { api, helm, running })
    }

    #[track_caller]
    fn kubectl(&self, line: &str) -> String {
        self.api.kubectl(line.split(' ').collect::<Vec<_>>()).ok()
    }

    /// Applies a source. `object` is `Kind/name`, and `spec` has the fields in flow style.
    #[track_caller]
    fn apply(&self, object: &str, spec: &str) {
        let (kind, name) = object.split_once('/').expect("a kind and a name");
        let text = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: {kind}\nmetadata: {{name: {name}}}\n\
             spec: {{interval: 1h, {spec}}}\n"
        );
        apply(&self.api, &text).expect("it is valid");
    }

    /// Waits until `STATUS REASON: MESSAGE` of the Ready condition contains `text`.
    #[track_caller]
    fn ready(&self, object: &str, text: &str) -> String {
        let path = "jsonpath={range .status.conditions[?(@.type=='Ready')]}\
                    {.status} {.reason}: {.message}{end}";
        self.api.shows(["get", object, "-o", path], text)
    }

    #[track_caller]
    fn status(&self, object: &str, field: &str) -> String {
        self.api.get([object, "-o", &format!("jsonpath={{.status.{field}}}")])
    }

    /// Requests a reconcile as `flux reconcile` does, and waits for it.
    #[track_caller]
    fn reconcile(&self, object: &str) {
        let request = self.status(object, "lastHandledReconcileAt") + "x";
        self.kubectl(&format!(
            "annotate --overwrite {object} reconcile.fluxcd.io/requestedAt={request}"
        ));
        let handled = "jsonpath={.status.lastHandledReconcileAt}";
        self.api.shows(["get", object, "-o", handled], &request);
    }

    /// The hub's copy of a HelmChart's artifact.
    fn archive(&self, name: &str) -> PathBuf {
        let digest = self.status(&format!("helmchart/{name}"), "artifact.digest");
        self.storage().join("HelmChart").join(NAMESPACE).join(name).join(digest.replace(':', "-"))
    }

    fn storage(&self) -> PathBuf {
        self.running.dir().join("data/hub/charts")
    }

    /// Runs helm in the test's directory.
    #[track_caller]
    fn helm(&self, line: &str, path: &Path) -> String {
        let mut command = Command::new(&self.helm);
        command.args(line.split(' ')).arg(path).current_dir(self.running.dir());
        let output = command.env("HOME", self.running.dir()).output().expect("helm runs");
        assert!(
            output.status.success(),
            "helm {line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Packages the chart `web` into the directory `served`, and returns the archive.
    fn package(&self, version: &str) -> Vec<u8> {
        let chart = self.running.dir().join("web");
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
        fs::read(self.running.dir().join(format!("served/web-{version}.tgz"))).expect("packaged")
    }

    fn index(&self) -> Vec<u8> {
        self.helm("repo index", Path::new("served"));
        fs::read(self.running.dir().join("served/index.yaml")).expect("indexed")
    }
}

const TEMPLATE: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Chart.Name }}\n\
                        data: {look: '{{ .Values.size }} {{ .Values.color }}'}\n";

/// Returns the warnings, or the error.
fn apply(api: &Api, text: &str) -> Result<String, String> {
    let printed = api.kubectl_with("apply --server-side", text);
    if printed.is_success { Ok(printed.err) } else { Err(printed.err) }
}
