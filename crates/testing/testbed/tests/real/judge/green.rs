//! `kubectl rollout status`, `kubectl wait` and Helm's wait on the hub, compared with each cluster.

use anyhow::{Result, ensure};

use super::on_shared_fleet;
use crate::fleet::{Fleet, contains};

/// The kind, the name and the replicas. Names that start with `divided` are divided.
const WORKLOADS: [(&str, &str, u32); 9] = [
    ("Deployment", "none", 0),
    ("Deployment", "one", 1),
    ("Deployment", "many", 3),
    ("Deployment", "divided-one", 1),
    ("Deployment", "divided-many", 3),
    ("StatefulSet", "set-none", 0),
    ("StatefulSet", "set-one", 1),
    ("StatefulSet", "divided-set", 3),
    ("DaemonSet", "daemon", 0),
];

/// The pods of the second version start only with the ConfigMap `good`, which only `eu-1` has.
const HANGS: &str = "envFrom: [{configMapRef: {name: good}}]";
const CRASHES: &str = "envFrom: [{configMapRef: {name: good, optional: true}}]";
const RUNS: &str = "env: [{name: GOOD, value: first}]";
const SUCCEEDS: &str = "env: [{name: GOOD, value: second}]";

fn policies(namespace: &str) -> String {
    let policy = |name: &str, labels: &str, scheduling: &str| {
        let selectors = ["apps/v1, kind: Deployment", "apps/v1, kind: StatefulSet"]
            .into_iter()
            .chain(["apps/v1, kind: DaemonSet", "batch/v1, kind: Job"])
            .map(|it| format!("{{apiVersion: {it}, labelSelector: {{matchLabels: {labels}}}}}"));
        format!(
            "---\napiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
             metadata: {{name: {name}, namespace: {namespace}}}\nspec:\n  resourceSelectors: [{}]\n  \
             placement: {{clusterAffinity: {{}}, replicaScheduling: {{{scheduling}}}}}\n",
            selectors.collect::<Vec<_>>().join(", ")
        )
    };
    let divided = "replicaSchedulingType: Divided, replicaDivisionPreference: Weighted";
    format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {namespace}}}\n")
        + &policy("duplicated", "{divided: 'false'}", "replicaSchedulingType: Duplicated")
        + &policy("divided", "{divided: 'true'}", divided)
}

/// The object has the marks of a release of its name, so that Helm may wait for it.
fn manifest(namespace: &str, kind: &str, name: &str, replicas: u32, env: &str) -> String {
    let selector = format!("selector: {{matchLabels: {{app: {name}}}}}");
    let serve =
        "'test $GOOD && exec httpd -f'], readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 3}";
    let (version, spec, restart, command) = match kind {
        "Job" => ("batch/v1", "backoffLimit: 0".to_owned(), "Never", "'test $GOOD']"),
        "DaemonSet" => ("apps/v1", selector, "Always", serve),
        _ => ("apps/v1", format!("{selector}\n  replicas: {replicas}"), "Always", serve),
    };
    let divided = name.starts_with("divided");
    format!(
        "---
apiVersion: {version}
kind: {kind}
metadata:
  name: {name}
  namespace: {namespace}
  labels: {{divided: '{divided}', app.kubernetes.io/managed-by: Helm}}
  annotations: {{meta.helm.sh/release-name: {name}, meta.helm.sh/release-namespace: {namespace}}}
spec:
  {spec}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      terminationGracePeriodSeconds: 1
      restartPolicy: {restart}
      containers: [{{name: app, image: 'busybox:1', {env}, command: [sh, -c, {command}}}]
"
    )
}

/// Applies the workloads, and at once starts all clients. Returns the lines of `waits.sh`.
fn apply_and_wait(fleet: &mut Fleet, namespace: &str, env: &str, seconds: u32) -> Result<String> {
    let job = (env != RUNS).then_some(("Job", "job", 1));
    let all: Vec<_> = WORKLOADS.into_iter().chain(job).collect();
    let names: Vec<String> = all.iter().map(|it| format!("{}/{}", it.0, it.1)).collect();
    let [eu, us] = ["eu-1", "us-1"].map(|it| fleet.cluster(it).kubeconfig().display().to_string());
    let manifests: String = all
        .iter()
        .map(|&(kind, name, replicas)| manifest(namespace, kind, name, replicas, env))
        .collect();
    let table = fleet.hub(&format!(
        "{{ {}\n}} >/dev/null\nNAMESPACE={namespace} LIMIT={seconds} WORKLOADS='{}'\n\
         declare -A CLUSTERS=([eu-1]='{eu}' [us-1]='{us}')\n{}",
        crate::fleet::apply(&manifests),
        names.join(" "),
        include_str!("waits.sh")
    ))?;
    eprintln!("{table}");
    let agrees = |line: &str| {
        line.split_once("hub=")
            .and_then(|it| it.1.split_once(' '))
            .is_some_and(|(hub, clusters)| (hub == "yes") != clusters.contains("=no"))
    };
    let differing: Vec<&str> = table.lines().filter(|it| !agrees(it)).collect();
    ensure!(differing.is_empty(), "the hub differs from its clusters:\n{}", differing.join("\n"));
    Ok(table)
}

#[test]
fn waits_end_on_the_hub_only_if_they_end_on_each_cluster() {
    on_shared_fleet(|fleet| {
        for (namespace, env) in [("succeed", SUCCEEDS), ("hang", HANGS), ("crash", CRASHES)] {
            fleet.step("the first version runs", |it| {
                it.apply(&policies(namespace))?;
                let table = apply_and_wait(it, namespace, RUNS, 100)?;
                let log = it.hub("tail -n 30 waits.log")?;
                ensure!(!table.contains("=no"), "a client fails:\n{log}");
                let good = "create configmap good --from-literal=GOOD=yes";
                it.on("eu-1", &format!("kubectl -n {namespace} {good}"))
            });
            fleet.step(&format!("all clients agree on rollouts that {namespace}"), |it| {
                if env == SUCCEEDS {
                    let table = apply_and_wait(it, namespace, env, 100)?;
                    ensure!(!table.contains("=no"), "a client fails");
                    return Ok(());
                }
                let table = apply_and_wait(it, namespace, env, 60)?;
                contains(&table, "\none rollout hub=no eu-1=yes us-1=no")?;
                contains(&table, "\none helm hub=no eu-1=yes us-1=no")
            });
            fleet.step("they are deleted", |it| {
                it.hub(&format!("kubectl -n {namespace} delete deploy,sts,ds,job --all"))
            });
        }
    });
}
