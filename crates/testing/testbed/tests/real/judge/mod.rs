//! The long scenarios of `cargo xtask judge real`. They run one at a time.
//!
//! Most share one fleet, in which each has its own namespace and restores the nodes that it breaks.

// Tests run in the order of their names. The first five modules share one installation that way.
mod apps;
mod daily;
mod database;
mod green;
mod nodes;
mod outage;
mod package;
mod production;
mod recovery;
mod regions;
mod releases;
mod replicas;
mod rotation;
mod scale_down;
mod testbed;
mod upgrade;
mod versions;

use std::sync::{Mutex, PoisonError};

use anyhow::Result;
use kogge_testbed::Shape;

use crate::fleet::{self, Fleet, TAG};

/// Writes the keys that the replicas of a hub share.
const WRITE_KEYS: &str = "
cat > encryption.yaml <<EOF
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aesgcm: {keys: [{name: key1, secret: $(head -c 32 /dev/urandom | base64)}]}
EOF";

/// The shared fleet between scenarios. A failed scenario drops it, so the next one gets a new one.
/// The last one ends with this process.
static SHARED: Mutex<Option<Fleet>> = Mutex::new(None);

/// Runs a scenario on the shared fleet. The hub runs on `us-1`, whose agent accepts gossip and so
/// observes `eu-1`. The agents of `eu-1` run on its two workers.
fn on_shared_fleet(scenario: impl FnOnce(&mut Fleet)) {
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(mut fleet) = shared.take().or_else(install) else { return };
    scenario(&mut fleet);
    *shared = Some(fleet);
}

/// Runs a scenario that starts its own clusters, without the load of the shared fleet.
fn alone(scenario: impl FnOnce()) {
    let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
    *shared = None;
    scenario();
}

fn install() -> Option<Fleet> {
    let binary = fleet::binary()?;
    let mut fleet = Fleet::start(&[Shape::new("eu-1", 3), Shape::new("us-1", 1)])?;
    fleet.step("the shared fleet is installed", |it| {
        it.use_binary(&binary, &[TAG])?;
        it.install_hub("us-1")?;
        it.join_by_chart(
            "eu-1",
            r"--set-string 'nodeSelector.testbed\.kogge\.dev/control-plane=false'",
        )?;
        it.join_by_chart("us-1", "--set gossip.service.enabled=true")?;
        let address = it.address("us-1", "kogge-system", "kogge-agent-gossip")?;
        let advertise = format!(
            r#"helm upgrade kogge-agent "$(kogge chart agent)" -n kogge-system --wait \
                 --reset-then-reuse-values --set gossip.advertise={address}"#
        );
        it.on("us-1", &advertise)?;
        it.wait_ready("us-1")
    });
    Some(fleet)
}

/// Creates a namespace on the hub, with a policy that places its Deployments, StatefulSets and
/// Services by `placement`.
fn create_namespace(fleet: &Fleet, name: &str, placement: &str) -> Result<()> {
    fleet.apply(&format!(
        "
apiVersion: v1
kind: Namespace
metadata: {{name: {name}}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: all, namespace: {name}}}
spec:
  resourceSelectors:
  - {{apiVersion: apps/v1, kind: Deployment}}
  - {{apiVersion: apps/v1, kind: StatefulSet}}
  - {{apiVersion: v1, kind: Service}}
  - {{apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceExport}}
  placement: {placement}"
    ))
}

fn main_and_spare(main: &str, spare: &str) -> String {
    format!(
        "{{clusterAffinities: [{{affinityName: main, clusterNames: [{main}]}}, \
         {{affinityName: spare, clusterNames: [{spare}]}}]}}"
    )
}

/// A workload with one replica. `pod` is the spec of its pods, in the flow style of YAML.
fn workload(kind: &str, namespace: &str, name: &str, pod: &str) -> String {
    format!(
        "
apiVersion: apps/v1
kind: {kind}
metadata: {{name: {name}, namespace: {namespace}}}
spec:
  replicas: 1
  selector: {{matchLabels: {{app: {name}}}}}
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec: {{terminationGracePeriodSeconds: 1, {pod}}}"
    )
}

/// The name, uid and restart counts of each pod in a namespace of a cluster.
fn pods(fleet: &Fleet, cluster: &str, namespace: &str) -> Result<String> {
    let columns = ":.metadata.name,:.metadata.uid,:.status.containerStatuses[*].restartCount,\
        :.metadata.deletionTimestamp";
    fleet.on(
        cluster,
        &format!("kubectl -n {namespace} get pods -o 'custom-columns={columns}' | grep ."),
    )
}

/// Runs `cart` on the first node of `eu-1`, and a client on `us-1` that imports its Service. The
/// policy lets `cart` fail over.
fn export_cart(fleet: &Fleet, namespace: &str) -> Result<()> {
    create_namespace(fleet, namespace, &main_and_spare("eu-1", "us-1"))?;
    let pod = "nodeSelector: {kubernetes.io/hostname: node-1}, \
        containers: [{name: cart, image: 'nginx:1.29'}]";
    fleet.apply(&workload("Deployment", namespace, "cart", pod))?;
    fleet.hub(&format!("kubectl -n {namespace} expose deployment cart --port=80"))?;
    fleet.apply(&include_str!("export.yaml").replace("$NAMESPACE", namespace))?;
    fleet::wait("the client reaches cart", || request_cart(fleet, namespace))
}

fn request_cart(fleet: &Fleet, namespace: &str) -> Result<()> {
    let get =
        format!("kubectl -n {namespace} exec client -- timeout 10 wget -qO- http://derived-cart");
    fleet::contains(&fleet.on("us-1", &get)?, "Welcome to nginx!")
}
