apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migration
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
spec:
  backoffLimit: 0
  template:
    metadata:
      annotations:
        kogge.dev/sim-exit-code: {{ quote .Values.migration }}
        kogge.dev/sim-duration: {{ .Values.migrationTime }}s
    spec: {restartPolicy: Never, containers: [{name: migration, image: migration}]}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  annotations: {helm.sh/hook: test, kogge.dev/sim-exit-code: {{ quote .Values.test }}}
spec: {restartPolicy: Never, containers: [{name: test, image: test}]}
