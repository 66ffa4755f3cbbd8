//! The node autoscaler removes the node of a Deployment's only pod, under the requests of a client.

use anyhow::{Result, ensure};
use kogge_testbed::Shape;

use super::{alone, create_namespace};
use crate::{
    fleet::{self, Fleet, TAG, wait, wait_for},
    pool::{self, OPEN_WORKER},
};

/// A pod needs ten seconds to become ready, and does so only if the ConfigMap had WORKS=yes at its start.
const KIOSK: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: kiosk, namespace: lone}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: kiosk}}
  template:
    metadata: {labels: {app: kiosk}}
    spec:
      nodeSelector: {testbed.kogge.dev/control-plane: 'false'}
      terminationGracePeriodSeconds: 6
      containers:
      - name: web
        image: 'nginx:1.29'
        envFrom: [{configMapRef: {name: start}}]
        readinessProbe:
          exec: {command: [sh, -c, 'test $WORKS = yes']}
          initialDelaySeconds: 10
          periodSeconds: 2
          timeoutSeconds: 10
        lifecycle: {preStop: {exec: {command: [sleep, '5']}}}
---
apiVersion: v1
kind: Service
metadata: {name: kiosk, namespace: lone}
spec: {type: LoadBalancer, selector: {app: kiosk}, ports: [{port: 80}]}";

const CLOSE_WORKER: &str = "kubectl taint node node-2 full:NoSchedule";

#[test]
fn client_loses_no_request_while_the_node_of_a_lone_pod_is_removed() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let Some(mut fleet) = Fleet::start(&[Shape::new("eu-1", 2)]) else { return };
        let _pool = fleet.step("the fleet is installed, with a pool of nodes", |it| {
            it.use_binary(&binary, &[TAG])?;
            it.install_hub("eu-1")?;
            let pool = pool::install(it)?;
            it.join_by_chart("eu-1", pool::VALUES)?;
            Ok(pool)
        });
        let address = fleet.step("the only pod serves from a node of the pool", |it| deploy(it));
        // A Service without a pod drops packets, so a patient client would outlast a short outage.
        let request = format!("timeout 3 busybox wget -qO /dev/null {address}");
        fleet.step("with Recreate the pod keeps its node, at a known price", |it| keep(it));
        let served = fleet.step("with RollingUpdate the node goes, and no request fails", |it| {
            let change = r#"kubectl --kubeconfig fleet.yaml -n lone patch deployment kiosk \
                -p '{"spec": {"strategy": {"type": "RollingUpdate"}}}'"#;
            let [served, failed] = pool::request_until_deleted(it, &request, change, "node-6")?;
            ensure!(
                failed == 0 && served > 50,
                "{failed} requests failed, and {served} were served"
            );
            expect_pods(it, "node-2 ReplicaSet")?;
            Ok(served)
        });
        let lost = fleet.step("without the protection, requests fail", |it| {
            it.on("eu-1", &set_autoscaler(r#"{"protectLonePods": false}"#))?;
            move_to_pool(it, "node-7")?;
            let [_, failed] = pool::request_until_deleted(it, &request, OPEN_WORKER, "node-7")?;
            ensure!(failed > 0, "the client has noticed no outage");
            Ok(failed)
        });
        fleet.step("a pod returns to its ReplicaSet if its drain ends", |it| cancel(it));
        eprintln!("all {served} requests were served; without the protection, {lost} have failed");
    });
}

/// Returns the command that patches the autoscaler's spec on the hub.
fn set_autoscaler(spec: &str) -> String {
    format!(
        r#"kubectl --kubeconfig fleet.yaml patch clusterautoscaler kubernetes-autoscaler \
            --type merge -p '{{"spec": {spec}}}'"#
    )
}

fn set_start(fleet: &Fleet, works: &str) -> Result<()> {
    let write = format!(
        "kubectl -n lone create configmap start --from-literal WORKS={works} --dry-run=client -o yaml |
            kubectl apply -f -"
    );
    wait("the namespace exists", || fleet.on("eu-1", &write)).map(drop)
}

/// Waits until the pods have these nodes and kinds of controllers, one pod in each line.
fn expect_pods(fleet: &Fleet, expected: &str) -> Result<()> {
    let fields =
        r#"{.spec.nodeName} {.metadata.ownerReferences[?(@.controller==true)].kind}{"\n"}"#;
    let get =
        format!("kubectl -n lone get pods -o 'jsonpath={{range .items[*]}}{fields}{{end}}' | sort");
    wait("the pods are as expected", || {
        let found = fleet.on("eu-1", &get)?;
        ensure!(found == expected, "they are:\n{found}");
        Ok(())
    })
}

/// Returns the address of the Service.
fn deploy(fleet: &Fleet) -> Result<String> {
    fleet.apply(pool::AUTOSCALER)?;
    fleet.on("eu-1", CLOSE_WORKER)?;
    create_namespace(fleet, "lone", "{}")?;
    fleet.apply(KIOSK)?;
    set_start(fleet, "yes")?;
    expect_pods(fleet, "node-6 ReplicaSet")?;
    fleet.wait_page("eu-1", "lone", "kiosk", "Welcome to nginx!")?;
    fleet.address("eu-1", "lone", "kiosk")
}

fn keep(fleet: &Fleet) -> Result<()> {
    fleet.on("eu-1", OPEN_WORKER)?;
    wait_for("Recreate allows no second pod", || fleet.hub("kogge why node/node-6.eu-1"))?;
    let kept = "kubectl get clusterautoscalers -o 'jsonpath={..keptForLonePods}'";
    wait_for(r#"{"hourlyPrice":"0.10","nodes":1}"#, || fleet.hub(kept))
}

/// Replaces the pod by one on the next node of the pool.
fn move_to_pool(fleet: &Fleet, node: &str) -> Result<()> {
    fleet.on("eu-1", &format!("{CLOSE_WORKER} && kubectl -n lone delete pods --all"))?;
    expect_pods(fleet, &format!("{node} ReplicaSet"))?;
    fleet.wait_page("eu-1", "lone", "kiosk", "Welcome to nginx!")
}

fn cancel(fleet: &Fleet) -> Result<()> {
    fleet.on("eu-1", &set_autoscaler(r#"{"protectLonePods": true}"#))?;
    move_to_pool(fleet, "node-8")?;
    set_start(fleet, "no")?;
    fleet.on("eu-1", OPEN_WORKER)?;
    expect_pods(fleet, "node-2 ReplicaSet\nnode-8 Deployment")?;
    let ready = "kubectl -n lone get deployment kiosk --no-headers";
    wait_for("0/1", || fleet.on("eu-1", ready))?;
    let on_hub = fleet.hub(ready)?;
    ensure!(on_hub.contains("1/1"), "the hub does not count the released pod: {on_hub}");
    fleet.on("eu-1", &set_autoscaler(r#"{"scaleDownUnneededWorkloads": false}"#))?;
    expect_pods(fleet, "node-8 ReplicaSet")
}
