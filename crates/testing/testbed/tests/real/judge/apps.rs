//! Workloads with real containers: their crashes, their load, and their traffic between clusters.

use anyhow::{Context as _, ensure};

use super::{create_namespace, export_cart, on_shared_fleet, request_cart, workload};
use crate::fleet::{contains, wait, wait_for};

/// The kind, the name, the fields of the container, and the words in the cluster's line of `why`.
const BROKEN: [(&str, &str, &str, &[&str]); 5] = [
    ("Deployment", "crash", "image: 'busybox:1', command: ['false']", CRASH),
    ("StatefulSet", "set", "image: 'busybox:1', command: ['false']", CRASH),
    (
        "Deployment",
        "memory",
        "image: 'busybox:1', command: [tail, /dev/zero], resources: {limits: {memory: 32Mi}}",
        &["unhealthy", "container app", "OOMKilled"],
    ),
    ("Deployment", "image", "image: 'busybox:missing'", &["unhealthy", "busybox:missing", "pull"]),
    // It is unhealthy only after five minutes, since an autoscaler may add a node.
    (
        "Deployment",
        "large",
        "image: 'nginx:1.29', resources: {requests: {memory: 1000Ti}}",
        &["Unschedulable", "Insufficient memory"],
    ),
];

const CRASH: &[&str] = &["unhealthy", "container app", "CrashLoopBackOff"];

#[test]
fn why_names_the_cause_of_each_broken_workload() {
    on_shared_fleet(|fleet| {
        fleet.step("the broken workloads are applied", |it| {
            create_namespace(it, "broken", "{clusterAffinity: {clusterNames: [eu-1]}}")?;
            BROKEN.iter().try_for_each(|(kind, name, container, _)| {
                let pod = format!("containers: [{{name: app, {container}}}]");
                it.apply(&workload(kind, "broken", name, &pod))
            })
        });
        for (kind, name, _, words) in BROKEN {
            let why = format!("kogge why {}/{name} -n broken || true", kind.to_lowercase());
            fleet.step(&format!("why reports {kind} {name}: {}", words.join(", ")), |it| {
                wait("why names the cause", || {
                    let text = it.hub(&why)?;
                    let line = text.lines().find(|it| it.trim_start().starts_with("eu-1"));
                    let line = line.with_context(|| format!("eu-1 has no line in:\n{text}"))?;
                    words.iter().try_for_each(|word| contains(line, word))
                })
            });
        }
        fleet.step("they are deleted", |it| it.hub("kubectl -n broken delete deploy,sts --all"));
    });
}

const AUTOSCALER: &str = "
apiVersion: autoscaling.karmada.io/v1alpha1
kind: FederatedHPA
metadata: {name: busy, namespace: scale}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: busy}
  minReplicas: 2
  maxReplicas: 4
  metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]";

#[test]
fn a_federated_autoscaler_follows_the_load_of_real_pods() {
    on_shared_fleet(|fleet| {
        let ready =
            "kubectl -n scale get deployment busy -o 'jsonpath=ready: {.status.readyReplicas}'";
        fleet.step("a busy pod runs on each cluster, and kubectl top shows both", |it| {
            let divided = "{clusterAffinity: {}, replicaScheduling: \
                {replicaSchedulingType: Divided, replicaDivisionPreference: Weighted}}";
            create_namespace(it, "scale", divided)?;
            let pod = "containers: [{name: busy, image: 'busybox:1', command: [md5sum, /dev/zero], \
                resources: {requests: {cpu: 20m}, limits: {cpu: 50m}}}]";
            it.apply(
                &workload("Deployment", "scale", "busy", pod).replace("replicas: 1", "replicas: 2"),
            )?;
            [".eu-1", ".us-1"]
                .iter()
                .try_for_each(|pod| wait_for(pod, || it.hub("kubectl -n scale top pods")))
        });
        fleet.step("the autoscaler doubles them", |it| {
            it.apply(AUTOSCALER)?;
            wait_for("ready: 4", || it.hub(ready))?;
            ["eu-1", "us-1"]
                .iter()
                .try_for_each(|cluster| contains(&it.on(cluster, ready)?, "ready: 2"))
        });
        fleet.step("they are deleted", |it| it.hub("kubectl -n scale delete fhpa,deploy busy"));
    });
}

#[test]
fn an_imported_service_follows_the_pods_of_another_cluster() {
    on_shared_fleet(|fleet| {
        fleet.step("us-1 reaches a Service of eu-1", |it| export_cart(it, "services"));
        fleet.step("it reaches the pod that replaces the first one", |it| {
            it.on("eu-1", "kubectl -n services delete pods -l app=cart")?;
            wait("the client reaches the new pod", || request_cart(it, "services"))
        });
        fleet.step("it has no endpoints after the export is deleted", |it| {
            it.hub("kubectl -n services delete serviceexport cart")?;
            let get = "kubectl -n services get endpointslices \
                -l kubernetes.io/service-name=derived-cart -o 'jsonpath={..addresses}'";
            wait("the endpoints are gone", || {
                let left = it.on("us-1", get)?;
                ensure!(left.is_empty(), "us-1 has {left}");
                Ok(())
            })
        });
    });
}
