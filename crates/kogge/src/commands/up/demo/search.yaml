apiVersion: v1
kind: Namespace
metadata: {name: search}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: search, namespace: search}
spec:
  replicas: 1
  selector: {matchLabels: {app: search}}
  template:
    metadata: {labels: {app: search}}
    spec:
      containers:
      - {name: api, image: "shop/search:2.3.0", resources: {requests: {cpu: 100m, memory: 256Mi}}}
