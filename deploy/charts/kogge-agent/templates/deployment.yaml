{{- $name := include "kogge-agent.name" . }}
{{- $host := include "kogge-agent.host" . }}
{{- $standby := include "kogge-agent.standby" . }}
{{- $lease := include "kogge-agent.lease" . }}
{{- $annotations := deepCopy .Values.podAnnotations }}
{{- /* The emptyDir would keep node autoscalers from removing both nodes. */}}
{{- if $standby }}{{ $_ := merge $annotations (dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "true") }}{{ end }}
{{- /* A new token restarts the pod. Its id is not secret. */}}
{{- with .Values.token }}{{ $_ := set $annotations "kogge.dev/token-id" (splitList "." . | first) }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "kogge-agent.name" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "kogge-agent.labels" $ | nindent 4 }}
spec:
  # One agent serves the cluster. A second one waits for its Lease.
  replicas: {{ if $standby }}2{{ else }}1{{ end }}
  strategy:
    {{- $installed := lookup "apps/v1" "Deployment" .Release.Namespace $name | dig "spec" "template" "" | toJson }}
    {{- if and $lease (contains "--lease=" $installed) }}
    # Recreate would wait for ever for the pod of a lost node.
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 100%}
    {{- else }}
    # The pod of another revision may run without a Lease.
    type: Recreate
    {{- end }}
  selector:
    matchLabels:
      {{- include "kogge-agent.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "kogge-agent.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- include "kogge-agent.pod" . | nindent 6 }}
      containers:
        - name: agent
          image: {{ include "kogge-agent.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/usr/local/bin/kogge, agent]
          args:
            # kogge sets the mode of its directory, and the top of a volume belongs to root.
            - --data-dir=/var/lib/kogge/data
            - --log-format={{ .Values.logFormat }}
            - {{ printf "--hub=%s" (required "hub is missing; `kogge token create NAME --helm` prints the command" .Values.hub) | quote }}
            - --name={{ required "cluster.name is missing" .Values.cluster.name }}
            - --identity-secret={{ .Release.Namespace }}/{{ $name }}-identity
            - --pod={{ .Release.Namespace }}/$(POD_NAME)
            {{- if .Values.readOnly }}
            {{- if .Values.nodeProvider }}{{ fail "a read-only agent adds and removes no nodes; set readOnly or nodeProvider, not both" }}{{ end }}
            - --read-only
            {{- end }}
            {{- if $lease }}
            - --lease={{ .Release.Namespace }}/{{ $name }}
            {{- end }}
            {{- if and $standby .Values.gossip.service.enabled }}
            - --label-leader
            {{- end }}
            {{- range .Values.apiAdvertise }}
            - {{ printf "--api-advertise=%s" . | quote }}
            {{- end }}
            - --gossip-address={{ $host }}:{{ int .Values.gossip.service.port }}
            - --status-address={{ $host }}:7948
            {{- with .Values.cluster }}
            {{- range $flag, $value := dict "region" .region "zone" .zone "provider" .provider "gossip-advertise" $.Values.gossip.advertise }}
            {{- if $value }}
            - {{ printf "--%s=%s" $flag $value | quote }}
            {{- end }}
            {{- end }}
            {{- range $key, $value := .labels }}
            - {{ printf "--labels=%s=%s" $key $value | quote }}
            {{- end }}
            {{- end }}
            {{- with .Values.rbac.namespaces }}
            - --namespaces={{ join "," . }}
            {{- end }}
            {{- with .Values.nodeProvider }}
            - --node-provider={{ . }}
            {{- end }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - {name: HOME, value: /tmp}
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Optional, since only the first start needs it.
            - name: KOGGE_TOKEN
              valueFrom:
                secretKeyRef:
                  name: {{ default (printf "%s-token" $name) .Values.existingSecret | quote }}
                  key: token
                  optional: true
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: gossip-tcp, containerPort: {{ int .Values.gossip.service.port }}}
            - {name: gossip-udp, containerPort: {{ int .Values.gossip.service.port }}, protocol: UDP}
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
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kogge}
            - {name: tmp, mountPath: /tmp}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          {{- if or .Values.persistence.enabled .Values.persistence.existingClaim }}
          persistentVolumeClaim:
            claimName: {{ default $name .Values.persistence.existingClaim | quote }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - name: tmp
          emptyDir: {}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
