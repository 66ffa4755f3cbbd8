# The hub. Replace hub.example.com with your name for the load balancer, and the image with yours.
# Generated from the root of the repository with:
# helm template kogge-hub deploy/charts/kogge-hub -n kogge --set names[0]=hub.example.com,service.type=LoadBalancer
---
# Source: kogge-hub/templates/volume.yaml
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: kogge-hub
  namespace: "kogge"
  labels:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 10Gi
---
# Source: kogge-hub/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: kogge-hub
  namespace: "kogge"
  labels:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
spec:
  type: LoadBalancer
  selector:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
  ports:
    - {name: https, port: 6443, targetPort: https}
    - {name: gossip-tcp, port: 7946, targetPort: gossip-tcp}
---
# Source: kogge-hub/templates/service.yaml
# This port has no authentication, so it stays off the load balancer.
apiVersion: v1
kind: Service
metadata:
  name: kogge-hub-metrics
  namespace: "kogge"
  labels:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
    app.kubernetes.io/component: metrics
spec:
  selector:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
  ports:
    - {name: metrics, port: 8080, targetPort: metrics}
---
# Source: kogge-hub/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kogge-hub
  namespace: "kogge"
  labels:
    app.kubernetes.io/name: kogge-hub
    app.kubernetes.io/instance: "kogge-hub"
    app.kubernetes.io/version: "0.4.0"
    app.kubernetes.io/part-of: kogge
spec:
  # One process owns the store.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: kogge-hub
      app.kubernetes.io/instance: "kogge-hub"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kogge-hub
        app.kubernetes.io/instance: "kogge-hub"
        app.kubernetes.io/version: "0.4.0"
        app.kubernetes.io/part-of: kogge
    spec:
      # The hub does not use the API of the cluster that runs it.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: hub
          image: "kogge:0.4.0"
          imagePullPolicy: IfNotPresent
          command: [/usr/local/bin/kogge, hub]
          args:
            # kogge sets the mode of its directory, and the top of a volume belongs to root.
            - --data-dir=/var/lib/kogge/data
            - --log-format=text
            - "--bind-address=0.0.0.0"
            - --port=6443
            - --gossip-port=7946
            - --metrics-address=0.0.0.0:8080
            - --closed-addresses=kogge-hub-metrics.kogge.svc:8080
            - --advertise-port=6443
            - "--name=hub.example.com"
            - "--name=kogge-hub.kogge.svc"
          env:
            - {name: HOME, value: /tmp}
            # For commands of `kubectl exec`.
            - {name: KUBECONFIG, value: /var/lib/kogge/data/kubeconfig}
          ports:
            - {name: https, containerPort: 6443}
            - {name: gossip-tcp, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: metrics, containerPort: 8080}
          # The first start after an upgrade may rewrite the whole store.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 250m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: data, mountPath: /var/lib/kogge}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: "kogge-hub"
        - name: tmp
          emptyDir: {}
