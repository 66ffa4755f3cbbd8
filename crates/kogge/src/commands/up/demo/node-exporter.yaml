apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-exporter}
spec:
  selector: {matchLabels: {app: node-exporter}}
  template:
    metadata: {labels: {app: node-exporter}}
    spec:
      containers:
      - {name: exporter, image: "prom/node-exporter:v1.9.1", resources: {requests: {memory: 32Mi}}}
