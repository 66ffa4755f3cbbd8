{{/* The name of all objects. It leaves space for their suffixes. */}}
{{- define "kogge-hub.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- default $name .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "kogge-hub.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "kogge-hub.labels" -}}
{{ include "kogge-hub.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: kogge
{{- end }}

{{- define "kogge-hub.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ default $.Chart.AppVersion .tag }}{{ end }}
{{- end -}}
{{- end }}

{{/* The address to listen on, ready for a port. */}}
{{- define "kogge-hub.host" -}}
{{ ternary (printf "[%s]" .Values.bindAddress) .Values.bindAddress (contains ":" .Values.bindAddress) }}
{{- end }}

{{/* The fields of the pod that are passed on as they are. */}}
{{- define "kogge-hub.pod" -}}
{{- $context := .Values.podSecurityContext | default dict -}}
{{- /* OpenShift refuses fixed ids, and assigns its own. An installed pod keeps the owner of its files. */ -}}
{{- if and (.Capabilities.APIVersions.Has "security.openshift.io/v1") (eq (int $context.runAsUser) 65532) -}}
{{- $installed := lookup "apps/v1" (include "kogge-hub.kind" .) .Release.Namespace (include "kogge-hub.name" .) -}}
{{- if not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $installed) -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- end -}}
{{- $fields := dict "securityContext" $context -}}
{{- if include "kogge-hub.cloud" . }}{{ $_ := set $fields "serviceAccountName" (include "kogge-hub.name" .) }}{{ end -}}
{{- range list "serviceAccountName" "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" "topologySpreadConstraints" -}}
{{- if get $.Values . }}{{ $_ := set $fields . (get $.Values .) }}{{ end -}}
{{- end -}}
{{- if and (include "kogge-hub.etcd" .) (not .Values.topologySpreadConstraints) -}}
{{- $selector := dict "matchLabels" (include "kogge-hub.selector" . | fromYaml) -}}
{{- $spread := list -}}
{{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" -}}
{{- $spread = append $spread (dict "maxSkew" 1 "topologyKey" . "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector) -}}
{{- end -}}
{{- $_ := set $fields "topologySpreadConstraints" $spread -}}
{{- end -}}
{{ toYaml $fields }}
{{- end }}

{{/* The hub's name within the cluster. */}}
{{- define "kogge-hub.serviceName" -}}
{{ include "kogge-hub.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The URLs of etcd, or nothing. `helm upgrade --reuse-values` may lack the whole field. */}}
{{- define "kogge-hub.etcd" -}}
{{ join "," (.Values.etcd | default dict).servers }}
{{- end }}

{{/* The cloud of the hub's identity, or nothing. */}}
{{- define "kogge-hub.cloud" -}}
{{ (.Values.cloudIdentity | default dict).provider | default "" }}
{{- end }}

{{- define "kogge-hub.kind" -}}
{{ if include "kogge-hub.etcd" . }}StatefulSet{{ else }}Deployment{{ end }}
{{- end }}

{{- define "kogge-hub.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.persistence.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ .Values.persistence.size }}
{{- end }}

{{/*
Renders "true" if the Service of this name may have UDP beside TCP. A LoadBalancer that has an address
with both keeps both, since its cloud might replace it after a change of its protocols.
*/}}
{{- define "kogge-hub.mixesProtocols" -}}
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

{{/* A Service that agents reach, without its ports. */}}
{{- define "kogge-hub.publicService" -}}
{{- $service := .root.Values.service -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- include "kogge-hub.labels" .root | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "kogge-hub.selector" .root | nindent 4 }}
{{- end }}
