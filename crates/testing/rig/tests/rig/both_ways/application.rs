//! One application in Git, as people write it, and the two owners that deliver it.

use kogge_rig::instances::{claim, config_map, kustomization, namespace, policy, secret};

use crate::mixed_histories::host::Way;

/// The two ways to a cluster. Each is also the namespace of its copy of the application.
pub const NAMESPACES: [&str; 2] = ["templates", "instances"];
pub const REPLICAS: i64 = 4;

const SERVICE_TYPES: [&str; 3] = ["ClusterIP", "NodePort", "LoadBalancer"];
const STRATEGIES: [&str; 3] =
    ["", "strategy: {type: Recreate}", "strategy: {rollingUpdate: {maxSurge: 2}}"];

/// The parts that can leave Git.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// An HPA, for which the Deployment gives up its `replicas`, as in a chart from `helm create`.
    Autoscaler,
    /// The variable `DEBUG`.
    Variable,
    /// A second value of `LEVEL`, as charts get it from `extraEnv`.
    RepeatedVariable,
    /// A PVC that no pod mounts.
    UnusedClaim,
    /// A PVC and a Secret with Argo CD's marks.
    Protected,
    StatefulSet,
}

pub struct Application {
    /// Each commit has a new one.
    pub version: usize,
    /// The number in the names of the owners, of the PVC `data-N` and of its Secret.
    pub name: usize,
    pub service_type: usize,
    pub strategy: usize,
    pub migration: usize,
    parts: Vec<Part>,
}

impl Application {
    pub fn first() -> Self {
        let parts = vec![Part::Variable, Part::Protected, Part::StatefulSet];
        Self { version: 0, name: 0, service_type: 0, strategy: 0, migration: 0, parts }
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

    fn only_with(&self, part: Part, text: &str) -> String {
        if self.has(part) { text.to_owned() } else { String::new() }
    }

    pub fn owner_name(&self, namespace: &str) -> String {
        format!("{namespace}-{}", self.name)
    }

    /// The text of each path in the repository.
    pub fn files(&self, way: Way) -> Vec<(String, String)> {
        let mut files = Vec::new();
        let mut owners = policy(&self.owner_name("instances"), "clusterNames: [member1]", "");
        for name in NAMESPACES {
            owners += &self.owner(way, name);
            let directory = format!("{name}/{}", self.name);
            if way == Way::Helm {
                let chart = "{apiVersion: v2, name: shop, version: 1.0.0}".to_owned();
                files.push((format!("{directory}/Chart.yaml"), chart));
            }
            files.push((format!("{directory}/templates/all.yaml"), self.objects(name)));
        }
        files.push(("owners/all.yaml".to_owned(), owners));
        files
    }

    /// A release has no `releaseName`, so a rename makes a new one.
    fn owner(&self, way: Way, namespace: &str) -> String {
        let name = self.owner_name(namespace);
        let directory = format!("{namespace}/{}", self.name);
        if way == Way::Rig {
            return kustomization(&name, "shop", &directory, "");
        }
        format!(
            "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {name}, namespace: kogge-system}}
spec: {{interval: 10m, targetNamespace: {namespace}, storageNamespace: {namespace},
  values: {{name: {number}}}, install: {{disableWait: true}}, upgrade: {{disableWait: true}},
  chart: {{spec: {{chart: {directory}, reconcileStrategy: Revision,
  sourceRef: {{kind: GitRepository, name: shop}}}}}}}}
",
            number = self.name
        )
    }

    pub fn objects(&self, namespace: &str) -> String {
        let protected = |object: String, option: &str| {
            let mark = format!("annotations: {{argocd.argoproj.io/sync-options: {option}}}, name:");
            object.replace("metadata: {name:", &format!("metadata: {{{mark}"))
        };
        let archive = protected(claim(namespace, "archive"), "Prune=false")
            + &protected(secret(namespace, "archive", "key"), "Delete=false");
        [
            config_map(namespace, "version", self.version),
            claim(namespace, &format!("data-{}", self.name)),
            secret(namespace, &format!("password-{}", self.name), "secret"),
            self.deployment(namespace),
            self.service(namespace),
            self.job(namespace),
            account(namespace),
            self.only_with(Part::Autoscaler, &autoscaler(namespace)),
            self.only_with(Part::UnusedClaim, &claim(namespace, "unused")),
            self.only_with(Part::Protected, &archive),
            self.only_with(Part::StatefulSet, &stateful_set(namespace)),
            self.database(namespace),
        ]
        .concat()
    }

    pub fn deployment(&self, namespace: &str) -> String {
        let replicas = if self.has(Part::Autoscaler) {
            String::new()
        } else {
            format!("replicas: {REPLICAS}")
        };
        let strategy = STRATEGIES[self.strategy % STRATEGIES.len()];
        let debug = self.only_with(Part::Variable, "{name: DEBUG, value: '1'},");
        let repeated = self.only_with(Part::RepeatedVariable, "{name: LEVEL, value: warn},");
        format!(
            "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: {namespace}}}
spec:
  {replicas}
  {strategy}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: web, image: web, env: [{{name: LEVEL, value: info}}, {debug} {repeated}]}}]
"
        )
    }

    /// The only user of the PVC `data-N`.
    fn database(&self, namespace: &str) -> String {
        let number = self.name;
        format!(
            "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: db-{number}, namespace: {namespace}}}
spec:
  selector: {{matchLabels: {{app: db-{number}}}}}
  template:
    metadata: {{labels: {{app: db-{number}}}}}
    spec:
      volumes: [{{name: data, persistentVolumeClaim: {{claimName: data-{number}}}}}]
      containers: [{{name: db, image: db, envFrom: [{{secretRef: {{name: password-{number}}}}}]}}]
"
        )
    }

    fn service(&self, namespace: &str) -> String {
        let kind = SERVICE_TYPES[self.service_type % SERVICE_TYPES.len()];
        format!(
            "---
apiVersion: v1
kind: Service
metadata: {{name: web, namespace: {namespace}}}
spec: {{type: {kind}, selector: {{app: web}}, ports: [{{name: http, port: 80}}]}}
"
        )
    }

    fn job(&self, namespace: &str) -> String {
        format!(
            "---
apiVersion: batch/v1
kind: Job
metadata: {{name: migrate-{}-{}, namespace: {namespace}}}
spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: job, image: job}}]}}}}}}
",
            self.name, self.migration
        )
    }
}

/// The namespace of the templates, with a policy that takes running objects over.
pub fn placement() -> String {
    namespace("templates")
        .replace("name:", "annotations: {kogge.dev/allow-overwrite: 'true'}, name:")
        + "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: templates}
spec:
  resourceSelectors: [{apiVersion: '*', kind: '*'}]
  conflictResolution: Overwrite
  placement: {clusterAffinity: {clusterNames: [member1]}}
"
}

fn account(namespace: &str) -> String {
    format!(
        "---
apiVersion: v1
kind: ServiceAccount
metadata: {{name: web, namespace: {namespace}}}
imagePullSecrets: [{{name: registry}}]
"
    )
}

fn autoscaler(namespace: &str) -> String {
    format!(
        "---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {{name: web, namespace: {namespace}}}
spec: {{minReplicas: 2, maxReplicas: 10, scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: web}}}}
"
    )
}

fn stateful_set(namespace: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: queue, namespace: {namespace}}}
spec:
  selector: {{matchLabels: {{app: queue}}}}
  template: {{metadata: {{labels: {{app: queue}}}}, spec: {{containers: [{{name: queue, image: queue}}]}}}}
  volumeClaimTemplates:
  - {{metadata: {{name: of}}, spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}
"
    )
}
