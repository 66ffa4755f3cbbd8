{{- with .Values.gossip.service }}
{{- if .enabled }}
{{- $name := printf "%s-gossip" (include "kogge-agent.name" $) }}
{{- include "kogge-agent.gossipService" (dict "root" $ "name" $name "annotations" .annotations) | nindent 0 }}
  ports:
    - {name: gossip-tcp, port: {{ int .port }}, targetPort: gossip-tcp}
    {{- if include "kogge-agent.mixesProtocols" (dict "service" . "namespace" $.Release.Namespace "name" $name) }}
    - {name: gossip-udp, port: {{ int .port }}, targetPort: gossip-udp, protocol: UDP}
    {{- end }}
{{- if dig "udp" "enabled" false . }}
---
{{ include "kogge-agent.gossipService" (dict "root" $ "name" (printf "%s-udp" $name) "annotations" .udp.annotations) }}
  ports:
    - {name: gossip-udp, port: {{ int .port }}, targetPort: gossip-udp, protocol: UDP}
{{- end }}
{{- end }}
{{- end }}
