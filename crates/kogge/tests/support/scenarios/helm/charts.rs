//! The chart in `shop`, a server with its versions, and helm.
#![expect(clippy::unwrap_used, reason = "test helpers")]

use std::{fs, path::PathBuf, process::Command};

use kogge_testkit::{
    Api, Process, SOON, TempDir, has_fields, kubectl::helm_or_skip, process::Leash,
    registry::Server, wait_until,
};

const SHOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/scenarios/helm/shop");

/// A chart repository on this machine. Only `kogge-system` may use such an address.
pub struct Charts {
    pub server: Server,
    pub dir: TempDir,
    helm: PathBuf,
}

impl Charts {
    /// Serves version 1.0.0 as the HelmRepository `kogge-system/NAME`.
    pub fn or_skip(hub: &Api, name: &str) -> Option<Self> {
        let helm = helm_or_skip()?;
        let it = Self { server: Server::start(), dir: tempfile::tempdir().unwrap(), helm };
        it.publish(hub, "1.0.0");
        let repository = format!(
            "apiVersion: v1\nkind: Namespace\nmetadata: {{name: kogge-system}}\n---\n\
             apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{url: '{}', interval: 1h}}",
            it.server.url()
        );
        apply(hub, &repository);
        Some(it)
    }

    /// Adds a version, whose application has the same version.
    pub fn publish(&self, hub: &Api, version: &str) {
        self.add(hub, SHOP, version);
    }

    /// Like `publish`, for the chart in a directory of the same name.
    pub fn add(&self, hub: &Api, chart: &str, version: &str) {
        self.helm(hub, &format!("package {chart} --version {version} --app-version {version}"));
        self.helm(hub, "repo index .");
        let name = format!("{}-{version}.tgz", chart.rsplit('/').next().unwrap());
        for file in [&name, "index.yaml"] {
            self.server.put(&format!("/{file}"), fs::read(self.dir.path().join(file)).unwrap());
        }
    }

    /// Runs helm as the hub's administrator, and returns its output with single spaces.
    #[track_caller]
    pub fn helm(&self, hub: &Api, line: &str) -> String {
        self.output(hub, line).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Like `helm`, with the output as it is.
    #[track_caller]
    pub fn output(&self, hub: &Api, line: &str) -> String {
        let mut command = Command::new(&self.helm);
        command.env_clear().env("HOME", self.dir.path()).env("KUBECONFIG", &hub.kubeconfig);
        let output = command.current_dir(self.dir.path()).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

/// Applies manifests. Several threads may call it at once.
#[track_caller]
pub fn apply(hub: &Api, manifests: &str) {
    hub.kubectl_with("apply --server-side", manifests).ok();
}

/// A namespace, and a policy that places these kinds of the chart on `member1` and `member2`.
pub fn namespace(name: &str, kinds: &[&str]) -> String {
    let selector = |kind: &&str| {
        let version = match *kind {
            "Deployment" => "apps/v1",
            "Job" => "batch/v1",
            _ => "v1",
        };
        format!("{{apiVersion: {version}, kind: {kind}}}")
    };
    let selectors = kinds.iter().map(selector).collect::<Vec<_>>().join(", ");
    format!(
        "apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n---\n\
         apiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
         metadata: {{name: shop, namespace: {name}}}\n\
         spec: {{propagateDeps: true, resourceSelectors: [{selectors}],\n  \
         placement: {{clusterAffinity: {{clusterNames: [member1, member2]}}}}}}\n---\n"
    )
}

pub const ALL_KINDS: [&str; 4] = ["Deployment", "Service", "Job", "Pod"];

/// Waits until the condition `Ready` of a HelmRelease's present spec contains a text. The condition
/// reads `REASON: MESSAGE`.
#[track_caller]
pub fn shows_ready(hub: &Api, namespace: &str, name: &str, text: &str) {
    let ready = |field| format!(r#"{{.status.conditions[?(@.type=="Ready")].{field}}}"#);
    let [observed, reason, message] = ["observedGeneration", "reason", "message"].map(ready);
    let path = format!("{{.metadata.generation}},{observed},{reason}: {message}");
    watch(hub, namespace, &format!("hr/{name}"), &path, |line| {
        let parts: Vec<&str> = line.splitn(3, ',').collect();
        matches!(parts[..], [now, observed, shown] if now == observed && has_fields(shown, text))
    });
}

/// Waits until a JSONPath of an object is `wanted`. `object` is `KIND/NAME` or `KIND`. Many steps
/// wait at once, and a kubectl for each poll would leave Helm no processor.
#[track_caller]
pub fn watch(hub: &Api, namespace: &str, object: &str, path: &str, wanted: impl Fn(&str) -> bool) {
    let (kind, name) = object.split_once('/').unwrap_or((object, ""));
    let mut command = hub.kubectl_command();
    command.args([
        "get",
        kind,
        "-n",
        namespace,
        "--watch",
        &format!(r#"-ojsonpath={path}{{"\n"}}"#),
    ]);
    command.args((!name.is_empty()).then(|| format!("--field-selector=metadata.name={name}")));
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut process = Process::spawn("kubectl", command, log.path(), Leash::Watchdog).unwrap();
    let mut shown = 0;
    // One wait may span several runs of Helm, and those of all steps share the processors.
    wait_until(3 * SOON, &format!("{object} in {namespace} changes as expected"), || {
        let lines = process.log();
        eprint!("{}", &lines[std::mem::replace(&mut shown, lines.len())..]);
        lines.lines().any(&wanted).then_some(())
    });
    process.kill().unwrap();
}
