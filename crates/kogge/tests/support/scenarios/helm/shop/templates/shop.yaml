{{- $name := .Release.Name }}
{{- with .Values.refuse }}{{ fail (print "refused " .) }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}}
spec:
  replicas: 1
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}}
    spec:
      containers:
      - name: shop
        image: shop:{{ .Chart.AppVersion }}
        envFrom: [{configMapRef: {name: {{ $name }}}}, {secretRef: {name: {{ $name }}}}]
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}}
spec: {type: LoadBalancer, selector: {app: {{ $name }}}, ports: [{port: 80}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ $name }}}
data:
  greeting: {{ quote .Values.greeting }}
  isInstall: {{ quote .Release.IsInstall }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}}
data:
  password: {{ dig "data" "password" (randAlpha 12 | b64enc) (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- if .Values.cart }}
---
apiVersion: shop.example.com/v1
kind: Cart
metadata: {name: {{ $name }}}
{{- end }}
