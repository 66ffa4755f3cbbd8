//! The content of the repository, in Flux's usual layout, and the objects that users apply.
//!
//! Instances: the directory `cluster` has a source and an owner for each of the [`DIRECTORIES`]. Each
//! of `v1` and `v2` is a version of one add-on. Templates: each of the [`STORES`] has an owner that
//! runs for the fleet.

use kogge_rig::instances::{claim, config_map, definition, kustomization, namespace, policy};

use super::{
    host::Way,
    traffic::{self, KIOSK},
};

pub const DIRECTORIES: [&str; 2] = ["left", "right"];
pub const STORES: [&str; 2] = ["front", "back"];
pub const TRACKS: [&str; 2] = ["v1", "v2"];
/// The files that move between the directories.
const FILES: [&str; 3] = ["data", "settings", "namespace"];

/// The start of the names of the PVCs that are named after their owner.
pub const OWN_CLAIM: &str = "named-after-";

/// The kinds of the custom resources.
pub const INSTANCE_KIND: &str = "Database";
pub const TEMPLATE_KIND: &str = "Ledger";

pub const NODE_AUTOSCALER: &str = "{apiVersion: autoscaling/v1beta2, kind: ClusterAutoscaler, \
    metadata: {name: nodes}, spec: {scaleDownUnneededTime: 10s}}";

pub const STAGES: &str = "apiVersion: kogge.dev/v1alpha1
kind: ClusterStagedRollout
metadata: {name: all}
spec:
  resourceSelectors:
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}
  - {apiVersion: apps/v1, kind: Deployment, namespace: store}
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}}
  - {name: production, approval: true}";

const POD_AUTOSCALER: &str = "---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: worker, namespace: default}
spec: {minReplicas: 3, maxReplicas: 4, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}}
";

/// The parts that can leave Git.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Claims,
    Autoscaler,
    Namespace,
    /// Settings of the root and of its source, as `flux bootstrap` writes them.
    Bootstrap,
}

pub struct Content {
    pub version: usize,
    /// For each directory, the number in the name of its owner.
    pub names: [usize; 2],
    /// For each of the [`FILES`], the index of its directory.
    pub places: [usize; 3],
    /// The index of the store that has the templates' data, and their CRD.
    pub store: usize,
    parts: Vec<Part>,
}

impl Content {
    pub fn first() -> Self {
        let parts = vec![Part::Claims, Part::Namespace];
        Self { version: 0, names: [0; 2], places: [0; 3], store: 1, parts }
    }

    pub fn has(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }

    pub fn toggle(&mut self, part: Part) {
        if self.has(part) {
            self.parts.retain(|it| *it != part);
        } else {
            self.parts.push(part);
        }
    }

    fn only_with(&self, part: Part, text: String) -> String {
        if self.has(part) { text } else { String::new() }
    }

    /// Returns the text of each path. `source` is the GitRepository `apps`.
    pub fn files(&self, way: Way, source: &str) -> Vec<(String, String)> {
        let mut files = Vec::new();
        let mut owners = self.bootstrap(source) + source;
        for (at, directory) in DIRECTORIES.into_iter().enumerate() {
            let name = format!("{directory}-{}", self.names[at]);
            let (value, usage) = match way {
                Way::Rig => (format!("postBuild: {{substitute: {{owner: {name}}}}}"), "${owner}"),
                Way::Helm => (format!("values: {{owner: {name}}}"), "{{ .Values.owner }}"),
            };
            // A rename also changes a value, and with it the name of a PVC.
            owners += &owner(way, &name, "apps", directory)
                .replace("interval: 10m", &format!("interval: 10m, {value}"));
            let own_claim = claim("default", &format!("'{OWN_CLAIM}{usage}'"));
            files.extend(directory_of(way, directory, self.objects_of(at) + &own_claim));
        }
        files.push(("cluster/all.yaml".to_owned(), owners));
        for track in TRACKS {
            let map = config_map("default", "track", track);
            let objects = map
                .replace("\ndata: {", &format!("\ndata: {{version: '{}', ", self.version))
                + &claim("default", "cache")
                + &config_map("default", &format!("only-{track}"), 0);
            files.extend(directory_of(way, track, objects));
        }
        for (at, store) in STORES.into_iter().enumerate() {
            files.push((format!("{store}/all.yaml"), self.templates_of(at)));
        }
        for app in ["tool", "kept"] {
            files.extend(directory_of(way, app, claim("default", app)));
        }
        files.extend(super::guests::files(self.version));
        files.push((format!("{KIOSK}/all.yaml"), traffic::manifests(KIOSK)));
        files
    }

    /// The definition of the root. With its settings, the root reads a variant of its source.
    fn bootstrap(&self, source: &str) -> String {
        let filter = self.only_with(Part::Bootstrap, "ignore: /README, ".to_owned());
        let variables =
            self.only_with(Part::Bootstrap, "postBuild: {substitute: {A: b}}".to_owned());
        source.replace("name: apps", "name: fleet").replace("ref:", &format!("{filter}ref:"))
            + &kustomization("flux-system", "fleet", "cluster", &variables)
    }

    fn objects_of(&self, directory: usize) -> String {
        // An empty render deletes nothing, and so would hide a fault.
        let mut objects = config_map("default", DIRECTORIES[directory], 0);
        for (file, _) in FILES.into_iter().zip(self.places).filter(|it| it.1 == directory) {
            objects += &match file {
                "data" => data("shop", "data", INSTANCE_KIND),
                "settings" => config_map("shop", "settings", self.version),
                _ => self.only_with(Part::Namespace, namespace("shop")),
            };
        }
        // Helm cannot install a kind together with its objects, so the CRD starts in the other directory.
        if directory != self.places[1] {
            objects += &definition(INSTANCE_KIND, "size");
        }
        if directory == 0 {
            objects += &self.only_with(Part::Claims, data("default", "extra", INSTANCE_KIND));
            objects += &self.only_with(Part::Autoscaler, POD_AUTOSCALER.to_owned());
            objects += &deployment("default", "worker", 0);
        }
        objects
    }

    fn templates_of(&self, store: usize) -> String {
        let mut objects = config_map("store", STORES[store], 0);
        if store == self.store {
            objects += &definition(TEMPLATE_KIND, "size");
            objects += &data("store", "files", TEMPLATE_KIND);
        }
        if store == 0 {
            objects += &config_map("store", "config", self.version);
            objects += &deployment("store", "web", self.version);
            objects += &job(&format!("migrate-{}", self.version));
            objects += &self.only_with(Part::Claims, data("store", "scratch", TEMPLATE_KIND));
        }
        objects
    }
}

fn directory_of(way: Way, name: &str, objects: String) -> Vec<(String, String)> {
    if way == Way::Rig {
        return vec![(format!("{name}/all.yaml"), objects)];
    }
    let chart = format!("{{apiVersion: v2, name: {}, version: 1.0.0}}", release_of(name));
    vec![(format!("{name}/Chart.yaml"), chart), (format!("{name}/templates/all.yaml"), objects)]
}

fn release_of(directory: &str) -> &str {
    if TRACKS.contains(&directory) { "addon" } else { directory }
}

/// A Kustomization or a HelmRelease for a directory.
pub fn owner(way: Way, name: &str, source: &str, directory: &str) -> String {
    if way == Way::Rig {
        return kustomization(name, source, directory, "");
    }
    let release = release_of(directory);
    format!(
        "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {name}, namespace: kogge-system}}
spec: {{interval: 10m, releaseName: {release}, targetNamespace: default, storageNamespace: default,
  install: {{disableWait: true, remediation: {{retries: -1}}}},
  upgrade: {{disableWait: true, remediation: {{retries: -1}}}},
  chart: {{spec: {{chart: {directory}, reconcileStrategy: Revision,
  sourceRef: {{kind: GitRepository, name: {source}}}}}}}}}
"
    )
}

/// The policy and the parent of the directory `tool`, or of `kept`, whose objects outlive them.
pub fn app(way: Way, name: &str) -> [String; 2] {
    let more = if name == "kept" { "preserveResourcesOnDeletion: true" } else { "" };
    [policy(name, "", more), owner(way, name, "fleet", name)]
}

/// Divides the replicas of `web` among these clusters.
pub fn placement(clusters: &[&str]) -> String {
    format!(
        "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: web, namespace: store}}
spec:
  resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment}}]
  placement:
    clusterAffinity: {{clusterNames: {clusters:?}}}
    replicaScheduling: {{replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}
"
    )
}

pub fn deployment(namespace: &str, name: &str, version: usize) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{containers: [{{name: app, image: 'app:{version}', resources: {{requests: {{cpu: 100m}}}}}}]}}
"
    )
}

/// Data in each form, under one name: a PVC, a custom resource, and a StatefulSet that takes its own
/// PVC with it.
fn data(namespace: &str, name: &str, kind: &str) -> String {
    let metadata = format!("{{name: {name}, namespace: {namespace}}}");
    claim(namespace, name)
        + &format!(
            "---
{{apiVersion: example.com/v1, kind: {kind}, metadata: {metadata}, spec: {{size: 1}}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {metadata}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: db, image: db}}]}}}}
  persistentVolumeClaimRetentionPolicy: {{whenDeleted: Delete, whenScaled: Delete}}
  volumeClaimTemplates:
  - {{metadata: {{name: of}}, spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}
"
        )
}

/// A Job that reads the ConfigMap `config`.
pub fn job(name: &str) -> String {
    format!(
        "---
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}, namespace: store}}
spec: {{template: {{spec: {{restartPolicy: Never,
  containers: [{{name: job, image: job, envFrom: [{{configMapRef: {{name: config}}}}]}}]}}}}}}
"
    )
}
