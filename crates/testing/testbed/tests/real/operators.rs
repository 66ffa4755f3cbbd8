//! The real controller of Argo Rollouts, on two clusters. `cargo xtask judge operators` builds it.

mod analysis;

use std::{env, time::Duration};

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, run::throughout};
use kogge_testkit::skip;

use crate::fleet::{self, Fleet, TAG, contains, wait, wait_for};

const CLUSTERS: [&str; 2] = ["eu-1", "us-1"];

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: argo}
spec:
  resourceSelectors:
  - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition}
  - {apiVersion: argoproj.io/v1alpha1, kind: Rollout}
  - {apiVersion: v1, kind: Service, namespace: shop}
  placement: {clusterAffinity: {}}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop}";

const STAGES: &str = "
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: shop, namespace: shop}
spec:
  stages:
  - {name: canary, targetCluster: {clusterNames: [eu-1]}}
  - {name: production}";

/// A blue/green Rollout with its Service. Each version also changes the Service.
fn application(image: &str, version: u32) -> String {
    format!(
        "
apiVersion: v1
kind: Service
metadata: {{name: web, namespace: shop, labels: {{version: '{version}'}}}}
spec: {{selector: {{app: web}}, ports: [{{port: 80}}]}}
---
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {{name: web, namespace: shop}}
spec:
  replicas: 1
  progressDeadlineSeconds: 40
  strategy: {{blueGreen: {{activeService: web, scaleDownDelaySeconds: 1}}}}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web, version: '{version}'}}}}
    spec: {{terminationGracePeriodSeconds: 1, containers: [{{name: web, image: '{image}'}}]}}"
    )
}

/// Starts a controller for each cluster. They are processes of the site, and end with it.
fn start_controllers(fleet: &Fleet, folder: &str) -> Result<()> {
    fleet.apply(POLICY)?;
    fleet.hub(&format!(
        "for it in '{folder}'/crds/*-crd.yaml; do kubectl create -f \"$it\"; done"
    ))?;
    for (port, cluster) in (8090..).step_by(2).zip(CLUSTERS) {
        let all = "kubectl get rollouts,experiments,analysisruns,analysistemplates,\
            clusteranalysistemplates -A";
        wait("the cluster has the definitions", || fleet.on(cluster, all))?;
        let start = format!(
            "setsid -f '{folder}/controller' --leader-elect=false --metricsport={port} \
             --healthzPort={} </dev/null >argo-{cluster}.log 2>&1",
            port + 1
        );
        fleet.on(cluster, &start)?;
    }
    Ok(())
}

fn get(fleet: &Fleet, cluster: &str, object: &str, path: &str) -> Result<String> {
    fleet.on(cluster, &format!("kubectl -n shop get {object} -o 'jsonpath={{{path}}}'"))
}

/// Checks that the Service selects only the pods of this version.
fn selects(fleet: &Fleet, cluster: &str, version: u32) -> Result<()> {
    let hash = "rollouts-pod-template-hash";
    let selected = get(fleet, cluster, "service web", &format!(".spec.selector.{hash}"))?;
    let sets = format!("replicasets -l version={version}");
    let active = get(fleet, cluster, &sets, &format!(".items[*].metadata.labels.{hash}"))?;
    ensure!(
        !active.is_empty() && selected == active,
        "{cluster} selects {selected:?}, not {active:?}"
    );
    Ok(())
}

/// The controller would set a reverted selector again, so the Service must not change at all.
fn keeps_selecting(fleet: &Fleet, version: u32) -> Result<()> {
    let state = || -> Result<Vec<String>> {
        CLUSTERS.iter().try_for_each(|it| selects(fleet, it, version))?;
        CLUSTERS
            .iter()
            .map(|it| get(fleet, it, "service web", ".metadata.resourceVersion"))
            .collect()
    };
    let first = wait("the Services select the version", state)?;
    throughout(Duration::from_secs(10), || {
        ensure!(state()? == first, "a Service was written again");
        Ok(())
    })
}

#[test]
fn argo_rollouts_decide_their_stages_and_keep_their_selector() {
    let folder = env::var("KOGGE_ARGO_ROLLOUTS").ok();
    let Some(folder) =
        skip::unless_given(folder, "cargo xtask judge operators builds Argo Rollouts")
    else {
        return;
    };
    let Some(binary) = fleet::binary() else { return };
    let Some(mut fleet) = Fleet::start(&CLUSTERS.map(|it| Shape::new(it, 1))) else { return };
    let why = "kogge why rollouts.argoproj.io/web -n shop || true";
    let stages =
        "kubectl -n shop get stagedrollout shop -o 'jsonpath={.status.conditions[0].message}'";
    fleet.step("kogge and the controllers run", |it| {
        it.use_binary(&binary, &[TAG])?;
        it.install_hub("us-1")?;
        it.join_by_chart("eu-1", "")?;
        it.join_by_command("us-1")?;
        start_controllers(it, &folder)
    });
    fleet.step(
        "a healthy Rollout is healthy on the hub, and its Service keeps its selector",
        |it| {
            it.apply(&application("nginx:1.29", 1))?;
            wait_for("is healthy on 2 of 2", || it.hub(why))?;
            it.hub("kubectl -n shop wait rollouts.argoproj.io/web --for=condition=Healthy")?;
            keeps_selecting(it, 1)
        },
    );
    fleet.step("a healthy change passes its stages", |it| {
        it.apply(STAGES)?;
        wait_for("revision 1 is on all stages", || it.hub(stages))?;
        it.apply(&application("nginx:1.29", 2))?;
        wait_for("version=2", || it.on("us-1", "kubectl -n shop get replicasets --show-labels"))?;
        selects(it, "eu-1", 2)?;
        wait_for("is on all stages", || it.hub(stages))?;
        keeps_selecting(it, 2)
    });
    fleet.step("a Degraded Rollout is unhealthy on the hub, and stops its stage", |it| {
        it.apply(&application("nginx:missing", 3))?;
        wait_for("stage canary has failed", || it.hub(stages))?;
        contains(&get(it, "eu-1", "rollout web", ".status.phase")?, "Degraded")?;
        wait_for("unhealthy, ", || it.hub(why))?;
        contains(&it.hub(why)?, "phase Degraded")?;
        contains(&get(it, "us-1", "rollout web", ".spec.template.spec..image")?, "nginx:1.29")?;
        keeps_selecting(it, 2)
    });
    analysis::play(&mut fleet);
}
