# The agent. Replace hub.example.com, my-cluster and the image. The Secret kogge-agent-token has the token.
# Generated from the root of the repository with:
# helm template kogge-agent deploy/charts/kogge-agent -n kogge-system --set hub=https://hub.example.com:6443,cluster.name=my-cluster
---
# Source: kogge-agent/templates/rbac.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kogge-agent
  namespace: "kogge-system"
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
automountServiceAccountToken: false
---
# Source: kogge-agent/templates/rbac.yaml
# The agent's own work. It is the same however narrow the role kogge-agent-apply is.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kogge-agent
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
rules:
  # Health, version and served kinds.
  - nonResourceURLs: [/readyz, /version, /api, /api/*, /apis, /apis/*]
    verbs: [get]
  - apiGroups: [authorization.k8s.io]
    resources: [selfsubjectaccessreviews]
    verbs: [create]
  # The uid of kube-system identifies the cluster. Workloads wait for their namespace.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch]
  # The inventory of the kinds that kogge has applied.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: [kogge-system]
    verbs: [create, patch]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kogge-inventory]
    verbs: [get, create, patch, delete]
  # The authority with which the hub recognizes this cluster's API server.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kube-root-ca.crt]
    verbs: [get]
  # Capacity, the fleet view, the archive of Events, and exported endpoints.
  - apiGroups: [""]
    resources: [events, nodes, pods]
    verbs: [get, list, watch]
  - apiGroups: [apps]
    resources: [controllerrevisions, replicasets]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [get, list, watch]
  - apiGroups: [multicluster.x-k8s.io]
    resources: [serviceexports]
    verbs: [list, watch]
  # The agent leaves the replicas of an autoscaled workload to the cluster.
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  # Placement respects quotas.
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list, watch]
  # The limits of other node autoscalers count as capacity.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-autoscaler-status]
    verbs: [get, list]
  - apiGroups: [karpenter.sh]
    resources: [nodepools]
    verbs: [list]
  # That ConfigMap counts only beside a pod that may change nodes.
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  # kubectl top and FederatedHPAs.
  - apiGroups: [metrics.k8s.io]
    resources: [nodes, pods]
    verbs: [get, list]
  - apiGroups: [custom.metrics.k8s.io]
    resources: ["*"]
    verbs: [get]
  # Logs, exec and the cluster's API through the hub, with the rights of the calling user.
  - apiGroups: [""]
    resources: [groups, serviceaccounts, users]
    verbs: [impersonate]
  # The node autoscaler.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [patch]
  - apiGroups: [""]
    resources: [events, pods/eviction]
    verbs: [create]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [kogge-autoscaler-state]
    verbs: [get, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims, persistentvolumes]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [daemonsets, deployments]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [csinodes, storageclasses]
    verbs: [list, watch]
  - apiGroups: [kogge.dev]
    resources: [nodegroups]
    verbs: [list, watch, patch]
---
# Source: kogge-agent/templates/rbac.yaml
# The objects that the hub places here. Server-side apply needs create and patch, and Helm update.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kogge-agent-apply
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
rules:
  - apiGroups: ["*"]
    resources: ["*"]
    verbs: [get, list, watch, create, update, patch, delete]
  # Kubernetes refuses a role with rights that its author lacks.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles, roles]
    verbs: [bind, escalate]
---
# Source: kogge-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kogge-agent
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kogge-agent
subjects:
  - kind: ServiceAccount
    name: kogge-agent
    namespace: "kogge-system"
---
# Source: kogge-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kogge-agent-apply
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kogge-agent-apply
subjects:
  - kind: ServiceAccount
    name: kogge-agent
    namespace: "kogge-system"
---
# Source: kogge-agent/templates/rbac.yaml
# The Secret with the agent's identity, and the election of the leader.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kogge-agent
  namespace: "kogge-system"
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [kogge-agent-identity]
    verbs: [get, create, patch]
  # Kubernetes cannot limit a create to one name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [kogge-agent]
    verbs: [get, update]
---
# Source: kogge-agent/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kogge-agent
  namespace: "kogge-system"
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kogge-agent
subjects:
  - kind: ServiceAccount
    name: kogge-agent
    namespace: "kogge-system"
---
# Source: kogge-agent/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kogge-agent
  namespace: "kogge-system"
  labels:
    app.kubernetes.io/name: kogge-agent
    app.kubernetes.io/instance: "kogge-agent"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
spec:
  # One agent serves the cluster. A second one waits for its Lease.
  replicas: 2
  strategy:
    # The pod of another revision may run without a Lease.
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: kogge-agent
      app.kubernetes.io/instance: "kogge-agent"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kogge-agent
        app.kubernetes.io/instance: "kogge-agent"
        app.kubernetes.io/version: "0.4.0"
        app.kubernetes.io/part-of: kogge
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      serviceAccountName: kogge-agent
      automountServiceAccountToken: true
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: kogge-agent
                  app.kubernetes.io/name: kogge-agent
              topologyKey: kubernetes.io/hostname
            weight: 100
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - effect: NoExecute
        key: node.kubernetes.io/not-ready
        operator: Exists
        tolerationSeconds: 10
      - effect: NoExecute
        key: node.kubernetes.io/unreachable
        operator: Exists
        tolerationSeconds: 10
      containers:
        - name: agent
          image: "kogge:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [/usr/local/bin/kogge, agent]
          args:
            # kogge sets the mode of its directory, and the top of a volume belongs to root.
            - --data-dir=/var/lib/kogge/data
            - --log-format=text
            - "--hub=https://hub.example.com:6443"
            - --name=my-cluster
            - --identity-secret=kogge-system/kogge-agent-identity
            - --pod=kogge-system/$(POD_NAME)
            - --lease=kogge-system/kogge-agent
            - --gossip-address=0.0.0.0:7947
            - --status-address=0.0.0.0:7948
          env:
            - {name: HOME, value: /tmp}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Optional, since only the first start needs it.
            - name: KOGGE_TOKEN
              valueFrom:
                secretKeyRef:
                  name: "kogge-agent-token"
                  key: token
                  optional: true
          ports:
            - {name: gossip-tcp, containerPort: 7947}
            - {name: gossip-udp, containerPort: 7947, protocol: UDP}
            - {name: metrics, containerPort: 7948}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          # The leader is ready once it has joined, also while the hub is down. A standby is ready.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 20m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/kogge}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
