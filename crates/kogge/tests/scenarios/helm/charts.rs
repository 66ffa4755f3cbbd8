//! The chart in `shop`, a server with its versions, and helm.
#![expect(clippy::unwrap_used, reason = "test helpers")]

use std::{fs, path::PathBuf, process::Command};

use kogge_client::object;
use kogge_testkit::{TempDir, kubectl, registry::Server, skip, wait_until};
use serde_json::Value;

use crate::common::{Kubectl, SOON};

const SHOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scenarios/helm/shop");

/// A chart repository on this machine. Only `kogge-system` may use such an address.
pub struct Charts {
    pub server: Server,
    pub dir: TempDir,
    helm: PathBuf,
}

impl Charts {
    /// Serves version 1.0.0 as the HelmRepository `kogge-system/NAME`.
    pub fn or_skip(hub: &Kubectl, name: &str) -> Option<Self> {
        let helm = skip::unless(kubectl::helm(), "helm is missing; cargo xtask tools fetches it")?;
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
    pub fn publish(&self, hub: &Kubectl, version: &str) {
        self.add(hub, SHOP, version);
    }

    /// Like `publish`, for the chart in a directory of the same name.
    pub fn add(&self, hub: &Kubectl, chart: &str, version: &str) {
        self.helm(hub, &format!("package {chart} --version {version} --app-version {version}"));
        self.helm(hub, "repo index .");
        let name = format!("{}-{version}.tgz", chart.rsplit('/').next().unwrap());
        for file in [&name, "index.yaml"] {
            self.server.put(&format!("/{file}"), fs::read(self.dir.path().join(file)).unwrap());
        }
    }

    /// Runs helm as the hub's administrator, and returns its output with single spaces.
    #[track_caller]
    pub fn helm(&self, hub: &Kubectl, line: &str) -> String {
        let mut command = Command::new(&self.helm);
        command.env_clear().env("HOME", self.dir.path()).env("KUBECONFIG", &hub.kubeconfig);
        let output = command.current_dir(self.dir.path()).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

/// Applies manifests. Several threads may call it at once.
#[track_caller]
pub fn apply(hub: &Kubectl, manifests: &str) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, manifests).unwrap();
    hub.line(&format!("apply --server-side -f {}", file.path().display())).ok();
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
/// reads `REASON: MESSAGE`. `release` is `-n NAMESPACE NAME`.
#[track_caller]
pub fn shows_ready(hub: &Kubectl, release: &str, text: &str) {
    let mut last = String::new();
    wait_until(SOON, &format!("{release} shows {text:?}"), || {
        let it: Value =
            serde_json::from_str(&hub.line(&format!("get hr {release} -o json")).ok()).ok()?;
        let ready = object::condition(&it, "Ready")?;
        let shown =
            format!("{}: {}", object::text(ready, "/reason"), object::text(ready, "/message"));
        if shown != last {
            eprintln!("{release}: {shown}");
            last.clone_from(&shown);
        }
        (ready["observedGeneration"] == it["metadata"]["generation"] && shown.contains(text))
            .then_some(())
    });
}
