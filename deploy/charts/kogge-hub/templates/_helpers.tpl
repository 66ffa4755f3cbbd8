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
{{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace (include "kogge-hub.name" .) -}}
{{- if not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $installed) -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- end -}}
{{- $fields := dict "securityContext" $context -}}
{{- range list "serviceAccountName" "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "affinity" -}}
{{- if get $.Values . }}{{ $_ := set $fields . (get $.Values .) }}{{ end -}}
{{- end -}}
{{ toYaml $fields }}
{{- end }}

{{/* The hub's name within the cluster. */}}
{{- define "kogge-hub.serviceName" -}}
{{ include "kogge-hub.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}
