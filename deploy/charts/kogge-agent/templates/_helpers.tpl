{{/* The name of all objects. It leaves space for their suffixes. */}}
{{- define "kogge-agent.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- default $name .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "kogge-agent.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kogge-agent.labels" -}}
{{ include "kogge-agent.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: kogge
{{- end }}

{{- define "kogge-agent.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ default $.Chart.AppVersion .tag }}{{ end }}
{{- end -}}
{{- end }}

{{/* The address to listen on, ready for a port. */}}
{{- define "kogge-agent.host" -}}
{{ ternary (printf "[%s]" .Values.bindAddress) .Values.bindAddress (contains ":" .Values.bindAddress) }}
{{- end }}

{{/* Renders "true" if a standby runs. `helm upgrade --reuse-values` leaves the value unset. */}}
{{- define "kogge-agent.standby" -}}
{{- $value := dig "standby" "auto" .Values.AsMap | toString -}}
{{- $hasVolume := or .Values.persistence.enabled .Values.persistence.existingClaim -}}
{{- if and (eq $value "true") $hasVolume }}{{ fail "two agents cannot share a volume; set standby or persistence, not both" }}{{ end -}}
{{- $needsLabel := and .Values.readOnly .Values.gossip.service.enabled -}}
{{- if and (eq $value "true") $needsLabel }}{{ fail "a read-only leader cannot label its pod for the gossip Service; set standby or gossip.service.enabled, not both" }}{{ end -}}
{{- if or (eq $value "true") (and (eq $value "auto") (not $hasVolume) (not $needsLabel) .Values.rbac.create) }}true{{ end -}}
{{- end }}

{{/* Renders "true" if the pods use a Lease. A single pod needs it too: its successor may start while it still runs. */}}
{{- define "kogge-agent.lease" -}}
{{- $hasVolume := or .Values.persistence.enabled .Values.persistence.existingClaim -}}
{{- if or (include "kogge-agent.standby" .) (and .Values.rbac.create (not $hasVolume)) }}true{{ end -}}
{{- end }}

{{/* Kubernetes' own default replaces the pod of a lost node only after five minutes. Only a Lease makes less safe. */}}
{{- define "kogge-agent.tolerations" -}}
{{- $all := default list .Values.tolerations -}}
{{- range $key := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" -}}
{{- $isCovered := false -}}
{{- range $.Values.tolerations -}}
{{- if and (has (default "" .key) (list "" $key)) (has (default "" .effect) (list "" "NoExecute")) }}{{ $isCovered = true }}{{ end -}}
{{- end -}}
{{- if and (not $isCovered) (include "kogge-agent.lease" $) -}}
{{- $all = append $all (dict "key" $key "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 10) -}}
{{- end -}}
{{- end -}}
{{ toYaml $all }}
{{- end }}

{{/* A preference, since a cluster may have only one node. */}}
{{- define "kogge-agent.antiAffinity" -}}
preferredDuringSchedulingIgnoredDuringExecution:
  - weight: 100
    podAffinityTerm:
      topologyKey: kubernetes.io/hostname
      labelSelector:
        matchLabels:
          {{- include "kogge-agent.selector" . | nindent 10 }}
{{- end }}

{{/* The fields of the pod that come from values of the same name. */}}
{{- define "kogge-agent.pod" -}}
{{- $context := .Values.podSecurityContext | default dict -}}
{{- /* OpenShift refuses fixed ids, and assigns its own. An installed pod keeps the owner of its files. */ -}}
{{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (eq (int $context.runAsUser) 65532) -}}
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (include "kogge-agent.name" .) -}}
{{- if not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $installed) -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- end -}}
{{- $fields := dict "securityContext" $context -}}
{{- range list "imagePullSecrets" "priorityClassName" "nodeSelector" -}}
{{- if get $.Values . }}{{ $_ := set $fields . (get $.Values .) }}{{ end -}}
{{- end -}}
{{- $_ := set $fields "tolerations" (include "kogge-agent.tolerations" . | fromYamlArray) -}}
{{- $affinity := deepCopy (default dict .Values.affinity) -}}
{{- if and (include "kogge-agent.standby" .) (not $affinity.podAntiAffinity) -}}
{{- $_ := set $affinity "podAntiAffinity" (include "kogge-agent.antiAffinity" . | fromYaml) -}}
{{- end -}}
{{- if $affinity }}{{ $_ := set $fields "affinity" $affinity }}{{ end -}}
{{ toYaml $fields }}
{{- end }}

{{/* Renders "true" if an optional right is on. `auto` turns it on for a role that is not narrowed. */}}
{{- define "kogge-agent.grants" -}}
{{- $rbac := first . -}}
{{- $value := get $rbac (last .) | toString -}}
{{- if or (eq $value "true") (and (eq $value "auto") (not $rbac.resources) (not $rbac.namespaces)) }}true{{ end -}}
{{- end }}

{{/*
Renders "true" if the Service of this name may have UDP beside TCP. A LoadBalancer that has an address
with both keeps both, since its cloud might replace it after a change of its protocols.
*/}}
{{- define "kogge-agent.mixesProtocols" -}}
{{- $service := .service -}}
{{- if not (dig "udp" "enabled" false $service) -}}
{{- if ne $service.type "LoadBalancer" -}}
true
{{- else -}}
{{- $installed := lookup "v1" "Service" .namespace .name -}}
{{- if dig "status" "loadBalancer" "ingress" list $installed -}}
{{- range $installed.spec.ports }}{{ if eq .protocol "UDP" }}true{{ end }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* A Service for the leader's gossip, without its ports. */}}
{{- define "kogge-agent.gossipService" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" .root | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .root.Values.gossip.service.type }}
  selector:
    {{- include "kogge-agent.selector" .root | nindent 4 }}
    {{- if include "kogge-agent.standby" .root }}
    # The leader sets this label on its pod.
    kogge.dev/leader: {{ include "kogge-agent.name" .root | quote }}
    {{- end }}
{{- end }}
