# Argo CD's two controllers, which run the program in $FOLDER. Its other servers are processes of the site.
apiVersion: v1
kind: Namespace
metadata: {name: argocd}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: argocd, namespace: argocd}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: argocd}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: argocd, namespace: argocd}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, namespace: argocd, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: only-for-this-test}
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default, namespace: argocd}
spec:
  sourceRepos: ["*"]
  destinations: [{server: "*", namespace: "*"}]
  clusterResourceWhitelist: [{group: "*", kind: "*"}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: argocd-application-controller
  namespace: argocd
  labels: &applications {app.kubernetes.io/name: argocd-application-controller, app.kubernetes.io/part-of: argocd}
spec:
  selector: {matchLabels: *applications}
  template:
    metadata: {labels: *applications}
    spec:
      serviceAccountName: argocd
      terminationGracePeriodSeconds: 1
      volumes: [{name: program, hostPath: {path: $FOLDER}}]
      containers:
      - name: controller
        image: busybox:1
        command: [sh, -c, 'ARGOCD_BINARY_NAME=$0 exec /program/argocd "$@"', argocd-application-controller]
        args: ["--redis=$SITE:6379", "--repo-server=$SITE:8081", --loglevel=warn]
        volumeMounts: [{name: program, mountPath: /program, readOnly: true}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: argocd-applicationset-controller
  namespace: argocd
  labels: &sets {app.kubernetes.io/name: argocd-applicationset-controller, app.kubernetes.io/part-of: argocd}
spec:
  selector: {matchLabels: *sets}
  template:
    metadata: {labels: *sets}
    spec:
      serviceAccountName: argocd
      terminationGracePeriodSeconds: 1
      volumes: [{name: program, hostPath: {path: $FOLDER}}]
      containers:
      - name: controller
        image: busybox:1
        command: [sh, -c, 'ARGOCD_BINARY_NAME=$0 exec /program/argocd "$@"', argocd-applicationset-controller]
        args: ["--argocd-repo-server=$SITE:8081", --loglevel=warn]
        volumeMounts: [{name: program, mountPath: /program, readOnly: true}]
