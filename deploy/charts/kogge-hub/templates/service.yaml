{{- with .Values.service }}
{{- $name := include "kogge-hub.name" $ }}
{{- $isMixed := include "kogge-hub.mixesProtocols" (dict "service" . "namespace" $.Release.Namespace "name" $name) }}
{{- include "kogge-hub.publicService" (dict "root" $ "name" $name "annotations" .annotations) | nindent 0 }}
  ports:
    - {name: https, port: {{ int .port }}, targetPort: https}
    - {name: gossip-tcp, port: {{ int .gossipPort }}, targetPort: gossip-tcp}
    {{- if and .gossipUDP $isMixed }}
    - {name: gossip-udp, port: {{ int .gossipPort }}, targetPort: gossip-udp, protocol: UDP}
    {{- end }}
{{- if dig "udp" "enabled" false . }}
---
{{ include "kogge-hub.publicService" (dict "root" $ "name" (printf "%s-gossip-udp" $name) "annotations" .udp.annotations) }}
  ports:
    - {name: gossip-udp, port: {{ int .gossipPort }}, targetPort: gossip-udp, protocol: UDP}
{{- end }}
{{- end }}
---
# This port has no authentication, so it stays off the load balancer.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kogge-hub.name" $ }}-metrics
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-hub.labels" $ | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  selector:
    {{- include "kogge-hub.selector" $ | nindent 4 }}
  ports:
    - {name: metrics, port: 8080, targetPort: metrics}
{{- if .Values.webhooks.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "kogge-hub.name" $ }}-webhooks
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-hub.labels" $ | nindent 4 }}
spec:
  selector:
    {{- include "kogge-hub.selector" $ | nindent 4 }}
  ports:
    - {name: webhooks, port: 9292, targetPort: webhooks}
{{- end }}
