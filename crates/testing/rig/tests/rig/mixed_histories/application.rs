//! An application with a main and a spare cluster, which has to move as one.

use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};
use kogge_rig::instances::{config_map, namespace};
use kogge_testkit::Api;
use serde_json::Value;

use super::host::CLUSTERS;

const NAMESPACE: &str = "bank";
pub const REPLICAS: i64 = 2;

const DATABASE: &str = "apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: bank}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

pub fn add(hub: &Api, has_database: bool) {
    hub.apply(namespace(NAMESPACE));
    set_main_cluster(hub, 0);
    hub.apply(include_str!("application.yaml"));
    if has_database {
        hub.apply(DATABASE);
    }
}

pub fn set_main_cluster(hub: &Api, at: usize) {
    let [main, spare] = [at, at ^ 1].map(|it| CLUSTERS[it]);
    hub.apply(format!(
        "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: all, namespace: bank}}
spec:
  resourceSelectors: [{{apiVersion: '*', kind: '*'}}]
  placement:
    clusterAffinities:
    - {{affinityName: main, clusterNames: [{main}]}}
    - {{affinityName: spare, clusterNames: [{spare}]}}"
    ));
}

pub fn add_follower(hub: &Api) {
    hub.apply(config_map(NAMESPACE, "late", 0));
}

pub fn rebalance(hub: &Api) {
    hub.kogge("rebalance deploy/api cronjob/billing -n bank").ok();
}

/// Its own policy would divide it.
pub fn run_indexed_job(hub: &Api, number: usize) {
    hub.apply(format!(
        "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: jobs, namespace: bank}}
spec:
  resourceSelectors: [{{apiVersion: batch/v1, kind: Job}}]
  placement: {{replicaScheduling: {{replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}}}
{}",
        indexed_job(number)
    ));
}

pub fn indexed_job(number: usize) -> String {
    format!(
        "---
apiVersion: batch/v1
kind: Job
metadata: {{name: shards-{number}, namespace: bank}}
spec:
  completionMode: Indexed
  completions: 2
  parallelism: 2
  template:
    metadata:
      annotations: {{kogge.dev/sim-duration: 30s, cluster-autoscaler.kubernetes.io/safe-to-evict: 'false'}}
    spec: {{restartPolicy: Never, containers: [{{name: job, image: job}}]}}"
    )
}

/// The application on one cluster, at one moment.
pub struct Sample {
    pub available: i64,
    /// A pod of the main policy runs.
    pub has_pods: bool,
    /// The kind of an object that those pods need, and that the cluster lacks.
    pub missing: Option<&'static str>,
    /// For each pod of a Job: the Job's name with the index, and the pod's uid.
    pub runs: Vec<(String, String)>,
    /// The uids of the pods whose owner is not kogge's.
    pub released: Vec<String>,
}

pub fn has(cluster: &Api, kind: &str, name: &str) -> bool {
    cluster.find(&ObjectKey::new("", kind, NAMESPACE, name)).is_some()
}

pub fn sample(cluster: &Api) -> Sample {
    let listed: Value = serde_json::from_str(&cluster.get("pods -n bank -o json")).unwrap();
    let pods = object::items(&listed, "/items");
    // A cluster that has left the fleet keeps objects that are no longer kogge's, also after a new join.
    let is_released = |pod: &Value| {
        let owner = match object::name(pod) {
            "db-0" => ObjectKey::new("apps", "StatefulSet", NAMESPACE, "db"),
            name if name.starts_with("billing") => {
                ObjectKey::new("batch", "CronJob", NAMESPACE, "billing")
            }
            _ => return false,
        };
        cluster.find(&owner).is_some_and(|found| object::label(&found, MANAGED_LABEL).is_none())
    };
    let has_pods = pods.iter().any(|pod| {
        pod["status"]["phase"] == "Running"
            && !object::is_deleting(pod)
            && !object::name(pod).starts_with("shards")
            && !is_released(pod)
    });
    let run = |pod: &Value| {
        let job = object::label(pod, "job-name")?;
        let index = object::label(pod, "batch.kubernetes.io/job-completion-index").unwrap_or("0");
        Some((format!("{job}/{index}"), object::uid(pod).to_owned()))
    };
    let api = cluster.find(&ObjectKey::new("apps", "Deployment", NAMESPACE, "api"));
    let api = api.filter(|it| !object::is_deleting(it)).unwrap_or_default();
    Sample {
        available: api["status"]["availableReplicas"].as_i64().unwrap_or(0),
        has_pods,
        missing: ["Service", "ConfigMap", "Secret"]
            .into_iter()
            .find(|it| has_pods && !has(cluster, it, "api")),
        runs: pods.iter().filter_map(run).collect(),
        released: pods
            .iter()
            .filter(|pod| is_released(pod))
            .map(|pod| object::uid(pod).to_owned())
            .collect(),
    }
}
