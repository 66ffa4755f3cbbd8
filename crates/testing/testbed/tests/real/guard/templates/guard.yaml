{{- $ca := genCA "guard" 1 }}
{{- $certificate := genSignedCert "guard" nil (list "guard.kube-system.svc") 1 $ca }}
apiVersion: batch/v1
kind: Job
metadata: {name: guard-hook, annotations: {helm.sh/hook: pre-install}}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
      - {name: hook, image: "busybox:1", command: [echo, "{{ len (lookup "v1" "Node" "" "").items }} nodes"]}
---
apiVersion: v1
kind: Secret
metadata: {name: guard}
data:
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  webhook.sh: {{ .Files.Get "webhook.sh" | b64enc }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: guard}
spec:
  selector: {matchLabels: {app: guard}}
  template:
    metadata: {labels: {app: guard}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: guard, secret: {secretName: guard}}]
      containers:
      - name: webhook
        image: {{ .Values.image }}
        command: [bash, /guard/webhook.sh]
        env: [{name: REFUSAL, value: "{{ .Values.cluster }} has no gates"}]
        volumeMounts: [{name: guard, mountPath: /guard}]
---
apiVersion: v1
kind: Service
metadata: {name: guard}
spec: {selector: {app: guard}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: guard}
webhooks:
- name: guard.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {service: {name: guard, namespace: kube-system}, caBundle: {{ b64enc $ca.Cert }}}
  rules: [{apiGroups: [example.com], apiVersions: [v1], resources: [gates], operations: [CREATE]}]
