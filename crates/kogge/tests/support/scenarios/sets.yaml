# Go escapes some characters of these commands. \L and \P are U+2028 and U+2029.
apiVersion: v1
kind: Namespace
metadata: {name: sets}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: sets}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: app, image: first, command: [sh, -c, "a < b && c 2>&1 \L \P é"]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: logs, namespace: sets}
spec:
  selector: {matchLabels: {app: logs}}
  template:
    metadata: {labels: {app: logs}}
    spec:
      containers:
      - {name: app, image: first, command: [sh, -c, "a < b && c 2>&1 \L \P é"]}
