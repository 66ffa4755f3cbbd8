{{- with .Values.gossip.service }}
{{- if .enabled }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kogge-agent.name" $ }}-gossip
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .type }}
  selector:
    {{- include "kogge-agent.selector" $ | nindent 4 }}
    {{- if include "kogge-agent.standby" $ }}
    # The leader sets this label on its pod.
    kogge.dev/leader: {{ include "kogge-agent.name" $ | quote }}
    {{- end }}
  ports:
    - {name: gossip-tcp, port: {{ int .port }}, targetPort: gossip-tcp}
    - {name: gossip-udp, port: {{ int .port }}, targetPort: gossip-udp, protocol: UDP}
{{- end }}
{{- end }}
