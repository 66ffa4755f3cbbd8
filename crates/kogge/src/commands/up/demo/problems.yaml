# The simulator lets the containers of an image with the tag sim-crash crash.
apiVersion: apps/v1
kind: Deployment
metadata: {name: invoices, namespace: shop, labels: {data: personal}}
spec:
  replicas: 1
  selector: {matchLabels: {app: invoices}}
  template:
    metadata: {labels: {app: invoices}}
    spec:
      containers:
      - {name: api, image: "shop/invoices:sim-crash", resources: {requests: {cpu: 100m, memory: 256Mi}}}
---
# No node with a pod of storefront can be drained, so this blocks an upgrade.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: storefront, namespace: shop}
spec:
  maxUnavailable: 0
  selector: {matchLabels: {app: storefront}}
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: charts, namespace: kogge-system}
spec: {interval: 10s, ref: {branch: main}}
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {name: cache, namespace: kogge-system}
spec:
  interval: 10m
  releaseName: cache
  targetNamespace: shop
  chart:
    spec:
      chart: cache
      sourceRef: {kind: GitRepository, name: charts}
