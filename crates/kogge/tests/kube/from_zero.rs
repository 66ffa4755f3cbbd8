//! A real control plane without nodes, whose own autoscaler waits for the first pod.

use kogge_testkit::{
    Hub,
    kube::{self, Cluster, Options},
};

/// The status has the form of cluster-autoscaler's since 1.30, with a group named as on GKE.
const STATUS: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: cluster-autoscaler-status, namespace: kube-system}
data:
  status: |
    autoscalerStatus: Running
    nodeGroups:
    - name: https://example.com/compute/v1/projects/p/zones/z/instanceGroups/gke-spare-pool-1a2b3c4d-grp
      health:
        status: Healthy
        nodeCounts:
          registered: {total: 0, ready: 0, notStarted: 0}
          longUnregistered: 0
          unregistered: 0
        cloudProviderTarget: 0
        minSize: 0
        maxSize: 10
      scaleUp: {status: NoActivity}
      scaleDown: {status: NoCandidates}";

const SHOP: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: web, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  placement: {replicaScheduling: {replicaSchedulingType: Divided, replicaDivisionPreference: Aggregated}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 6
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web, resources: {requests: {cpu: 500m, memory: 1Gi}}}]}";

#[test]
fn division_by_capacity_sends_replicas_to_a_cluster_without_nodes() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&[]) else { return };
    let options = Options { runs_controllers: false, ..Options::named("zero") };
    let cluster = Cluster::start(&binary, &options).unwrap();
    let member = cluster.api();
    member.apply(STATUS);
    let kubeconfig = member.kubeconfig.to_str().unwrap();
    hub.api.kogge(["join", "spare", "--cluster-kubeconfig", kubeconfig]).ok();
    hub.api.shows("get cluster spare -o jsonpath={.status.otherAutoscalers}", "cluster-autoscaler");

    hub.api.apply(SHOP);
    member.shows("get deploy web -n shop -o jsonpath={.spec.replicas}", "6");
}
