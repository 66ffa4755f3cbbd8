# The payments service comes from Git, with a directory for each environment.
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: each-cluster, namespace: kogge-system}
spec:
  resourceSelectors:
  - {apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, name: payments}
  - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: node-exporter}
  placement: {clusterAffinity: {labelSelector: {matchExpressions: [{key: env, operator: Exists}]}}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: payments, namespace: kogge-system}
spec: {interval: 2s, ref: {branch: main}}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: payments, namespace: kogge-system}
spec:
  interval: 10m
  path: ./${MEMBER-CLUSTER-LABEL-KEY-env}
  prune: true
  sourceRef: {kind: GitRepository, name: payments}
---
# An add-on: each cluster gets a release of its own.
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: node-exporter, namespace: kogge-system}
spec:
  interval: 10m
  releaseName: node-exporter
  targetNamespace: monitoring
  install: {createNamespace: true}
  chart:
    spec:
      chart: node-exporter
      sourceRef: {kind: GitRepository, name: charts}
