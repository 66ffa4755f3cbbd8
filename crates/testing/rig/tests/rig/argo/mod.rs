//! Argo CD's Applications on a hub that runs them.

mod applications;
mod children;
mod deletions;
mod fleet;
mod histories;
mod projects;
mod render;
mod sets;
mod sync;

use kogge_rig::{Repository, Rig, instances::namespace};
use kogge_testkit::Api;

const KINDS: &str = include_str!("../../../../../../deploy/manifests/argocd-kinds.yaml");

pub const AUTOMATED: &str = "syncPolicy: {automated: {prune: true, selfHeal: true}}";
pub const CASCADE: &str = "finalizers: [resources-finalizer.argocd.argoproj.io]";

/// Two clusters, of which Argo CD ran on the first, and one repository.
pub struct Argo {
    pub rig: Rig,
    pub hub: Api,
    pub repository: Repository,
}

impl Argo {
    pub fn with(files: &[(&str, String)]) -> Self {
        Self::on(Rig::up(2), files)
    }

    pub fn on(rig: Rig, files: &[(&str, String)]) -> Self {
        let hub = rig.hub();
        hub.apply(KINDS);
        hub.apply(namespace("argocd"));
        hub.annotate("cluster member1", "kogge.dev/known-as=in-cluster");
        hub.shows(
            "get crd applicationsets.argoproj.io -o jsonpath={.status.conditions[*].type}",
            "Established",
        );
        Self { rig, hub, repository: Repository::with(files) }
    }

    /// An Application for the directory `path`, which syncs automatically and deletes its objects.
    pub fn application(&self, name: &str, path: &str, cluster: &str) -> String {
        format!(
            "---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {{name: {name}, namespace: argocd, {CASCADE}}}
spec:
  project: default
  source: {{repoURL: '{}', path: {path}, targetRevision: main}}
  destination: {{name: {cluster}, namespace: default}}
  {AUTOMATED}
",
            self.repository.url()
        )
    }

    /// Commits files, and lets the hub fetch them.
    pub fn commit(&self, files: &[(&str, String)]) {
        self.repository.commit(files);
        self.rig.pass_seconds(200);
    }

    /// Waits for a text in the columns and the conditions of an Application.
    #[track_caller]
    pub fn shows(&self, name: &str, text: &str) {
        let format = "jsonpath={.status.sync.status} {.status.health.status} {.status.conditions[*].message}";
        self.hub.shows(["get", "application", name, "-n", "argocd", "-o", format], text);
    }

    /// The uid of an object on a cluster, with the time of its deletion.
    #[track_caller]
    pub fn uid(&self, cluster: &str, object: &str) -> String {
        let format = "jsonpath={.metadata.uid}{.metadata.deletionTimestamp}";
        self.rig.cluster(cluster).get(format!("{object} -o {format}"))
    }
}
