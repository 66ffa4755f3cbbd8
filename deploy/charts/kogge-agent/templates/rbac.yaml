{{- $name := include "kogge-agent.name" . }}
{{- $rbac := .Values.rbac }}
{{- if and (or .Values.readSecrets .Values.readLogs) (not .Values.readOnly) }}{{ fail "readSecrets and readLogs need readOnly=true; without it the agent gets all rights, so unset them" }}{{ end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kogge-agent.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
  {{- with .Values.serviceAccountAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- if $rbac.create }}
---
{{- if .Values.readOnly }}
# All that the agent and the hub may read.
{{- else }}
# The agent's own work. It is the same however narrow the role {{ $name }}-apply is.
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kogge-agent.name" $ }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
rules:
  {{- if .Values.readOnly }}
  {{- include "kogge-agent.readRules" . | nindent 2 }}
  {{- else }}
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
  {{- if include "kogge-agent.grants" (list $rbac "impersonate") }}
  # Logs, exec and the cluster's API through the hub, with the rights of the calling user.
  - apiGroups: [""]
    resources: [groups, serviceaccounts, users]
    verbs: [impersonate]
  {{- end }}
  {{- if or (include "kogge-agent.grants" (list $rbac "nodeAutoscaler")) (and .Values.nodeProvider (eq (toString $rbac.nodeAutoscaler) "auto")) }}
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
  {{- end }}
  {{- if .Values.nodeProvider }}
  # The provider of nodes describes its groups, and deletes the Nodes of removed machines.
  - apiGroups: [kogge.dev]
    resources: [nodegroups, nodegroups/status]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [nodegroups.kogge.dev]
    verbs: [get, create, patch]
  - apiGroups: [""]
    resources: [nodes]
    verbs: [delete]
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kogge-agent.name" $ }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- if not .Values.readOnly }}
---
# The objects that the hub places here. Server-side apply needs create and patch, and Helm update.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kogge-agent.name" $ }}-apply
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
rules:
  {{- range $rbac.resources }}
  - apiGroups: {{ toJson .apiGroups }}
    resources: {{ toJson .resources }}
    verbs: [get, list, watch, create, update, patch, delete]
  {{- else }}
  - apiGroups: ["*"]
    resources: ["*"]
    verbs: [get, list, watch, create, update, patch, delete]
  # Kubernetes refuses a role with rights that its author lacks.
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles, roles]
    verbs: [bind, escalate]
  {{- end }}
  {{- if $rbac.resources }}
  # A workload brings its namespace along.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [create, patch]
  {{- end }}
{{- range $rbac.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kogge-agent.name" $ }}-apply
  namespace: {{ quote . }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}-apply
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kogge-agent.name" $ }}-apply
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}-apply
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
{{- end }}
---
# The Secret with the agent's identity, and the election of the leader.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kogge-agent.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ $name }}-identity]
    verbs: [get, create, patch]
  {{- if include "kogge-agent.lease" . }}
  # Kubernetes cannot limit a create to one name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}]
    verbs: [get, update]
  {{- if and .Values.gossip.service.enabled (include "kogge-agent.standby" .) }}
  # The leader labels its pod for the gossip Service.
  - apiGroups: [""]
    resources: [pods]
    verbs: [patch]
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kogge-agent.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
