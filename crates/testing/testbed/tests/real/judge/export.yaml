apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: clients, namespace: $NAMESPACE}
spec:
  resourceSelectors:
  - {apiVersion: multicluster.x-k8s.io/v1alpha1, kind: ServiceImport}
  - {apiVersion: v1, kind: Pod, name: client}
  placement: {clusterAffinity: {clusterNames: [us-1]}}
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: cart, namespace: $NAMESPACE}
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceImport
metadata: {name: cart, namespace: $NAMESPACE}
spec:
  type: ClusterSetIP
  ports: [{port: 80}]
---
apiVersion: v1
kind: Pod
metadata: {name: client, namespace: $NAMESPACE}
spec:
  containers: [{name: client, image: "busybox:1", command: [sleep, inf]}]
