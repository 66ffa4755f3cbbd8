apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: search, namespace: search}
spec:
  stages:
  - {name: canary, targetCluster: {clusterNames: [member1]}}
  - {name: production, approval: true}
---
apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: payments, namespace: kogge-system}
spec:
  resourceSelectors: [{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: payments}]
  stages:
  - {name: staging, targetCluster: {labelSelector: {matchLabels: {env: staging}}}}
  - {name: production, approval: true}
