apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: search, namespace: search}
spec:
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}}
  - {name: production, approval: true}
