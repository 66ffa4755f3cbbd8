//! A fleet with the namespace `shop`.

use kogge_rig::Rig;
use kogge_testkit::kubectl::{self, Version};
use kogge_testkit::{Api, Fleet, manifests::NAMESPACE};

pub struct Shop<R = Rig> {
    pub hub: Api,
    pub running: R,
}

impl Shop {
    /// Like `start`, for a test that runs kubectl.
    pub fn or_skip() -> Option<Self> {
        kubectl::or_skip(Version::V1_37).map(|_| Self::start())
    }

    pub fn start() -> Self {
        let rig = Rig::up(3);
        rig.hub().apply(NAMESPACE);
        Self { hub: rig.hub(), running: rig }
    }
}

impl Shop<Fleet> {
    /// The real process, for races between threads. The rig has only one.
    pub fn with_threads() -> Option<Self> {
        let fleet = Fleet::or_skip(&[])?;
        fleet.hub.apply(NAMESPACE);
        Some(Self { hub: fleet.hub.clone(), running: fleet })
    }
}

impl<R> Shop<R> {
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
        self.hub.create("configmap marker");
        member.shows("get configmaps", "marker");
        self.hub.delete("configmap marker");
        member.wait_gone(["get", "configmap", "marker"]);
        member.get(format!("-n shop {objects} -o jsonpath={{..uid}},{{..generation}}"))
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
