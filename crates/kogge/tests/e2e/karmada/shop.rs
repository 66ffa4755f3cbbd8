//! A fleet of `kogge up` with the namespace `shop`.

use kogge_testkit::{Process, manifests::NAMESPACE};
use tempfile::TempDir;

use crate::common::{Kubectl, up};

pub struct Shop {
    pub hub: Kubectl,
    running: Option<Process>,
    dir: TempDir,
}

impl Shop {
    pub fn or_skip() -> Option<Self> {
        let dir = tempfile::tempdir().expect("temp dir");
        let hub = Kubectl::or_skip(dir.path().join("fleet/kubeconfig"))?;
        let mut shop = Self { hub, running: None, dir };
        shop.restart();
        shop.hub.send("apply", NAMESPACE);
        Some(shop)
    }

    pub fn restart(&mut self) {
        drop(self.running.take());
        self.running = Some(up(&self.dir.path().join("fleet")));
    }

    /// Waits until the Deployment `web` has so many replicas on a cluster.
    #[track_caller]
    pub fn runs(&self, cluster: &str, replicas: u32) {
        let line = "-n shop get deploy web -o jsonpath=<{.spec.replicas}>";
        self.hub.member(cluster).shows(line, &format!("<{replicas}>"));
    }

    /// Waits until the binding of `web` contains a text.
    #[track_caller]
    pub fn reports(&self, text: &str) {
        self.hub.shows("-n shop get resourcebinding web-deployment -o yaml", text);
    }

    /// The uid and generation of objects on a cluster, once the cluster has received all earlier
    /// works.
    pub fn versions(&self, cluster: &str, objects: &str) -> String {
        let member = self.hub.member(cluster);
        self.hub.line("create configmap marker").ok();
        member.shows("get configmaps", "marker");
        self.hub.line("delete configmap marker").ok();
        member.wait_gone(&["get", "configmap", "marker"]);
        member.line(&format!("-n shop get {objects} -o jsonpath={{..uid}},{{..generation}}")).ok()
    }
}

/// An OverridePolicy that sets the replicas of `web`.
pub fn replicas_override(replicas: u32) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {{name: size, namespace: shop}}
spec:
  resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment, name: web}}]
  overriders: {{plaintext: [{{operator: replace, path: /spec/replicas, value: {replicas}}}]}}
"
    )
}

/// The first block of code in a text that starts with `start`, without its language.
pub fn block<'a>(text: &'a str, start: &str) -> &'a str {
    let block = text.split("```").find(|it| it.starts_with(start));
    block.and_then(|it| it.split_once('\n')).expect("a block").1
}
