{{- $old := lookup "v1" "Secret" .Release.Namespace "generated" }}
apiVersion: v1
kind: Secret
metadata: {name: generated}
data: {key: {{ dig "data" "key" (randAlphaNum 16 | b64enc) $old }}}
---
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: {{ .Values.password | quote }}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: ledger
        image: busybox:1
        command: [sh, -c, {{ .Values.command | default "sleep inf" | quote }}]
        env: [{name: VERSION, value: {{ .Values.version | quote }}}]
        volumeMounts: [{name: data, mountPath: /data}]
        readinessProbe: {exec: {command: [test, -d, /data]}, initialDelaySeconds: 1, periodSeconds: 1}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations: {helm.sh/hook: 'post-install,pre-upgrade'}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
      containers:
      - name: migrate
        image: busybox:1
        command: [sh, -c, 'printf "{{ .Values.version }} " >> /data/runs; exit {{ .Values.exitCode | default 0 }}']
        volumeMounts: [{name: data, mountPath: /data}]
