{{- if not (or .Values.persistence.existingClaim (include "kogge-hub.etcd" .)) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "kogge-hub.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-hub.labels" $ | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "kogge-hub.claim" . | nindent 2 }}
{{- end }}
