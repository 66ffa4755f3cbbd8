# A ConfigMap that fits no cluster, and a Service with a misspelled target port.
{apiVersion: v1, kind: Namespace, metadata: {name: broken}}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: everywhere, namespace: broken}
spec:
  resourceSelectors:
    - {apiVersion: apps/v1, kind: Deployment}
    - {apiVersion: v1, kind: Service}
  placement: {}
---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: nowhere, namespace: broken}
spec:
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: lost}]
  placement: {clusterAffinity: {clusterNames: [mars]}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: lost, namespace: broken}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: broken}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: web
          image: nginx
          ports: [{name: http, containerPort: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: broken}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: htp}]
