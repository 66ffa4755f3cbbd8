//! Steps of the main job in which `eu-1` gets a real node from the provider `program`, and loses it.

use anyhow::{Result, ensure};
use kogge_testbed::cluster::Pool;

use crate::fleet::{Fleet, apply, contains, wait, wait_for};

/// The flags of helm with which the agent runs the program.
pub const VALUES: &str = r#"--set nodeProvider=program \
    --set 'extraArgs={--node-program=/etc/nodes/program,--node-provider-lag=1s}' \
    --set-json 'extraVolumes=[{"name": "nodes", "configMap": {"name": "nodes", "defaultMode": 365}}]' \
    --set-json 'extraVolumeMounts=[{"name": "nodes", "mountPath": "/etc/nodes"}]'"#;

pub const AUTOSCALER: &str = "
apiVersion: autoscaling/v1beta2
kind: ClusterAutoscaler
metadata: {name: kubernetes-autoscaler}
spec:
  scaleDownUnneededWorkloads: true
  nodeSelector: {beta.kubernetes.io/os: linux}
  minAvailable: 1
  maxAvailable: 10
  minPods: 5
  maxPods: 50
  scaleDownUnneededTime: 3s
  clusterAffinity: {clusterNames: [eu-1]}";

/// `shelf` runs only on workers, and has a budget.
const SHELF: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: shelf, namespace: default, labels: {app: shelf}}
spec:
  replicas: 2
  selector: {matchLabels: {app: shelf}}
  template:
    metadata: {labels: {app: shelf}}
    spec:
      nodeSelector: {testbed.kogge.dev/control-plane: 'false'}
      terminationGracePeriodSeconds: 6
      containers:
      - name: web
        image: 'nginx:1.29'
        readinessProbe: {httpGet: {port: 80}, periodSeconds: 1, timeoutSeconds: 10}
        lifecycle: {preStop: {exec: {command: [sleep, '5']}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shelf, namespace: default}
spec: {minAvailable: 1, selector: {matchLabels: {app: shelf}}}
---
apiVersion: v1
kind: Service
metadata: {name: shelf, namespace: default}
spec: {type: LoadBalancer, selector: {app: shelf}, ports: [{port: 80}]}";

const NODES_OF_SHELF: &str =
    "kubectl get pods -l app=shelf -o 'jsonpath={.items[*].spec.nodeName}'";

/// Starts the pool of `eu-1`, and stores its program for the agent's pods.
pub fn install(fleet: &mut Fleet) -> Result<Pool> {
    let pool = fleet.cluster("eu-1").start_pool()?;
    std::fs::write(fleet.testbed.site.dir().join("program"), pool.program())?;
    let store = "kubectl create namespace kogge-system
        kubectl -n kogge-system create configmap nodes --from-file program";
    fleet.on("eu-1", store)?;
    Ok(pool)
}

pub fn grow(fleet: &Fleet) -> Result<()> {
    fleet.apply(AUTOSCALER)?;
    fleet.on("eu-1", &format!("kubectl taint node node-2 full:NoSchedule\n{}", apply(SHELF)))?;
    fleet.wait_rollout("eu-1", "default", "deployment/shelf")?;
    fleet.wait_page("eu-1", "default", "shelf", "Welcome to nginx!")?;
    contains(&fleet.on("eu-1", NODES_OF_SHELF)?, "node-6 node-6")?;
    expect_instances(fleet, "1 testbed://c1n6")
}

/// Runs `change` on `eu-1`, and repeats the command `request` until `node` is deleted. Returns the
/// numbers of served and failed requests.
pub fn request_until_deleted(
    fleet: &Fleet,
    request: &str,
    change: &str,
    node: &str,
) -> Result<[usize; 2]> {
    let requests = fleet.on(
        "eu-1",
        &format!(
            "{{ {change} && kubectl wait node/{node} --for=delete --timeout=170s; }} >&2 &
            while kill -0 $! 2>/dev/null; do
                {request} && echo served || echo failed
                sleep 0.1
            done
            wait $!"
        ),
    )?;
    Ok(["served", "failed"].map(|word| requests.matches(word).count()))
}

/// Lets the pods of the pool's nodes move to `node-2`.
pub const OPEN_WORKER: &str = "kubectl taint node node-2 full-";

pub fn shrink(fleet: &Fleet) -> Result<()> {
    let address = fleet.address("eu-1", "default", "shelf")?;
    let request = format!("timeout 10 busybox wget -qO /dev/null {address}");
    let [served, failed] = request_until_deleted(fleet, &request, OPEN_WORKER, "node-6")?;
    ensure!(failed == 0 && served > 10, "{failed} requests failed, and {served} were served");
    contains(&fleet.on("eu-1", NODES_OF_SHELF)?, "node-2 node-2")?;
    expect_instances(fleet, "0")?;
    wait_for("removed", || fleet.hub("kogge why node/node-6.eu-1"))
}

/// Waits until the group has this size and these instances.
fn expect_instances(fleet: &Fleet, expected: &str) -> Result<()> {
    let get = "kubectl get nodegroup workers \
        -o 'jsonpath={.spec.desiredSize} {.status.instances[*].id}'";
    wait("the group has its instances", || {
        let found = fleet.on("eu-1", get)?;
        ensure!(found == expected, "it has {found}");
        Ok(())
    })
}
